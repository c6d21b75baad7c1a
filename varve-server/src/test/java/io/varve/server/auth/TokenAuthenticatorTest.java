// SPDX-License-Identifier: Apache-2.0
package io.varve.server.auth;

import static io.varve.server.http.LocalRequests.assertRefused;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import io.varve.api.token.Token;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.auth.Caller;
import io.varve.ops.token.TokenStore;
import io.varve.server.http.LocalRequests;
import io.varve.server.runtime.ServerLog;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

class TokenAuthenticatorTest {
  private static final Instant EXPIRY = Instant.parse("2030-01-02T00:00:00Z");

  @RegisterExtension static final LocalRequests REQUESTS = new LocalRequests();

  @TempDir(factory = MemoryFolder.class)
  Path home;

  private final List<String> log = new ArrayList<>();
  private Instant now = EXPIRY.minusSeconds(3600);
  private Runnable refresh = () -> {};
  private TokenAuthenticator authenticator;
  private String bearer;

  @BeforeEach
  void createToken() throws IOException {
    bearer = new TokenStore(home).create(new Token("ci", Role.VIEWER, List.of("p"), now, EXPIRY));
    authenticator =
        new TokenAuthenticator(home, () -> refresh.run(), () -> now, new ServerLog(log::add));
  }

  private Login send(String... headers) throws Exception {
    return REQUESTS.send("GET", authenticator::authenticate, headers);
  }

  private Login logIn(String token) throws Exception {
    return send("Authorization: Bearer " + token);
  }

  @Test
  void theCallerHasTheRoleAndThePoolsOfTheToken() throws Exception {
    assertThat(logIn(bearer).caller())
        .isEqualTo(new Caller("ci", Role.VIEWER, Set.of("p"), Channel.NETWORK));
  }

  @Test
  void aRequestNeedsTheBearerSchemeAndTheWholeSecret() {
    assertRefused("unauthorized", () -> send("Accept: */*"));
    assertThat(REQUESTS.response()).contains("WWW-Authenticate: Bearer");
    assertRefused("unauthorized", () -> send("Authorization: Digest " + bearer));
    assertRefused("unauthorized", () -> logIn("varve_ci_" + "0".repeat(64)));
    assertThat(REQUESTS.response()).contains("invalid_token");
  }

  @Test
  void expiryEndsARunningRequestAndRefusesTheNext() throws Exception {
    Login running = logIn(bearer);
    running.check().run();

    now = EXPIRY;

    assertRefused("unauthorized", running.check()::run);
    assertRefused("unauthorized", () -> logIn(bearer));
  }

  @Test
  void aRevocationOnAnotherHostAppliesToTheNextRequest() throws Exception {
    Login running = logIn(bearer);
    refresh = () -> assertThat(home.resolve("tokens/ci.json").toFile().delete()).isTrue();

    assertRefused("unauthorized", () -> logIn(bearer));
    assertRefused("unauthorized", running.check()::run);
  }

  @Test
  void aDamagedTokenIsRefusedAndLogged() throws IOException {
    Files.writeString(home.resolve("tokens/ci.json"), "{");

    assertRefused("unauthorized", () -> logIn(bearer));
    assertThat(log).hasSize(1);
  }

  @Test
  void aTokenHasALimitOfRequestsInProgress() throws Exception {
    List<Login> running = new ArrayList<>();
    while (running.size() < TokenAuthenticator.REQUESTS_PER_TOKEN) {
      running.add(logIn(bearer));
    }
    assertRefused("too-many-requests", () -> logIn(bearer));

    running.getFirst().close();

    assertRefused(
        "too-many-requests",
        () -> send("Authorization: Bearer " + bearer, "Content-Length: 1000000"));
    logIn(bearer);
    assertRefused("too-many-requests", () -> logIn(bearer));
  }

  @Test
  void failedLoginsAreAuditedUpToALimitThatSparesValidTokens() throws Exception {
    for (int i = 0; i < FailedLogins.PER_ADDRESS; i++) {
      assertRefused("unauthorized", () -> logIn("wrong"));
    }
    assertRefused("too-many-requests", () -> logIn("wrong"));

    logIn(bearer);
    AuditLog audit = new AuditLog(home);
    assertThat(audit.read(audit.start(), 100).records())
        .hasSize(FailedLogins.PER_ADDRESS)
        .allMatch(record -> record.outcome() == AuditRecord.Outcome.DENIED);
    now = now.plus(FailedLogins.WINDOW);
    assertRefused("unauthorized", () -> logIn("wrong"));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import static io.varve.server.http.LocalRequests.assertRefused;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Role;
import io.varve.api.token.Token;
import io.varve.ops.token.TokenStore;
import io.varve.server.auth.Login;
import io.varve.server.auth.TokenAuthenticator;
import io.varve.server.http.HttpExchange;
import io.varve.server.http.LocalRequests;
import io.varve.server.runtime.ServerLog;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ConsoleLoginsTest {
  private static final String HOST = "Host: kvm1";
  private static final Instant EXPIRY = Instant.parse("2030-01-02T00:00:00Z");

  @RegisterExtension static final LocalRequests REQUESTS = new LocalRequests();

  @TempDir(factory = MemoryFolder.class)
  Path home;

  private Instant now = EXPIRY.minusSeconds(3600);
  private ConsoleLogins logins;
  private String authorization;
  private String key;

  @BeforeEach
  void createToken() throws IOException {
    Token token = new Token("ci", Role.VIEWER, List.of(), now, EXPIRY);
    authorization = "Authorization: Bearer " + new TokenStore(home).create(token);
    logins =
        new ConsoleLogins(
            new Site(true, 443, Set.of("kvm1", "*.example.org")),
            new TokenAuthenticator(home, () -> {}, () -> now, new ServerLog(Assertions::fail)),
            () -> now);
  }

  private Login get(String... headers) throws Exception {
    return REQUESTS.send("GET", logins::authenticate, headers);
  }

  private static void post(Consumer<HttpExchange> handler, String header) throws Exception {
    REQUESTS.send(
        "POST",
        exchange -> {
          handler.accept(exchange);
          return true;
        },
        header);
  }

  private boolean logInWithCode(String code) throws Exception {
    key = REQUESTS.send("GET", exchange -> logins.logInWithCode(exchange, code), HOST);
    return key != null;
  }

  /// The header with which a browser returns the cookie of the last response.
  private static String cookie() {
    return REQUESTS.response().replaceFirst("(?s).*Set-(Cookie: [^;]*);.*", "$1");
  }

  private String keyHeader() {
    return "X-Varve-Console: " + key;
  }

  /// Logs in, and returns the headers that the page then sends.
  private String logIn(boolean withToken) throws Exception {
    if (withToken) {
      key = REQUESTS.send("POST", logins::logInWithToken, authorization);
    } else {
      assertThat(logInWithCode(logins.issueCode())).isTrue();
    }
    return keyHeader() + "\r\n" + cookie();
  }

  @Test
  void aLoginUrlWorksOnce() throws Exception {
    String code = logins.issueCode();

    assertThat(logInWithCode(code)).isTrue();
    assertThat(REQUESTS.response()).contains("__Host-", "HttpOnly", "SameSite=Strict", "Secure");
    assertThat(get(HOST, cookie(), keyHeader()).caller().channel()).isEqualTo(Channel.CONSOLE);

    assertThat(logInWithCode(code)).isFalse();
    assertThat(REQUESTS.response()).doesNotContain("Set-Cookie");
  }

  @Test
  void aRequestWithoutValidCredentialsIsRefused() throws Exception {
    String cookie = logIn(false);

    assertRefused("unauthorized", () -> get(HOST));
    assertRefused("unauthorized", () -> get(HOST, cookie + "x"));
    assertRefused("unauthorized", () -> post(logins::logInWithToken, authorization + "0"));
    assertThat(REQUESTS.response()).doesNotContain("Set-Cookie");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void theCookieAndTheKeyAreValidOnlyTogether(boolean withToken) throws Exception {
    logIn(withToken);
    String otherKey = keyHeader();
    String both = logIn(withToken);
    String cookie = cookie();

    assertRefused("unauthorized", () -> get(HOST, cookie));
    assertRefused("unauthorized", () -> get(HOST, cookie, "X-Varve-Console: 1"));
    assertRefused("unauthorized", () -> get(HOST, cookie, otherKey));
    assertRefused("unauthorized", () -> get(HOST, keyHeader()));
    assertRefused("unauthorized", () -> post(logins::logInWithToken, cookie));
    assertRefused("unauthorized", () -> post(logins::logOut, cookie));
    get(HOST, both).close();
  }

  @Test
  void aSignedLinkIsValidOnlyForItsOwnDownloadAndLogin() throws Exception {
    String both = logIn(false);
    String cookie = cookie();
    String target = "/content?path=%2Fa+b";
    String signature = "&signature=" + PageKeys.sign(key.getBytes(UTF_8), target);
    Function<HttpExchange, Set<String>> fields =
        exchange -> {
          logins.authenticate(exchange).close();
          return exchange.query().keySet();
        };
    String link = target + signature;

    assertThat(REQUESTS.send("GET", link, fields, HOST, cookie)).containsExactly("path");
    assertRefused("unauthorized", () -> REQUESTS.send("GET", link, fields, HOST));
    assertRefused(
        "unauthorized", () -> REQUESTS.send("GET", target + "c" + signature, fields, HOST, cookie));
    assertRefused(
        "unauthorized", () -> REQUESTS.send("GET", link + "&partition=2", fields, HOST, cookie));
    assertRefused(
        "unauthorized",
        () -> REQUESTS.send("DELETE", link, fields, HOST, cookie, "X-Varve-Console: 1"));
    post(logins::logOut, both);
    assertRefused("unauthorized", () -> REQUESTS.send("GET", link, fields, HOST, cookie));
  }

  @Test
  void aBearerTokenTakesPrecedenceOverTheCookie() throws Exception {
    assertThat(get(HOST, logIn(false), authorization).caller().role()).isEqualTo(Role.VIEWER);
  }

  @ParameterizedTest
  @CsvSource({"true, VIEWER", "false, ADMIN"})
  void loggingOutEndsARunningRequestAndRefusesTheNext(boolean withToken, Role role)
      throws Exception {
    String cookie = logIn(withToken);
    Login running = get(HOST, cookie);
    assertThat(running.caller().role()).isEqualTo(role);

    post(logins::logOut, cookie);

    assertThat(REQUESTS.response()).contains("Max-Age=0");
    assertRefused("unauthorized", running.check()::run);
    assertRefused("unauthorized", () -> get(HOST, cookie));
  }

  @Test
  void aLoginEndsWithItsTokenAndDoesNotReturn() throws Exception {
    String cookie = logIn(true);
    Login running = get(HOST, cookie);

    now = EXPIRY;
    assertRefused("unauthorized", running.check()::run);
    assertRefused("unauthorized", () -> get(HOST, cookie));

    now = EXPIRY.minusSeconds(1);
    assertRefused("unauthorized", () -> get(HOST, cookie));
  }

  @ParameterizedTest
  @CsvSource({
    "GET, kvm1, Origin: https://kvm1",
    "GET, a.example.org, Sec-Fetch-Site: same-origin",
    "GET, 192.0.2.1:443, Sec-Fetch-Site: none",
    "POST, kvm1, Origin: https://kvm1"
  })
  void theCookieIsValidForTheConsolesOwnPage(String method, String host, String header)
      throws Exception {
    Login login = REQUESTS.send(method, logins::authenticate, "Host: " + host, header, logIn(true));

    assertThat(login.caller().name()).isEqualTo("ci");
  }

  @ParameterizedTest
  @CsvSource({
    "GET, kvm2, Accept: */*",
    "GET, a.b.example.org, Accept: */*",
    "GET, kvm1, Origin: https://kvm2",
    "GET, kvm1, Origin: http://kvm1",
    "GET, kvm1, Sec-Fetch-Site: same-site",
    "POST, kvm1, Origin: https://kvm1:8443"
  })
  void theCookieIsNotValidForOtherSites(String method, String host, String header)
      throws Exception {
    String cookie = logIn(true);

    assertRefused(
        "forbidden",
        () -> REQUESTS.send(method, logins::authenticate, "Host: " + host, header, cookie));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.server.auth.TokenAuthenticator;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class TokensTest extends ApiTest {
  @Test
  void onlyAHashIsStoredAndOnlyItsOwnerReadsIt() throws IOException {
    String token = bed.token("ci", "admin");
    Http.Answer issued =
        bed.https(token).async().post("/tokens", Map.of("name", "two", "role", "viewer"));
    String second = issued.expect(201).text("/token");
    bed.https(token)
        .with("Idempotency-Key", "k")
        .post("/tokens", Map.of("name", "three", "role", "viewer"))
        .expect(400);

    assertThat(token).matches("varve_ci_[0-9a-f]{64}");
    assertThat(Files.getPosixFilePermissions(bed.home.resolve("tokens/ci.json")))
        .isEqualTo(PosixFilePermissions.fromString("rw-------"));
    try (Stream<Path> files = Files.walk(bed.home)) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        // Closing any descriptor of a lock file would release this process's locks.
        if (Files.size(file) > 0 && !file.toString().matches(".*(\\.lock|\\.db.*)")) {
          assertThat(Files.readString(file, StandardCharsets.ISO_8859_1))
              .as(file.toString())
              .doesNotContain(token.substring(9), second.substring(10));
        }
      }
    }
    assertThat(bed.local.ok("token", "list", "-H").out()).containsPattern("ci\tadmin\tall\t.*\n");
  }

  @Test
  void mistakesCreateNoToken() {
    bed.token("ci", "viewer");
    for (String line :
        List.of(
            "ci --role admin",
            "../x --role viewer",
            "x --role admin --pool p",
            "x --role viewer --pool typo",
            "x --role viewer --expires 2001-01-01")) {
      Cli.Result result = bed.local.run(("token create " + line).split(" "));
      assertThat(result.code()).as(line).isNotZero();
      assertThat(result.out()).as(line).isEmpty();
      assertThat(result.err()).as(line).contains("cure:");
    }
    assertThat(bed.local.ok("token", "list", "-H").out()).hasLineCount(1).contains("viewer");
  }

  @Test
  void revocationAndExpiryAlsoEndOpenStreams() throws IOException {
    Http revoked = bed.https(bed.token("one", "viewer", "--pool", "p"));
    Http expiring = bed.https(bed.token("two", "viewer", "--pool", "p", "--expires", "1h"));
    try (Http.Events first = revoked.events("");
        Http.Events second = expiring.events("")) {
      bed.local.ok("token", "revoke", "one");
      // Its successor of the same name does not revive it.
      bed.token("one", "viewer");
      revoked.get("/disks").expect(401);
      assertThat(first.next().data()).contains("revoked");
      assertThat(first.next()).isNull();

      expiring.get("/disks").expect(200);
      bed.advanceClock(Duration.ofHours(1));
      expiring.get("/disks").expect(401);
      assertThat(second.next().data()).contains("expired");
      assertThat(second.next()).isNull();
    }
  }

  @Test
  void aTokenWithARestrictionThatIsNotUnderstoodIsRefused() throws IOException {
    Http caller = bed.https(bed.token("ci", "viewer", "--pool", "p"));
    Path file = bed.home.resolve("tokens/ci.json");
    Files.writeString(file, Files.readString(file).replace("\"pools\"", "\"scopes\""));
    caller.get("/disks").expect(401);
    assertThat(bed.local.ok("token", "list").err()).contains("ci.json", "delete the file");
  }

  @Test
  void failedLoginsAreLimitedAndLockNobodyOut() throws IOException {
    String token = bed.token("ci", "viewer");
    Http wrong = bed.https("varve_ci_" + "0".repeat(64));
    for (int i = 0; i < 20; i++) {
      assertThat(wrong.get("/disks").expect(401).header("WWW-Authenticate")).startsWith("Bearer");
    }
    assertThat(wrong.get("/disks").expect(429).header("Retry-After")).isEqualTo("60");
    bed.https(token).get("/disks").expect(200);
    assertThat(bed.local.ok("audit", "-H").out().lines())
        .filteredOn(line -> line.contains("login\t127.0.0.1\tdenied"))
        .hasSize(20);
    bed.advanceClock(Duration.ofMinutes(1));
    wrong.get("/disks").expect(401);
  }

  @Test
  @Tag("slow")
  void oneTokenCannotTakeAllConnections() throws IOException {
    Http greedy = bed.https(bed.token("greedy", "viewer"));
    List<Http.Events> streams = new ArrayList<>();
    try {
      while (streams.size() < TokenAuthenticator.REQUESTS_PER_TOKEN) {
        streams.add(greedy.events(""));
      }
      greedy.get("/disks").expect(429);
      bed.https(bed.token("other", "viewer")).get("/disks").expect(200);
      bed.socket().get("/disks").expect(200);
    } finally {
      for (Http.Events stream : streams) {
        stream.close();
      }
    }
  }
}

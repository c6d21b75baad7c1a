// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ops.audit.AuditLog;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// One token cannot use up the server's memory or its audit log.
class ExhaustionTest extends ApiTest {
  private static final String SNAPSHOTS = "/pools/p/disks/a/snapshots";

  @Test
  @Tag("slow")
  void deniedRequestsHaveSmallRecordsAndADailyLimit() throws IOException {
    Http viewer = bed.keptAlive(bed.token("eye", "viewer"));
    AuditLog log = new AuditLog(bed.home);
    viewer.post(SNAPSHOTS, Map.of("name", "x".repeat(1_000_000))).expect(403);
    assertThat(log.end()).isLessThan(8 << 10);

    Map<String, String> large = Map.of("name", "x".repeat(4000), "description", "x".repeat(4000));
    while (viewer.post(SNAPSHOTS, large).status() == 403) {
      assertThat(log.end()).isLessThan(600 << 10);
    }
    long end = log.end();
    assertThat(viewer.async().post(SNAPSHOTS, large).expect(429).header("Retry-After"))
        .isNotEmpty();
    assertThat(log.end()).isEqualTo(end);

    viewer.get("/disks").expect(200);
    bed.keptAlive(bed.token("other", "viewer")).post(SNAPSHOTS, large).expect(403);
    bed.advanceClock(Duration.ofDays(1));
    viewer.post(SNAPSHOTS, large).expect(403);
  }

  @Test
  @Tag("slow")
  void largeOutcomesDisplaceOnlyTheCallersOwn() throws IOException {
    Http other = bed.keptAlive(bed.token("other", "viewer"));
    Http.Answer kept = other.async().get("/disks");
    Http viewer = bed.keptAlive(bed.token("eye", "viewer"));
    String first = viewer.awaitEnd(viewer.async().get("/openapi")).text("/id");
    int bytes = viewer.get("/openapi").json().toString().length();
    for (int total = 0; total < 8 << 20; total += bytes) {
      assertThat(viewer.awaitEnd(viewer.async().get("/openapi")).json().has("result")).isTrue();
    }

    assertThat(viewer.get("/operations/" + first).status()).isEqualTo(404);
    assertThat(viewer.get("/operations").json().toString().length()).isLessThan(1100 << 10);
    assertThat(other.awaitEnd(kept).json().has("result")).isTrue();
  }

  @Test
  void anOutcomeNeverContainsOtherOutcomes() throws IOException {
    bed.socket().async().get("/operations").expect(200);
  }

  @Test
  void patternsAreLimitedInLengthAndNumber() throws IOException {
    Http viewer = bed.keptAlive(bed.token("eye", "viewer"));
    viewer.get("/disks?match=" + "a".repeat(256)).expect(400);
    viewer.get("/snapshots?match=a" + "&match=a".repeat(1000)).expect(400);
  }

  @Test
  void onlyAnAdministratorGivesAnArbitraryRegularExpression() throws IOException {
    Http operator = bed.keptAlive(bed.token("op", "operator"));
    for (String pattern : List.of("(a+)+b", "(|)(|)", "^?^?", "a{0}{9}")) {
      operator.post("/vms/none/verifications", Map.of("pattern", pattern)).expect(403);
    }
    for (String pattern : List.of("login:", "^\\w+ (login|Login): ?$|up [0-9]{1,3}\\..*?s")) {
      operator.post("/vms/none/verifications", Map.of("pattern", pattern)).expect(404);
    }
  }
}

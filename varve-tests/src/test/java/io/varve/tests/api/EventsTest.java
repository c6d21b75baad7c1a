// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.audit.AuditRecord;
import io.varve.ops.audit.AuditLog;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class EventsTest extends ApiTest {
  private static final String USER = System.getProperty("user.name");

  @Test
  void theStreamHasRequestsCommandsAndSchedulesOfTheCallersPools() throws IOException {
    bed.pool("q", "b");
    bed.local.ok("disk", "write", "a", "0", "--pattern", "1", "--length", "4K");
    bed.local.ok("schedule", "set", "p/a", "--keep", "24h", "--stop-at", "100%");
    Http operator = bed.https(bed.token("ci", "operator"));
    try (Http.Events events = bed.https(bed.token("eye", "viewer", "--pool", "p")).events("")) {
      bed.local.ok("snapshot", "create", "b@hidden");
      bed.local.ok("snapshot", "create", "a@one");
      operator.post("/pools/p/disks/a/snapshots", Map.of("name", "one")).expect(409);
      bed.local.ok("disk", "write", "a", "0", "--pattern", "2", "--length", "4K");
      bed.local.ok("upkeep");

      assertThat(events.nextOutcome()).isEqualTo(USER + " createSnapshot p/a@one succeeded");
      assertThat(events.nextOutcome()).isEqualTo("ci createSnapshot p/a@one failed");
      assertThat(events.nextOutcome()).isEqualTo(USER + " writeDisk p/a succeeded");
      assertThat(events.nextOutcome()).matches(".* createSnapshot p/a.* succeeded");
    }
  }

  @Test
  void aStreamResumesAfterARestartWithoutLossOrRepetition() throws IOException {
    String last;
    try (Http.Events events = bed.socket().events("")) {
      bed.local.ok("snapshot", "create", "a@one");
      events.next();
      last = events.next().id();
    }
    bed.local.ok("snapshot", "create", "a@two");
    bed.restart();
    try (Http.Events events = bed.socket().with("Last-Event-ID", last).events("?after=0")) {
      assertThat(events.nextOutcome()).endsWith("p/a@two succeeded");
    }
    try (Http.Events events = bed.socket().with("Last-Event-ID", "999999999").events("")) {
      assertThat(events.next().name()).isEqualTo("gap");
    }
  }

  private static List<Long> ids(Http.Answer page) {
    return page.json().get("records").valueStream().map(each -> each.get("id").asLong()).toList();
  }

  @Test
  void pagesInEitherDirectionCoverTheLogOnce() throws IOException {
    AuditLog log = new AuditLog(bed.home);
    List<Long> expected = new ArrayList<>();
    // Several of the windows in which the log is read backwards.
    for (int i = 0; i < 900; i++) {
      String pool = i % 3 == 0 ? "p" : "q";
      long id =
          log.append(
              new AuditRecord(
                  0,
                  Instant.EPOCH,
                  "request",
                  "ann",
                  Channel.COMMAND,
                  "downloadFiles",
                  pool + "/a",
                  List.of(pool),
                  AuditRecord.Outcome.SUCCEEDED,
                  Map.of("path", "/guest/file"),
                  null,
                  List.of()));
      if (pool.equals("p")) {
        expected.add(id);
      }
    }
    Http viewer = bed.https(bed.token("eye", "viewer", "--pool", "p"));

    List<Long> forwards = new ArrayList<>();
    for (Http.Answer page = viewer.get("/audit?limit=70&after=0");
        !ids(page).isEmpty();
        page = viewer.get("/audit?limit=70&after=" + page.text("/cursor"))) {
      assertThat(page.body()).doesNotContain("/guest/file", "warnings");
      forwards.addAll(ids(page));
    }
    List<Long> backwards = new ArrayList<>();
    for (Http.Answer page = viewer.get("/audit?limit=170");
        !ids(page).isEmpty();
        page = viewer.get("/audit?limit=170&before=" + backwards.getFirst())) {
      backwards.addAll(0, ids(page));
    }
    assertThat(forwards).isEqualTo(expected);
    assertThat(backwards).isEqualTo(expected);
    assertThat(bed.socket().get("/audit?actor=ann&limit=1").body()).contains("/guest/file");
  }
}

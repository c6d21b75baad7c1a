// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// `Idempotency-Key` and `Prefer: respond-async`.
class TrackedRequestsTest extends ApiTest {
  private static final String CLONES = "/pools/p/disks/a/clones";
  private static final String COPIES = "/pools/p/disks/a/copies";
  private static final Map<String, String> CLONE = Map.of("name", "b");

  private static Http keyed(Http caller) {
    return caller.with("Idempotency-Key", "key");
  }

  @Test
  void aRetryGetsTheFirstResponseEvenAfterARestart() throws IOException {
    String token = bed.token("ci", "operator");
    Http.Answer first = keyed(bed.https(token)).post(CLONES, CLONE).expect(201);
    bed.local.ok("disk", "delete", "b", "--yes");
    bed.restart();

    Http.Answer retry = keyed(bed.https(token)).post(CLONES, CLONE).expect(201);
    assertThat(retry.json()).isEqualTo(first.json());
    assertThat(retry.header("Idempotent-Replayed")).isEqualTo("true");
    assertThat(keyed(bed.https(token)).post(CLONES, Map.of("name", "c")).expect(422).text("/code"))
        .isEqualTo("idempotency-key-reused");
    assertThat(bed.varve.disks().list("p")).hasSize(1);

    // Keys belong to their caller, and expire.
    keyed(bed.socket()).post(CLONES, Map.of("name", "c")).expect(201);
    bed.advanceClock(Duration.ofHours(25));
    keyed(bed.https(token)).post(CLONES, Map.of("name", "d")).expect(201);
    try (Stream<Path> files = Files.list(bed.home.resolve("requests"))) {
      assertThat(files).hasSize(1);
    }
  }

  @Test
  void concurrentRetriesRunOnce() throws Exception {
    Http caller = keyed(bed.socket());
    bed.pause();
    try (ExecutorService threads = Executors.newCachedThreadPool()) {
      List<Future<Http.Answer>> answers = new ArrayList<>();
      for (int i = 0; i < 6; i++) {
        answers.add(threads.submit(() -> caller.post(CLONES, CLONE)));
      }
      bed.steps.acquire();
      Http.Answer meanwhile = caller.async().post(CLONES, CLONE);
      bed.resume();
      assertThat(meanwhile.text("/state")).isEqualTo("running");
      JsonNode result = caller.awaitEnd(meanwhile).json().get("result");
      for (Future<Http.Answer> answer : answers) {
        assertThat(answer.get().expect(201).json()).isEqualTo(result);
      }
    }
  }

  @Test
  void aRequestThatARestartInterruptsSaysSoAndIsNotRepeated() throws Exception {
    Http.Answer finished = bed.socket().async().post("/pools/p/disks/a/snapshots", CLONE);
    JsonNode outcome = bed.socket().awaitEnd(finished).json();
    bed.pause();
    Http.Answer accepted = keyed(bed.socket()).async().post(CLONES, CLONE);
    bed.steps.acquire();
    bed.restart();

    assertThat(bed.socket().awaitEnd(finished).json()).isEqualTo(outcome);
    assertThat(bed.socket().awaitEnd(accepted).text("/state")).isEqualTo("interrupted");
    assertThat(keyed(bed.socket()).post(CLONES, CLONE).expect(409).text("/code"))
        .isEqualTo("interrupted");

    // The old server's thread must not outlive the test's folder.
    bed.resume();
    try (Http.Events events = bed.socket().events("?after=0")) {
      events.nextOutcome();
      assertThat(events.nextOutcome()).contains("cloneDisk");
    }
  }

  @Test
  void anOperationCanBeCancelledByItsOwnerAlone() throws IOException {
    bed.local.ok("disk", "write", "a", "0", "--pattern", "7", "--length", "1M");
    Http owner = bed.https(bed.token("owner", "operator"));
    Http other = bed.https(bed.token("other", "operator"));
    Map<String, String> copy = Map.of("to", "p/copy");
    bed.pause();
    Http.Answer accepted = owner.async().post(COPIES, copy);
    String path = "/operations/" + accepted.text("/id");

    other.delete(path).expect(404);
    assertThat(other.get("/operations").json()).isEmpty();
    assertThat(bed.socket().get(path).text("/state")).isEqualTo("running");
    assertThat(owner.delete(path).text("/state")).isEqualTo("stopping");
    bed.resume();
    assertThat(owner.awaitEnd(accepted).text("/state")).isEqualTo("cancelled");
    owner.get("/pools/p/disks/copy").expect(404);

    Http.Answer done = owner.awaitEnd(owner.async().post(COPIES, copy));
    assertThat(done.text("/state")).isEqualTo("done");
    assertThat(done.json().get("doneBytes").asLong()).isPositive();
    owner.get("/pools/p/disks/copy").expect(200);
  }
}

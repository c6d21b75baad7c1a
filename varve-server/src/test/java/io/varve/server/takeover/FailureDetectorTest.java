// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.host.TakeOverHost;
import io.varve.engine.shared.TakeoverPolicy.Mode;
import io.varve.engine.view.Internals;
import io.varve.ops.cluster.ClusterStore.Lifetime;
import io.varve.server.runtime.ServerLog;
import io.varve.server.takeover.MemoryCluster.State;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// When `h2` starts the takeover of `h1`. The clock is simulated.
class FailureDetectorTest {
  private static final long DELAY = 60;
  private static final long SETTLING = FailureDetector.SETTLING.toSeconds();

  private final List<TakeOverHost> requests = new ArrayList<>();
  private final List<String> log = new ArrayList<>();
  private long seconds = 1000;
  private DecisionBed bed;
  private MemoryCluster cluster;
  private FailureDetector detector;

  @BeforeEach
  void open(@TempDir(factory = MemoryFolder.class) Path folder) throws IOException {
    bed = new DecisionBed(folder);
    cluster = bed.cluster;
    bed.report(pool("main", Mode.AUTO, DELAY));
    detector =
        new FailureDetector(
            cluster,
            bed.records,
            bed.locks,
            new StopNotices(Internals.of(bed.self).takeovers(), new ServerLog(log::add)),
            requests::add,
            () -> Duration.ofSeconds(seconds).toNanos());
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private static PoolReport pool(String name, Mode mode, long delay) {
    return new PoolReport(name, mode, delay, null);
  }

  private void checkAfter(long pause) {
    seconds += pause;
    detector.check();
  }

  private void assertActsAfterExactly(long wait) {
    checkAfter(0);
    checkAfter(wait - 1);
    assertThat(requests).isEmpty();
    checkAfter(1);
    assertThat(requests).isNotEmpty();
  }

  @Test
  void theAutomaticPoolsAreTakenOnceAfterTheLongestOfTheirDelays() {
    bed.report(
        pool("main", Mode.AUTO, DELAY),
        pool("vms", Mode.RESTART, 1),
        pool("manual", Mode.MANUAL, 10 * DELAY));

    assertActsAfterExactly(DELAY);
    checkAfter(0);
    checkAfter(DELAY);

    assertThat(requests)
        .containsExactly(
            new TakeOverHost("h1", true, List.of("vms"), null),
            new TakeOverHost("h1", false, List.of("main"), null));
    assertThat(bed.locks.isLocked(TakeoverLocks.automatic(bed.failedId))).isFalse();
  }

  @Test
  void hostsGetTimeToRenewTheirLeasesAfterAStartAndAfterTheQuorumReturns() {
    bed.report(pool("main", Mode.AUTO, 0));
    assertActsAfterExactly(SETTLING);

    requests.clear();
    bed.report(pool("main", Mode.AUTO, 0));
    cluster.quorum = false;
    checkAfter(DELAY);
    cluster.quorum = true;
    assertActsAfterExactly(SETTLING);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"alive", "maintenance", "starting", "disarmed", "no quorum", "no own lease"})
  void theDelayStartsOverAfter(String interruption) {
    checkAfter(0);
    switch (interruption) {
      case "alive" -> cluster.set("h1", State.UP);
      case "maintenance" -> cluster.set("h1", State.DOWN_IN_MAINTENANCE);
      case "starting" -> cluster.put("starting/" + bed.failedId, "true", Lifetime.LEASE);
      case "disarmed" -> bed.records.disarm(bed.failedId);
      case "no quorum" -> cluster.quorum = false;
      default -> cluster.set("h2", State.DOWN);
    }
    checkAfter(DELAY);

    cluster.set("h1", State.DOWN);
    cluster.set("h2", State.UP);
    cluster.quorum = true;
    cluster.delete("starting/" + bed.failedId);
    bed.report(pool("main", Mode.AUTO, DELAY));
    assertActsAfterExactly(DELAY);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"manual", "two members", "witness", "own maintenance", "other actor", "returned"})
  void nothingIsTakenOrDisarmedWith(String obstacle) {
    checkAfter(0);
    switch (obstacle) {
      case "manual" -> bed.report(pool("main", Mode.MANUAL, 0));
      case "two members" -> cluster.remove("h3");
      case "witness" -> cluster.set("h2", State.WITNESS);
      case "own maintenance" -> cluster.set("h2", State.UP_IN_MAINTENANCE);
      case "other actor" ->
          cluster.put(TakeoverLocks.automatic(bed.failedId), "h3", Lifetime.LEASE);
      default -> {
        cluster.outdated = cluster.view();
        cluster.set("h1", State.UP);
      }
    }
    checkAfter(DELAY);

    assertThat(requests).isEmpty();
    assertThat(bed.records.host(bed.failedId).orElseThrow().armed()).isTrue();
  }

  @Test
  void anOrderlyStopDisarmsTheHost() {
    Internals.of(bed.failed).takeovers().recordStop("main", DecisionBed.RUN);
    checkAfter(0);
    checkAfter(DELAY);

    assertThat(requests).as("with the log %s", log).isEmpty();
    assertThat(bed.records.host(bed.failedId).orElseThrow().armed()).isFalse();
  }

  @Test
  void theStopOfAnEarlierRunDoesNotExcuseACrash() {
    Internals.of(bed.failed).takeovers().recordStop("main", new UUID(9, 9));

    assertActsAfterExactly(DELAY);
  }

  @Test
  void aQuorumThatIsLostJustBeforeTheTakeoverPostponesIt() {
    checkAfter(0);
    cluster.outdated = cluster.view();
    cluster.quorum = false;
    assertThatThrownBy(() -> checkAfter(DELAY))
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().code()).isEqualTo("no-quorum"));

    cluster.quorum = true;
    assertActsAfterExactly(FailureDetector.BACKOFF.toSeconds());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Observer;
import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepEvent;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.Schedules;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.ops.OpsBed;
import io.varve.ops.copy.FollowedReplication;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// One step of an upkeep hangs in its progress report, while further snapshots become due.
@Tag("slow")
class SlowUpkeepTest {
  private static final String REPOSITORY = "repo::safe";

  @TempDir Path folder;
  private final AtomicReference<Instant> now =
      new AtomicReference<>(Instant.parse("2027-01-15T08:00:00Z"));
  private final List<UpkeepEvent> events = new CopyOnWriteArrayList<>();
  private final AtomicReference<Thread> hanging = new AtomicReference<>();
  private final CountDownLatch resume = new CountDownLatch(1);
  private OpsBed bed;
  private FutureTask<UpkeepReport> upkeep;
  private Thread thread;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder, now::get);
    bed.pool("main", "big", "small");
    bed.pool("usb");
    bed.pool("vault");
    bed.write("main/big", 0, 1 << 20);
    bed.write("main/small", 0, 4096);
  }

  @AfterEach
  void close() throws InterruptedException {
    resume.countDown();
    if (thread != null) {
      thread.join();
    }
    bed.close();
  }

  private void schedule(String what) {
    Schedules schedules = bed.varve().schedules();
    schedules.set(
        new Schedule(schedules.subject(what), Keep.parse("1"), Cadence.parse("1min"), 100, false));
  }

  private void follow(String... destinations) {
    for (String to : destinations) {
      if (to.equals(REPOSITORY)) {
        bed.call(
            BackupOperations.ADD_REPOSITORY,
            AddRepository.of("safe", folder.resolve("safe").toString())
                .password("password")
                .build());
      }
      bed.varve().copies().follow("pool:main", to, true);
    }
  }

  /// Starts an upkeep, and waits until it hangs at the first progress of a phase.
  private void start(String slowPhase) throws InterruptedException {
    Observer observer =
        new Observer() {
          @Override
          public void progress(String phase, long done, long total) {
            try {
              if (phase.equals(slowPhase)
                  && total >= 1 << 20
                  && hanging.compareAndSet(null, Thread.currentThread())) {
                resume.await();
              }
            } catch (InterruptedException _) {
              throw new CancellationException();
            }
          }

          @Override
          public void event(Record event) {
            events.add((UpkeepEvent) event);
          }
        };
    upkeep =
        new FutureTask<>(
            new UpkeepTask(new RunUpkeep(null, false), bed.context(observer), Duration.ofMillis(5))
                ::run);
    thread = Thread.ofPlatform().start(upkeep);
    until(slowPhase, () -> hanging.get() != null);
  }

  private void until(String what, BooleanSupplier condition) throws InterruptedException {
    for (int polls = 0; !condition.getAsBoolean(); polls++) {
      boolean ended = thread.join(Duration.ofMillis(20));
      assertThat(ended || polls > 3000).as("missing: %s, after %s", what, events).isFalse();
    }
  }

  private void awaitCopies(String disk, int count) throws InterruptedException {
    until(
        count + " transfers of " + disk,
        () ->
            events.stream()
                    .filter(each ->
                        each.kind() == UpkeepEventKind.COPIED && each.subject().equals(disk))
                    .count()
                >= count);
  }

  /// A disk that is open for writing cannot be snapshotted, so the clock moves afterwards.
  private void nextPeriod() {
    bed.write("main/big", 0, 4096);
    bed.write("main/small", 0, 4096);
    now.updateAndGet(time -> time.plus(Duration.ofMinutes(1)));
  }

  private UpkeepReport finish() throws Exception {
    resume.countDown();
    UpkeepReport report = upkeep.get();
    assertThat(report.ok()).as("%s", report).isTrue();
    return report;
  }

  @ParameterizedTest
  @CsvSource({"usb, send", REPOSITORY + ", backup"})
  void aFirstTransferDelaysNoSnapshotReplicaOrMergeAndKeepsItsBase(String to, String phase)
      throws Exception {
    schedule("pool:main");
    follow(to, "vault");
    start(phase);
    awaitCopies("main/small", 2);
    awaitCopies("main/big", 1);
    List<SnapshotView> inTransit = bed.varve().snapshots().list(DiskAddress.parse("main/big"));

    nextPeriod();

    awaitCopies("main/small", 4);
    awaitCopies("main/big", 2);
    until(
        "a merge",
        () -> bed.varve().jobs().list("main", true).stream().anyMatch(job -> job.state().ended()));
    bed.varve().schedules().run("main", false, _ -> {}, Schedules.Hooks.NONE);
    assertThat(bed.varve().snapshots().list(DiskAddress.parse("main/big")))
        .extracting(SnapshotView::id)
        .contains(inTransit.getFirst().id());
    finish();
  }

  @Test
  void aFastDestinationDoesNotDeleteTheSnapshotThatASlowOneIsSending() throws Exception {
    follow(REPOSITORY, "vault");
    start("backup");
    awaitCopies("main/big", 1);
    DiskAddress big = DiskAddress.parse("main/big");
    UUID inTransit = bed.varve().snapshots().list(big).getFirst().id();

    bed.varve().snapshots().create(big, "newer", SnapshotKindChoice.AUTO);

    awaitCopies("main/big", 2);
    assertThat(bed.varve().snapshots().list(big)).extracting(SnapshotView::id).contains(inTransit);
    finish();
  }

  @Test
  void aWaitingTransferDoesNotReplaceANewerBackup() throws Exception {
    FollowedReplication replication = followInSteps("usb", REPOSITORY);
    Map<Boolean, List<FollowedReplication.Transfer>> toRepository =
        replication.plan().stream()
            .collect(Collectors.partitioningBy(each -> each.to().isRepository()));
    send(replication, toRepository.get(false));
    String newer = backUpNewerData();

    send(replication, toRepository.get(true));

    assertThat(lastBackup()).isEqualTo(newer);
  }

  @Test
  void aSlowBackupDoesNotReplaceOneThatOvertookIt() throws Exception {
    follow(REPOSITORY);
    start("backup");
    awaitCopies("main/small", 1);
    String newer = backUpNewerData();

    resume.countDown();

    assertThat(upkeep.get().toString()).contains("finished first");
    assertThat(lastBackup()).isEqualTo(newer);
  }

  @Test
  void aWaitingTransferIsDroppedIfItsReplicationHasEnded() throws Exception {
    FollowedReplication replication = followInSteps("usb");
    List<FollowedReplication.Transfer> planned = replication.plan();
    bed.varve().copies().follow("pool:main", "usb", false);

    send(replication, planned);

    assertThat(planned).hasSize(2);
    assertThat(bed.varve().copies().list()).isEmpty();
  }

  private FollowedReplication followInSteps(String... destinations) {
    follow(destinations);
    return new FollowedReplication(bed.context(Observer.NONE), null, (_, _) -> {});
  }

  private static void send(
      FollowedReplication replication, List<FollowedReplication.Transfer> transfers)
      throws IOException {
    for (FollowedReplication.Transfer transfer : transfers) {
      replication.send(transfer);
    }
    replication.disconnect();
  }

  /// As another command would. Returns the name of the snapshot.
  private String backUpNewerData() throws IOException {
    now.updateAndGet(time -> time.plus(Duration.ofMinutes(1)));
    bed.write("main/big", 0, 4096);
    FollowedReplication other = followInSteps();
    send(
        other,
        other.plan().stream()
            .filter(each -> each.to().isRepository() && each.group().disks().contains("main/big"))
            .toList());
    return lastBackup();
  }

  private String lastBackup() {
    return bed.varve().copies().list().stream()
        .filter(copy -> copy.disk().equals("main/big") && copy.to().equals(REPOSITORY))
        .findFirst()
        .orElseThrow()
        .base();
  }

  @Test
  void checksumsDelayNoReplica() throws Exception {
    schedule("pool:main");
    bed.varve().copies().follow("disk:main/small", "vault", true);
    start("checksums");
    awaitCopies("main/small", 1);
    nextPeriod();
    awaitCopies("main/small", 2);
    finish();
  }

  @Test
  void anInterruptStopsTheWorkersAndTheNextUpkeepResumes() throws Exception {
    follow(REPOSITORY);
    start("backup");
    awaitCopies("main/small", 1);

    thread.interrupt();

    assertThatThrownBy(upkeep::get).isInstanceOf(ExecutionException.class);
    assertThat(hanging.get().join(Duration.ofMinutes(1))).isTrue();
    assertThat(folder.resolve("safe/locks")).isEmptyDirectory();
    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isTrue();
  }
}

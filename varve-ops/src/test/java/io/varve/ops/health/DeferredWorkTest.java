// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Observer;
import io.varve.api.Role;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.snapshot.CreateSnapshot;
import io.varve.api.snapshot.DeleteSnapshot;
import io.varve.api.snapshot.RevertDisk;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.system.FindingCode;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.JobView;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ops.OperationContext;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import io.varve.ops.health.UpkeepTimer.State;
import io.varve.ops.protection.HostRuleRun;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.NullSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Work that a command leaves gets something to run it, or a warning and a failing status. The
/// timer is a fake, so nothing is enabled or started on this machine.
class DeferredWorkTest {
  private static final DiskAddress SHOP = DiskAddress.parseDisk("p/shop");

  private static final class FakeTimer implements UpkeepTimer {
    State state = State.STOPPED;
    boolean permitted = true;
    final List<UUID> alone = new ArrayList<>();

    @Override
    public State state() {
      return state;
    }

    @Override
    public boolean enable() {
      state = permitted ? State.RUNNING : state;
      return permitted;
    }

    @Override
    public boolean runAlone(List<UUID> jobs) {
      return permitted && alone.addAll(jobs);
    }
  }

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final FakeTimer timer = new FakeTimer();
  private Instant now = Instant.parse("2027-01-15T08:00:00Z");
  private boolean setsExpiry = true;
  private OpsBed bed;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(root, () -> now);
    bed.pool("p", "shop", "other");
    for (String name : List.of("a", "b", "c")) {
      bed.write("p/shop", 0, 4096);
      bed.varve().snapshots().create(SHOP, name, SnapshotKindChoice.STORAGE);
    }
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void leaveJob() {
    bed.varve().snapshots().delete(SHOP.at("a"));
    assertThat(jobs()).hasSize(1);
  }

  private List<UUID> jobs() {
    return bed.varve().jobs().list(null, false).stream().map(JobView::id).toList();
  }

  private void leaveExpiry() {
    bed.varve().schedules().expire(SHOP.at("c"), now.plus(Duration.ofDays(30)));
  }

  private void schedule() {
    Keep keep = Keep.parse("7d");
    bed.varve()
        .schedules()
        .set(new Schedule(ScheduleSubject.disk("p/other"), keep, Cadence.of(keep), 100, false));
  }

  /// Returns the warnings.
  private List<String> command(Caller caller, Runnable work) {
    OperationContext context = bed.contextOf(caller);
    DeferredWork left = new DeferredWork(context, timer, setsExpiry, HostRuleRun::hasRules);
    left.begin();
    work.run();
    left.end(true);
    return context.warnings();
  }

  private List<String> command(Runnable work) {
    return command(OpsBed.ADMIN, work);
  }

  @Test
  void aRevertEnablesTheTimerForTheStateThatItKeeps() {
    RevertDisk revert = new RevertDisk("p", "shop", "a", null, false, false);
    setsExpiry = DeferredWork.setsExpiry(revert);
    bed.write("p/shop", 0, 4096);

    command(() -> bed.call(SnapshotOperations.REVERT, revert));

    assertThat(timer.state).isEqualTo(UpkeepTimer.State.RUNNING);
  }

  private boolean statusFails() throws IOException {
    OperationContext context = bed.contextOf(OpsBed.ADMIN);
    Inventory inventory = Inventory.read(context, context.internals().poolsWithoutSpace());
    Findings found = new Findings(inventory);
    new UpkeepChecks(context, inventory, found).timer(timer);
    return found.fold().stream()
        .anyMatch(each -> each.urgent && each.code == FindingCode.UPKEEP_STOPPED);
  }

  @ParameterizedTest
  @ValueSource(strings = {"job", "expiry", "undelete period"})
  void theTimerIsEnabledIfItActivatesNothingElse(String kind) throws IOException {
    command(
        switch (kind) {
          case "job" -> this::leaveJob;
          case "expiry" -> this::leaveExpiry;
          default ->
              () ->
                  bed.call(
                      SnapshotOperations.DELETE, new DeleteSnapshot("p", "shop", "b", "1h", false));
        });

    assertThat(timer.state).isEqualTo(State.RUNNING);
    assertThat(timer.alone).isEmpty();
    assertThat(statusFails()).isFalse();
  }

  @Test
  void aCommandThatLeavesNothingNewChangesNothing() throws IOException {
    leaveJob();

    assertThat(command(() -> bed.write("p/shop", 0, 512))).isEmpty();

    assertThat(timer.state).isEqualTo(State.STOPPED);
    assertThat(statusFails()).isTrue();
  }

  @ParameterizedTest
  @ValueSource(strings = {"schedule", "expiry", "limited caller"})
  void otherwiseTheJobRunsAlone(String obstacle) {
    switch (obstacle) {
      case "schedule" -> schedule();
      case "expiry" -> leaveExpiry();
      default -> {}
    }

    command(
        obstacle.equals("limited caller") ? OpsBed.token(Role.OPERATOR, "p") : OpsBed.ADMIN,
        this::leaveJob);

    assertThat(timer.state).isEqualTo(State.STOPPED);
    assertThat(timer.alone).isEqualTo(jobs());
  }

  @ParameterizedTest
  @ValueSource(strings = {"expiry", "undelete period"})
  void whatARecoveredPoolBringsDoesNotEnableTheTimer(String kind) {
    if (kind.equals("expiry")) {
      leaveExpiry();
    } else {
      bed.call(SnapshotOperations.DELETE, new DeleteSnapshot("p", "shop", "b", "1h", false));
    }
    Path directory = bed.varve().pools().show("p").path();
    bed.varve().pools().forget("p", true);
    now = now.plus(Duration.ofDays(1));
    setsExpiry = false;

    List<String> warnings = command(() -> bed.varve().pools().rescan(directory));

    assertThat(timer.state).isEqualTo(State.STOPPED);
    assertThat(warnings).singleElement().asString().startsWith("nothing will");
  }

  @Test
  void anExpiryCannotRunAlone() throws IOException {
    schedule();

    assertThat(command(this::leaveExpiry)).singleElement().asString().startsWith("nothing will");

    assertThat(timer.state).isEqualTo(State.STOPPED);
    assertThat(statusFails()).isTrue();
  }

  @Test
  void aUserWhoMayNotUseSystemdIsTold() throws IOException {
    timer.permitted = false;

    assertThat(command(this::leaveJob)).singleElement().asString().startsWith("nothing will");
    assertThat(statusFails()).isTrue();
  }

  @ParameterizedTest
  @NullSource
  @ValueSource(strings = "p")
  void withoutATimerARecentUpkeepCountsAsCron(String pool) throws IOException {
    timer.state = State.ABSENT;
    assertThat(command(this::leaveExpiry)).hasSize(1);
    assertThat(statusFails()).as("before the expiry").isFalse();

    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(pool, false));
    assertThat(command(this::leaveJob)).isEmpty();
    assertThat(statusFails()).isFalse();

    now = now.plus(Duration.ofHours(3));
    assertThat(statusFails()).as("with the job").isTrue();
    bed.varve().jobs().runAll(null);
    assertThat(statusFails()).isFalse();
    now = now.plus(Duration.ofDays(30));
    assertThat(statusFails()).as("with the expiry").isTrue();
  }

  @ParameterizedTest
  @ValueSource(strings = {"p", "external"})
  void theExpiryOfADeletedSnapshotNeedsNobody(String pool) throws IOException {
    bed.varve()
        .pools()
        .create(PoolSpec.external("external", Files.createDirectory(root.resolve("external"))));
    bed.varve().disks().create(pool, "new", DiskSpec.of(8 << 20));
    bed.call(SnapshotOperations.CREATE, new CreateSnapshot(pool, "new", "x", null, null, "72h"));
    assertThat(statusFails()).isFalse();
    now = now.plus(Duration.ofHours(72));
    assertThat(statusFails()).isTrue();

    bed.call(SnapshotOperations.DELETE, new DeleteSnapshot(pool, "new", "x", null, false));

    assertThat(statusFails()).isFalse();
  }

  @Test
  void theResponseWarnsOfAJobUnlessItsCallerRunsIt() {
    assertThat(deleteInBackground("a", false)).hasSize(1);
    bed.varve().jobs().runAll(null);

    assertThat(deleteInBackground("b", true)).isEmpty();
    assertThat(jobs()).hasSize(1);
  }

  private List<String> deleteInBackground(String snapshot, boolean ownsJobs) {
    DeleteSnapshot request = new DeleteSnapshot("p", "shop", snapshot, null, true);
    return bed.dispatcher()
        .client(OpsBed.ADMIN, () -> ownsJobs)
        .call(SnapshotOperations.DELETE, request, Observer.NONE)
        .warnings();
  }
}

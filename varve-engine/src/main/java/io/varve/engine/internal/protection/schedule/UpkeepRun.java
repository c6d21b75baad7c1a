// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.ClockRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.view.VmSchedules;
import io.varve.engine.view.VmTrash;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One run of upkeep. A lock in each pool excludes other runs, on any host. A failure is reported
/// for its pool, VM or disk, and the run continues with the others.
final class UpkeepRun {
  /// Used in place of a job id.
  private static final UUID LOCK = new UUID(0x7570_6b65_6570L, 0);

  private static final Duration LOCK_POLL = Duration.ofMillis(100);
  private static final int LOCK_ATTEMPTS = 300;

  private final Context context;
  private final EngineServices services;
  private final VmCatalog vms;
  private final ScheduledSnapshots take;
  private final SnapshotPruner delete;
  private final UpkeepReporter events;
  private final boolean dryRun;
  private final Set<UUID> leftToOthers = new HashSet<>();
  private final List<PoolLocks.Held> locks = new ArrayList<>();

  /// The VMs with mirrors whose snapshots are due. A pull may take hours, so it needs no lock here.
  private final Map<String, VmSchedules.Pull> pulls = new LinkedHashMap<>();

  /// Of the pools that this run has locked, by pool id.
  private final Map<UUID, ClockJumps> clocks = new LinkedHashMap<>();

  UpkeepRun(
      Context context,
      EngineServices services,
      VmCatalog vms,
      UpkeepReporter events,
      boolean dryRun) {
    this.context = context;
    this.services = services;
    this.vms = vms;
    this.take = new ScheduledSnapshots(context, services, events);
    this.delete = new SnapshotPruner(context, services, events, dryRun);
    this.events = events;
    this.dryRun = dryRun;
  }

  /// @param only the pool to work on, or null for all. A VM that has a disk in it is handled with
  ///   its disks in other pools.
  /// @return the work that is left for [#pull]
  List<VmSchedules.Pull> run(@Nullable PoolDirectory only) throws IOException {

    if (!dryRun) {
      events.attempt(
          EventSubject.of("VMs"),
          "interrupted operations were not recovered",
          services.vms()::recover);
    }
    ScheduleAssignments found = ScheduleAssignments.resolve(context, vms, services.vms());
    ScheduleAssignments units =
        !dryRun && completeAdoptions(found)
            ? ScheduleAssignments.resolve(context, vms, services.vms())
            : found;
    for (ScheduleAssignments.Problem problem : units.problems()) {
      if (only == null
          || problem.pools().isEmpty()
          || problem.pools().contains(only.row().name())) {
        events.failed(problem.subject(), problem.cause(), problem.text(), problem.cure());
      }
    }
    if (!dryRun) {
      events.attempt(
          EventSubject.of("VMs"),
          "a managed save was not repaired",
          services.vms()::repairManagedSaves);
    }

    List<ScheduleTarget> selected =
        units.all().stream()
            .filter(unit -> unit.disks().stream().anyMatch(disk -> isIn(disk.poolDir(), only)))
            .toList();
    run(
        units,
        withPeers(units, selected),
        units.poolDirs().stream().filter(poolDir -> isIn(poolDir, only)).toList());
    return List.copyOf(pulls.values());
  }

  /// An interrupted adoption leaves a VM with direct backups on layers, or without its records.
  ///
  /// @return false if there is no such VM
  private boolean completeAdoptions(ScheduleAssignments units) throws IOException {
    boolean any = false;
    for (RegisteredVm vm : vms.listed()) {
      if (vm.placement() == DiskPlacement.DIRECT
          && (lacksRecords(vm)
              || targetsOf(units, vm.name()).stream()
                  .flatMap(unit -> Objects.requireNonNull(unit.vm()).disks().stream())
                  .anyMatch(disk -> PoolDirectory.layerOf(disk.file()).isPresent()))) {
        any = true;
        events.attempt(
            EventSubject.vm(vm.name()),
            "its adoption was not completed",
            () -> services.mirrors().tidy(vm.name()));
      }
    }
    return any;
  }

  private boolean lacksRecords(RegisteredVm vm) {
    return vm.recordedDisks().stream()
        .flatMap(disk -> Stream.ofNullable(disk.id()))
        .noneMatch(id -> context.read(tx -> tx.disk(id)).isPresent());
  }

  void runFor(String vm, VmSchedules.DirectBackups backups) throws IOException {
    ScheduleAssignments units = ScheduleAssignments.resolve(context, vms, services.vms());
    EventSubject subject = EventSubject.vm(vm);
    units.problems().stream()
        .filter(problem -> problem.subject().equals(subject))
        .forEach(
            problem -> events.failed(subject, problem.cause(), problem.text(), problem.cure()));
    run(units, withPeers(units, targetsOf(units, vm)), List.of());
    if (!pulls.isEmpty()) {
      pull(vm, backups);
    }
  }

  private static List<ScheduleTarget> withPeers(
      ScheduleAssignments units, List<ScheduleTarget> own) {
    return Stream.concat(own.stream(), peers(units.all(), own).stream()).toList();
  }

  /// The other members of the groups that `own` belong to.
  private static List<ScheduleTarget> peers(List<ScheduleTarget> all, List<ScheduleTarget> own) {
    List<String> groups =
        own.stream().flatMap(unit -> Stream.ofNullable(unit.schedule().group())).toList();
    return all.stream()
        .filter(unit -> unit.schedule().group() != null && groups.contains(unit.schedule().group()))
        .filter(unit -> !unit.mirrors() && !unit.schedule().keep().isNone() && !own.contains(unit))
        .toList();
  }

  private static List<ScheduleTarget> targetsOf(ScheduleAssignments units, String vm) {
    return units.all().stream()
        .filter(unit -> unit.vm() != null && unit.vm().name().equals(vm))
        .toList();
  }

  /// Takes the snapshot of a VM with mirrors if it is still due, and then applies its retention.
  void pull(String vm, VmSchedules.DirectBackups backups) throws IOException {
    Instant now = Instant.ofEpochMilli(context.now());
    List<ScheduleTarget> scheduled =
        targetsOf(ScheduleAssignments.resolve(context, vms, services.vms()), vm).stream()
            .filter(unit -> unit.mirrors() && !unit.schedule().keep().isNone())
            .toList();
    // Mirrors are updated all at once, also if a disk has a schedule of its own.
    List<ScheduleTarget> due =
        scheduled.stream().anyMatch(unit -> take.isDue(unit, now)) ? scheduled : List.of();
    events.enter(FailureCause.Step.SNAPSHOT);
    if (!due.isEmpty() && isDirect(due.getFirst())) {
      take.backUp(due, backups, now);
    } else {
      take.run(due, List.of(), now);
    }
    if (!due.isEmpty() && !take.isDue(due.getFirst(), now)) {
      // The VM may have other disks now.
      ScheduleAssignments units = ScheduleAssignments.resolve(context, vms, services.vms());
      new UpkeepRun(context, services, vms, events, false)
          .run(units, targetsOf(units, vm), List.of());
    }
  }

  /// @param own the pools in which snapshots expire
  private void run(
      ScheduleAssignments units, List<ScheduleTarget> selected, List<PoolDirectory> own)
      throws IOException {
    Set<UUID> needed = new HashSet<>();
    own.forEach(poolDir -> needed.add(poolDir.row().id()));
    selected.forEach(unit -> unit.disks().forEach(disk -> needed.add(disk.poolDir().row().id())));
    try {
      // All runs lock in the same order.
      units.poolDirs().stream()
          .filter(poolDir -> needed.contains(poolDir.row().id()))
          .sorted(Comparator.comparing(poolDir -> poolDir.row().id()))
          .forEach(poolDir -> events.attempt(poolDir, "upkeep did not run", () -> open(poolDir)));
      runIn(
          own,
          withoutSavedVms(ofThisHome(withOpenPools(selected), units)),
          new Retention(context, services, units));
    } finally {
      for (PoolLocks.Held lock : locks) {
        lock.close();
      }
    }
  }

  private static boolean isIn(PoolDirectory poolDir, @Nullable PoolDirectory only) {
    return only == null || poolDir.row().id().equals(only.row().id());
  }

  private void open(PoolDirectory poolDir) throws IOException {
    if (!dryRun) {
      ClusterRow.requireQuorum(context, poolDir);
    }
    if (!dryRun && !lock(poolDir)) {
      if (ClusterRow.isShared(context, poolDir)) {
        // The timers of all hosts fire together, and one run serves them all.
        events.add(
            Kind.NOTE,
            EventSubject.of(poolDir.row().name()),
            List.of(),
            "left to the upkeep that is running");
        leftToOthers.add(poolDir.row().id());
        return;
      }
      events.failed(
          EventSubject.of(poolDir.row().name()),
          "busy",
          "upkeep did not run: another upkeep has held the pool for %d seconds"
              .formatted(LOCK_POLL.multipliedBy(LOCK_ATTEMPTS).toSeconds()),
          "Wait for it, or stop it if it hangs. Then run: varve upkeep");
      return;
    }
    UUID pool = poolDir.row().id();
    Instant now = Instant.ofEpochMilli(context.now());
    ClockJumps clock =
        context.read(tx -> {
          ClockJumps stored = ClockRow.of(tx, pool).upkeep();
          return (stored.last() == null ? stored.orSince(lastKnownTime(tx, pool, now)) : stored)
              .at(now);
        });
    clocks.put(pool, clock);
    if (dryRun) {
      return;
    }

    if (context.read(tx -> dependsOnClock(tx, pool))) {
      // On a full file system this fails, and the deletes below must still run.
      events.attempt(
          EventSubject.of(poolDir.row().name()),
          "the time of this run was not recorded",
          () -> context.write(tx -> ClockRow.of(tx, pool).withUpkeep(clock).store(tx, pool)));
    }
    take.recover(poolDir);
    reportUnrecovered(poolDir);
  }

  /// The guest of such a VM may be paused or frozen, whether or not it has a schedule.
  private void reportUnrecovered(PoolDirectory poolDir) throws IOException {
    Set<String> reported = new HashSet<>();
    for (IntentRow row : context.read(tx -> tx.intents(poolDir.row().id()))) {
      String vm = Args.decode(row.args()).textOrNull("vm");
      String why = vm == null ? null : EngineCall.unfinished(vm);
      if (vm != null && why != null && vms.find(vm).isPresent() && reported.add(vm)) {
        events.failed(
            EventSubject.vm(vm),
            "unfinished",
            why,
            Objects.requireNonNullElse(EngineCall.cure(vm), ""));
      }
    }
  }

  private static boolean dependsOnClock(CatalogTx tx, UUID pool) {
    return !ScheduleRow.ROWS.in(tx, pool).list().isEmpty()
        || !tx.deletedSnapshots(pool).isEmpty()
        || !RemarkRow.ROWS.in(tx, pool).list().isEmpty();
  }

  private boolean lock(PoolDirectory poolDir) throws IOException {
    for (int i = 0; i < LOCK_ATTEMPTS; i++) {
      PoolLocks.Held lock = context.locks().tryJob(poolDir, LOCK);
      if (lock != null) {
        return locks.add(lock);
      }
      Waits.pause(context.config(), LOCK_POLL);
    }
    return false;
  }

  /// A substitute for the time of the last run if none is recorded, so that a wrong clock is also
  /// detected on the first run.
  private static @Nullable Instant lastKnownTime(CatalogTx tx, UUID pool, Instant now) {
    Stream<Instant> seen =
        ScheduleRunRow.ROWS.in(tx, pool).list().stream()
            .map(ScheduleRunRow::time)
            .max(Comparator.naturalOrder())
            .stream();
    Stream<Instant> expiries =
        RemarkRow.ROWS.in(tx, pool).list().stream()
            .map(RemarkRow::expiry)
            .filter(time -> time != null && time.isAfter(Instant.EPOCH))
            .map(time -> time.minusMillis(1));
    return Stream.concat(seen, expiries)
        .filter(now::isAfter)
        .min(Comparator.naturalOrder())
        .orElse(null);
  }

  private List<ScheduleTarget> withOpenPools(List<ScheduleTarget> units) {
    List<ScheduleTarget> open = new ArrayList<>();
    for (ScheduleTarget unit : units) {
      if (unit.disks().stream().allMatch(disk -> clocks.containsKey(disk.poolDir().row().id()))) {
        open.add(unit);
      } else if (unit.isVm()
          && unit.disks().stream()
              .noneMatch(disk -> leftToOthers.contains(disk.poolDir().row().id()))) {
        events.failed(
            unit.subject(), "skipped", "skipped: upkeep did not run in one of its pools", "");
      }
    }
    return open;
  }

  /// Leaves the VMs that this home cannot reach to the home that registered them, as long as that
  /// home takes their snapshots on time. Otherwise this run attempts the snapshot, and reports what
  /// it needs.
  private List<ScheduleTarget> ofThisHome(List<ScheduleTarget> units, ScheduleAssignments all)
      throws IOException {
    Instant now = Instant.ofEpochMilli(context.now());
    List<ScheduleTarget> own = new ArrayList<>();
    for (ScheduleTarget unit : units) {
      VmView vm = unit.vm();
      if (vm == null
          || all.isOnOtherHost(vm)
          || vms.find(vm.name()).isPresent()
          || take.isOverdue(unit, now)) {
        own.add(unit);
      } else if (take.isDue(unit, now)) {
        events.add(
            Kind.NOTE,
            unit.subject(),
            List.of(),
            "left to the home that registered VM '%s'. %s"
                .formatted(vm.name(), VmCatalog.connectHint(vm.name())));
      }
    }
    return own;
  }

  /// The file that `virsh save` wrote names layers that a snapshot would freeze and a merge would
  /// delete. Only libvirt's hook can restore it then.
  private List<ScheduleTarget> withoutSavedVms(List<ScheduleTarget> units) {
    List<ScheduleTarget> others = new ArrayList<>();
    for (ScheduleTarget unit : units) {
      VmView vm = unit.vm();
      events.attempt(
          List.of(unit),
          unit.subject(),
          "skipped",
          () -> {
            if (vm == null
                || vm.status() != VmStatus.OFF
                || !services.nextStart().mayBeSavedToFile(vm.name())
                || !services.nextStart().isSavedToFile(vm.name(), unit.disks())) {
              others.add(unit);
            } else if (take.isDue(unit, Instant.ofEpochMilli(context.now()))) {
              throw NextStartGuard.noSnapshot(vm.name());
            } else {
              events.add(
                  Kind.NOTE,
                  unit.subject(),
                  List.of(),
                  "skipped until VM '%s' runs again: it was stopped by virsh save"
                      .formatted(vm.name()));
            }
          });
    }
    return others;
  }

  private void runIn(
      List<PoolDirectory> poolDirs, List<ScheduleTarget> units, Retention retention) {
    events.enter(FailureCause.Step.RETENTION);
    for (PoolDirectory poolDir : poolDirs) {
      if (clocks.containsKey(poolDir.row().id())) {
        events.attempt(
            poolDir,
            "the states that reverts have kept were not deleted",
            () -> delete.undoSnapshots(poolDir, () -> isShort(poolDir, units), vms));
        events.attempt(poolDir, "deleted VMs were not discarded", () -> discardVms(poolDir, units));
      }
    }
    events.enter(FailureCause.Step.SNAPSHOT);
    takeDue(units, Instant.ofEpochMilli(context.now()));
    events.enter(FailureCause.Step.RETENTION);
    // The snapshots of this run count too.
    Instant after = context.config().clock().instant();
    for (ScheduleTarget unit : units) {
      events.attempt(
          List.of(unit),
          unit.subject(),
          "retention was not applied",
          () -> {
            if (!dryRun) {
              retention.claim(unit);
            }
            // A run for one VM has no pools, and precedes the first transfer of `vm protect`.
            delete.ofSchedule(unit, retention, clocks, after, !poolDirs.isEmpty());
            if (unit.mirrors()) {
              UUID pool = unit.disks().getFirst().poolDir().row().id();
              new FormerMirrors(context, services, events, retention)
                  .expire(unit, Objects.requireNonNull(clocks.get(pool)), after, delete, dryRun);
            }
          });
    }
    for (PoolDirectory poolDir : poolDirs) {
      ClockJumps clock = clocks.get(poolDir.row().id());
      if (clock != null) {
        events.attempt(
            poolDir,
            "expired snapshots were not deleted",
            () -> delete.expired(poolDir, clock, vms));
      }
    }
  }

  /// Ends the default grace period of deleted VMs, oldest first, for as long as space is short.
  private void discardVms(PoolDirectory poolDir, List<ScheduleTarget> units) {
    for (VmTrash.Deleted vm : expendableVms(poolDir)) {
      if (isShort(poolDir, units)) {
        if (!dryRun) {
          services.vmTrash().discard(vm);
        }
        String text = dryRun ? "would discard" : "discarded";
        events.add(
            UpkeepEvent.Kind.NOTE,
            EventSubject.of(poolDir.row().name()),
            List.of(),
            "%s the deleted VM '%s', because space is short".formatted(text, vm.name()));
      }
    }
  }

  private List<VmTrash.Deleted> expendableVms(PoolDirectory poolDir) {
    String prefix = poolDir.row().name() + "/";
    return services.vmTrash().list().stream()
        .filter(VmTrash.Deleted::expendable)
        .filter(vm -> vm.disks().values().stream().anyMatch(disk -> disk.startsWith(prefix)))
        .toList();
  }

  /// True if the pool is nearly full, or if only the states that reverts and deletes of VMs have
  /// kept stop a schedule.
  private boolean isShort(PoolDirectory poolDir, List<ScheduleTarget> units) {
    if (FreeSpaceGuard.in(context, poolDir.root()).isShort()) {
      return true;
    }
    UUID pool = poolDir.row().id();
    long kept =
        context
            .read(tx ->
                RemarkRow.ROWS.in(tx, pool).list().stream()
                    .filter(row -> row.mark().origin() == RemarkRow.Origin.REVERT)
                    .flatMap(row -> tx.snapshot(row.disk(), row.mark().name()).stream())
                    .filter(row -> row.kind() == SnapshotKind.STORAGE)
                    .toList())
            .stream()
            .mapToLong(row -> SnapshotTrash.allocated(poolDir, row.layer()))
            .sum();
    for (VmTrash.Deleted vm : expendableVms(poolDir)) {
      kept +=
          services.disks().deleted(poolDir.row().name()).stream()
              .filter(disk -> vm.disks().containsKey(disk.id()))
              .mapToLong(DeletedDiskView::allocatedBytes)
              .sum();
    }
    int now = FileSystemUsage.percent(poolDir.root());
    int without = FileSystemUsage.percent(poolDir.root(), kept);
    return units.stream()
        .filter(unit -> !unit.schedule().keep().isNone())
        .filter(unit -> unit.disks().stream().anyMatch(disk -> disk.disk().pool().equals(pool)))
        .mapToInt(unit -> unit.schedule().stopAt())
        .anyMatch(limit -> limit < 100 && now >= limit && without < limit);
  }

  private void takeDue(List<ScheduleTarget> all, Instant now) {
    Map<UUID, Integer> used = new HashMap<>();
    List<ScheduleTarget> due = new ArrayList<>();
    for (ScheduleTarget unit : all) {
      events.attempt(
          List.of(unit),
          unit.subject(),
          "no snapshot",
          () -> {
            if (take.isDue(unit, now) && hasSpace(unit, used)) {
              due.add(unit);
            }
          });
    }
    List<ScheduleTarget> peers = new ArrayList<>();
    for (ScheduleTarget unit : peers(all, due)) {
      events.attempt(
          List.of(unit),
          unit.subject(),
          "no snapshot",
          () -> {
            if (!take.isDue(unit, now) && hasSpace(unit, used)) {
              peers.add(unit);
            }
          });
    }
    if (dryRun) {
      Stream.concat(due.stream(), peers.stream())
          .forEach(
              unit -> events.add(Kind.TAKEN, unit.subject(), List.of(), "would take a snapshot"));
    } else {
      take.run(due.stream().filter(unit -> !unit.mirrors()).toList(), peers, now);
      all.stream()
          .filter(ScheduleTarget::mirrors)
          .forEach(unit -> prepare(unit, due.contains(unit)));
    }
  }

  /// A pull tidies up by itself, and the checks report a VM that is unreachable.
  private void prepare(ScheduleTarget unit, boolean due) {
    VmView vm = Objects.requireNonNull(unit.vm());
    ResolvedDisk first = unit.disks().getFirst();
    boolean direct = isDirect(unit);
    if (due) {
      pulls.put(
          vm.name(),
          new VmSchedules.Pull(
              vm.name(),
              first.poolDir().row().name(),
              ScheduleTarget.disksOf(vm),
              context.read(tx ->
                  unit.disks().stream()
                      .anyMatch(disk ->
                          direct
                              ? ScheduleRunRow.last(tx, disk.disk()).isEmpty()
                              : tx.snapshots(disk.disk().id()).isEmpty())),
              direct));
    } else if (vm.status() != VmStatus.UNREACHABLE) {
      events.attempt(
          List.of(unit),
          unit.subject(),
          "its last read was not cleaned up",
          () -> services.mirrors().tidy(vm.name()));
    }
  }

  private boolean isDirect(ScheduleTarget unit) {
    VmView vm = unit.vm();
    return unit.mirrors()
        && vm != null
        && Problems.guard(() -> vms.placement(vm.name())) == DiskPlacement.DIRECT;
  }

  /// Reports a pool that is too full. A direct backup stores nothing there.
  private boolean hasSpace(ScheduleTarget unit, Map<UUID, Integer> used) {
    for (ResolvedDisk disk : isDirect(unit) ? List.<ResolvedDisk>of() : unit.disks()) {
      PoolDirectory poolDir = disk.poolDir();
      int percent =
          used.computeIfAbsent(poolDir.row().id(), _ -> FileSystemUsage.percent(poolDir.root()));
      if (unit.schedule().stopAt() < 100 && percent >= unit.schedule().stopAt()) {
        events.full(
            unit.subject(),
            "no snapshot: pool %s is %d%% full, and its schedule stops at %d%%"
                .formatted(poolDir.row().name(), percent, unit.schedule().stopAt()),
            "Free some space ('varve snapshot find --by space' lists the largest snapshots), or"
                + " raise the limit: varve schedule set %s --stop-at 100%%"
                    .formatted(unit.schedule().subject().argument()));
        return false;
      }
    }
    return true;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.internal.access.machine.OptionalFreeze;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.VmGroups;
import io.varve.engine.view.VmSchedules;
import io.varve.image.words.ShellWord;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Takes the snapshots that are due. Each commits with its mark and with the time of its run, so a
/// crash leaves no snapshot without an owner, and no other run takes it again.
final class ScheduledSnapshots {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'auto-'yyyy-MM-dd-HHmm");

  private final Context context;
  private final EngineServices services;

  private final UpkeepReporter events;

  ScheduledSnapshots(Context context, EngineServices services, UpkeepReporter events) {
    this.context = context;
    this.services = services;

    this.events = events;
  }

  /// When a disk's next snapshot is due. Null means now: none was taken yet, or the last one has a
  /// time in the future.
  static @Nullable Instant next(
      ScheduleTarget unit, @Nullable Instant last, Instant now, ZoneId zone) {
    if (last == null) {
      return null;
    }
    Instant next = unit.schedule().next(last, zone);
    Instant after = unit.schedule().next(now, zone);
    return last.isAfter(after) ? null : next;
  }

  boolean isDue(ScheduleTarget unit, Instant now) {
    Instant since = dueSince(unit, now);
    return !unit.schedule().keep().isNone() && (since == null || !since.isAfter(now));
  }

  /// True if a whole period has passed without the snapshot, or if there never was one.
  boolean isOverdue(ScheduleTarget unit, Instant now) {
    Instant since = dueSince(unit, now);
    return since == null || !unit.schedule().next(since, context.config().zone()).isAfter(now);
  }

  /// The earliest [#next] of the unit's disks.
  private @Nullable Instant dueSince(ScheduleTarget unit, Instant now) {
    Instant earliest = Instant.MAX;
    for (ResolvedDisk disk : unit.disks()) {
      Instant last = context.read(tx -> ScheduleRunRow.last(tx, disk.disk())).orElse(null);
      Instant next = next(unit, last, now, context.config().zone());
      if (next == null) {
        return null;
      }
      earliest = next.isBefore(earliest) ? next : earliest;
    }
    return earliest;
  }

  /// Units that get one snapshot together.
  private record Batch(List<ScheduleTarget> units, List<ResolvedDisk> disks, String name) {
    @Nullable VmView vm() {
      return units.size() > 1 || units.getFirst().isVm() ? units.getFirst().vm() : null;
    }

    Schedules.Target target() {
      VmView vm = units.getFirst().vm();
      return new Schedules.Target(
          vm == null ? null : vm.name(), disks.stream().map(ResolvedDisk::address).toList(), name);
    }

    EventSubject subject() {
      VmView vm = vm();
      return vm == null ? EventSubject.of(disks.getFirst().address()) : EventSubject.vm(vm.name());
    }
  }

  /// @param peers are not due, and get a snapshot only together with their group
  void run(List<ScheduleTarget> units, List<ScheduleTarget> peers, Instant now) {
    List<ResolvedDisk> unchanged = new ArrayList<>();
    List<Batch> batches = batches(units, now);
    for (List<Batch> group :
        groups(batches(Stream.concat(units.stream(), peers.stream()).toList(), now))) {
      if (takeGroup(group, now)) {
        batches.removeIf(
            batch -> group.stream().anyMatch(each -> each.units.containsAll(batch.units)));
      }
    }
    for (Batch batch : batches) {
      events.attempt(
          batch.units,
          batch.subject(),
          "no snapshot",
          () -> {
            if (isUnchanged(batch)) {
              events.add(
                  Kind.UNCHANGED, batch.subject(), List.of(), "unchanged since its last snapshot");
              unchanged.addAll(batch.disks);
            } else {
              events.withHooks(
                  batch.subject(), batch.target(), () -> take(batch, remark(batch, now)));
            }
            reportIncomplete(batch);
          });
    }

    unchanged.stream()
        .collect(Collectors.groupingBy(ResolvedDisk::poolDir))
        .forEach((poolDir, disks) ->
            events.attempt(
                poolDir, "the run of its schedules was not recorded", () -> recordRun(disks, now)));
  }

  /// Runs the direct backup of one VM. The run is recorded afterwards, so a kill between the two
  /// repeats the backup.
  void backUp(List<ScheduleTarget> units, VmSchedules.DirectBackups backups, Instant now) {
    String vm = Objects.requireNonNull(units.getFirst().vm()).name();
    List<ResolvedDisk> before = units.stream().flatMap(unit -> unit.disks().stream()).toList();
    Batch batch = new Batch(units, before, freeName(before, now));
    events.attempt(
        units,
        batch.subject(),
        "no backup",
        () ->
            events.withHooks(
                batch.subject(),
                batch.target(),
                () -> {
                  String name = backups.take(vm, batch.name);
                  // The VM may have other disks now.
                  recordRun(
                      List.copyOf(
                          new VmMembership(context)
                              .mirrors(Problems.guard(() -> new VmCatalog(context).require(vm)))
                              .values()),
                      now);
                  events.add(Kind.TAKEN, batch.subject(), List.of(name), "backed up @" + name);
                }));
  }

  private boolean isUnchanged(Batch batch) {
    return batch.disks.stream()
            .allMatch(disk -> services.disks().isUnchanged(ScheduleTarget.address(disk)))
        && !isEdited(batch);
  }

  /// The VMs whose schedules have the same group.
  private static List<List<Batch>> groups(List<Batch> batches) {
    Map<String, List<Batch>> groups = new LinkedHashMap<>();
    for (Batch batch : batches) {
      String label = batch.units.getFirst().schedule().group();
      if (label != null && batch.vm() != null) {
        groups.computeIfAbsent(label, _ -> new ArrayList<>()).add(batch);
      }
    }
    return groups.values().stream().filter(group -> group.size() > 1).toList();
  }

  /// False if each VM must be handled separately: none has changed, or the group snapshot failed.
  private boolean takeGroup(List<Batch> due, Instant now) {
    String name = freeName(due.stream().flatMap(batch -> batch.disks.stream()).toList(), now);
    Map<String, Batch> members = new LinkedHashMap<>();
    for (Batch batch : due) {
      members.put(
          Objects.requireNonNull(batch.vm()).name(), new Batch(batch.units, batch.disks, name));
    }
    AtomicBoolean taken = new AtomicBoolean();
    Runnable snapshot =
        () -> {
          takeGroup(members, name, now);
          taken.set(true);
        };
    for (Batch batch : members.values()) {
      Runnable inner = snapshot;
      snapshot = () -> events.withHooks(batch.subject(), batch.target(), inner);
    }
    Runnable withHooks = snapshot;
    events.attempt(
        due.stream().flatMap(batch -> batch.units.stream()).toList(),
        due.getFirst().subject(),
        "no snapshot at one instant of " + String.join(", ", members.keySet()),
        () -> {
          if (!due.stream().allMatch(this::isUnchanged)) {
            withHooks.run();
          }
        });
    return taken.get();
  }

  private void takeGroup(Map<String, Batch> members, String name, Instant now) {
    members.forEach((vm, batch) -> {
      if (batch.disks.size() < ScheduleTarget.disksOf(Objects.requireNonNull(batch.vm())).size()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the schedule of VM '%s' does not cover all its disks".formatted(vm),
            "Give all its disks the same schedule: varve schedule list");
      }
    });
    Function<VmSnapshotSpec, VmGroups.Outcome> take =
        spec ->
            services
                .groups()
                .take(
                    List.copyOf(members.keySet()),
                    name,
                    spec,
                    vm -> remark(Objects.requireNonNull(members.get(vm)), now));
    Batch all =
        new Batch(
            members.values().stream().flatMap(batch -> batch.units.stream()).toList(),
            List.of(),
            name);
    boolean quiesce =
        wantsQuiesce(all)
            && members.values().stream()
                .anyMatch(batch -> Objects.requireNonNull(batch.vm()).status() == VmStatus.RUNNING);
    OptionalFreeze.Result<VmGroups.Outcome> result =
        OptionalFreeze.attempt(new VmSnapshotSpec(quiesce, false, freezeTimeout(all)), take);
    for (VmSnapshotOutcome member : result.taken().members()) {
      Batch batch = Objects.requireNonNull(members.get(member.vm()));
      if (quiesce && member.reached() == Consistency.CRASH) {
        events.failed(
            batch.subject(),
            "not-quiesced",
            "@%s is only crash-consistent: %s".formatted(name, result.reason()),
            "Check the guest agents of " + String.join(", ", members.keySet()));
      }
      reportNotes(batch, member);
      events.add(Kind.TAKEN, batch.subject(), List.of(name), "took @" + name);
      reportIncomplete(batch);
    }
  }

  /// The disks in pools are snapshotted even if the VM has others, or if its firmware state cannot
  /// be saved. A refusal would end their protection too.
  private void reportIncomplete(Batch batch) {
    VmView vm = batch.vm();
    if (vm != null) {
      services
          .edits()
          .incomplete(vm.name(), batch.disks.getFirst())
          .ifPresent(
              why -> events.failed(batch.subject(), "incomplete-state", why.reason(), why.cure()));
      if (batch.units.stream()
          .anyMatch(unit -> unit.is(ScheduleSubject.Kind.VM) && !unit.mirrors())) {
        vm.excluded().stream()
            .filter(ExcludedDisk::isUncovered)
            .forEach(disk -> reportUncovered(batch, vm, disk));
      }
    }
  }

  private void reportUncovered(Batch batch, VmView vm, ExcludedDisk disk) {
    events.failed(
        batch.subject(),
        FailureCause.of(FailureCause.Step.UNCOVERED_DISK).at(disk.device()),
        "its snapshots lack the disk %s, which is in no pool".formatted(disk.device()),
        "Add it to the pool: varve vm protect %s --pool %s. Or leave it out: varve vm protect %1$s --exclude %s"
            .formatted(
                vm.name(),
                batch.disks.getFirst().poolDir().row().name(),
                ShellWord.of(disk.device())));
  }

  private boolean isEdited(Batch batch) {
    VmView vm = batch.vm();
    return vm != null && services.edits().isEdited(vm.name(), batch.disks.getFirst());
  }

  private void recordRun(List<ResolvedDisk> disks, Instant now) {
    context.write(tx -> {
      for (ResolvedDisk disk : disks) {
        ScheduleRunRow.ROWS
            .in(tx, disk.disk().pool())
            .put(new ScheduleRunRow(disk.disk().id(), now));
      }
    });
  }

  /// A batch has at most one unit with the schedule of its VM.
  private static PendingRemark remark(Batch batch, Instant now) {
    return batch.units.stream()
        .filter(unit -> unit.is(ScheduleSubject.Kind.VM))
        .findFirst()
        .map(unit ->
            PendingRemark.scheduled(
                now,
                unit.schedule().subject().name(),
                unit.disks().stream().map(disk -> disk.disk().id()).toList()))
        .orElseGet(() -> PendingRemark.scheduled(now, "", List.of()));
  }

  /// The disks of a VM that are due get one atomic snapshot, whichever schedules they have.
  private List<Batch> batches(List<ScheduleTarget> units, Instant now) {
    Map<Object, List<ScheduleTarget>> groups = new LinkedHashMap<>();
    for (ScheduleTarget unit : units) {
      VmView vm = unit.vm();
      boolean joins = vm != null && vm.status() != VmStatus.UNREACHABLE && unit.isVirtual();
      groups
          .computeIfAbsent(vm != null && joins ? vm.name() : unit, _ -> new ArrayList<>())
          .add(unit);
    }
    List<Batch> batches = new ArrayList<>();
    for (List<ScheduleTarget> group : groups.values()) {
      List<ResolvedDisk> disks = group.stream().flatMap(unit -> unit.disks().stream()).toList();
      batches.add(new Batch(group, disks, freeName(disks, now)));
    }
    return batches;
  }

  private String freeName(List<ResolvedDisk> disks, Instant now) {
    return AutomaticNames.free(
        NAME.format(now.atZone(context.config().zone())),
        name ->
            context.read(tx ->
                disks.stream().anyMatch(disk -> tx.snapshot(disk.disk().id(), name).isPresent())));
  }

  private void take(Batch batch, PendingRemark remark) {
    VmView vm = batch.vm();
    Set<DiskAddress> excluded = new HashSet<>();
    if (vm != null) {
      ScheduleTarget.disksOf(vm).forEach(disk -> excluded.add(DiskAddress.parse(disk)));
      batch.disks.forEach(disk -> excluded.remove(ScheduleTarget.address(disk)));
    }
    if (vm != null && (excluded.isEmpty() || batch.units.getFirst().isVirtual())) {
      takeVm(batch, vm, excluded, remark);
    } else {
      for (ResolvedDisk disk : batch.disks) {
        services
            .diskSnapshotter()
            .take(ScheduleTarget.address(disk), batch.name, SnapshotKindChoice.AUTO, remark);
      }
      if (vm != null
          && vm.status() == VmStatus.RUNNING
          && (batch.disks.size() > 1 || wantsQuiesce(batch))) {
        events.failed(
            batch.subject(),
            "not-atomic",
            "@%s is neither atomic nor quiesced: on external storage that needs all disks of the VM"
                .formatted(batch.name),
            "Give all its disks the same schedule: varve schedule list");
      }
    }
    events.add(Kind.TAKEN, batch.subject(), List.of(batch.name), "took @" + batch.name);
  }

  private static boolean wantsQuiesce(Batch batch) {
    return batch.units.stream().anyMatch(unit -> unit.schedule().quiesce());
  }

  /// The longest that one of the schedules sets.
  private static @Nullable Duration freezeTimeout(Batch batch) {
    return batch.units.stream()
        .map(unit -> unit.schedule().freezeTimeout())
        .filter(Objects::nonNull)
        .max(Duration::compareTo)
        .orElse(null);
  }

  private void takeVm(Batch batch, VmView vm, Set<DiskAddress> excluded, PendingRemark remark) {
    boolean quiesce = wantsQuiesce(batch) && vm.status() == VmStatus.RUNNING;
    OptionalFreeze.Result<VmSnapshotOutcome> result =
        OptionalFreeze.attempt(
            new VmSnapshotSpec(quiesce, false, freezeTimeout(batch)),
            spec -> services.vmSnapshotter().take(vm.name(), batch.name, spec, excluded, remark));
    VarveException failure = result.failure();
    if (quiesce && (failure != null || result.taken().reached() == Consistency.CRASH)) {
      events.failed(
          batch.subject(),
          "not-quiesced",
          failure != null
              ? OptionalFreeze.notQuiesced("@" + batch.name, failure.reason())
              : "@%s is only crash-consistent, the guest's file systems were not frozen when it was taken"
                  .formatted(batch.name),
          failure != null
              ? failure.cure()
              : ("Windows ends a freeze after ten seconds. Check the guest agent, and retry when"
                      + " the host is less busy: varve vm snapshot %s@%s-quiesced --quiesce")
                  .formatted(vm.name(), batch.name));
    }
    reportNotes(batch, result.taken());
  }

  private void reportNotes(Batch batch, VmSnapshotOutcome outcome) {
    if (!outcome.left().isEmpty()) {
      events.add(
          Kind.NOTE,
          batch.subject(),
          List.of(batch.name),
          "not in a pool and not included: " + String.join(", ", outcome.left()));
    }
    outcome
        .troubles()
        .forEach(trouble -> events.add(Kind.NOTE, batch.subject(), List.of(batch.name), trouble));
  }

  /// Recovers interrupted snapshots that carry a remark, because they decide what is due.
  void recover(PoolDirectory poolDir) {
    for (IntentRow intent : context.read(tx -> tx.intents(poolDir.row().id()))) {
      Args args = Args.decode(intent.args());
      UUID id = args.textOrNull(PendingRemark.FIELD) == null ? null : args.idOrNull("disk");
      DiskRow disk = id == null ? null : context.read(tx -> tx.disk(id)).orElse(null);
      if (disk != null) {
        DiskAddress address = ScheduleTarget.address(new ResolvedDisk(poolDir, disk));
        events.attempt(
            EventSubject.of(address.toString()),
            "an interrupted snapshot was not recovered",
            () -> services.disks().finish(address));
      }
    }
  }
}

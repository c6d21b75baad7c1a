// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication.source;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.OptionalFreeze;
import io.varve.engine.internal.disk.integrity.AcceptedChange;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.protection.schedule.HookRunner;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.lifecycle.TransferPin;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.ManualBackups;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Selects or takes the snapshot that a [SourceGroup] is replicated from, and deletes snapshots
/// that were taken for replication once no replica needs them.
public final class SourceSnapshots {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'copy-'yyyy-MM-dd-HHmmss");

  /// A daily schedule that has not run for longer is failing or paused.
  private static final Duration RECENT = Duration.ofHours(25);

  /// The most snapshots of today's manual transfers that a VM keeps. Each is a layer of its chain.
  private static final int MAX_MANUAL = 5;

  /// By the id of a group's first disk. A cleanup must not see a new snapshot before it is pinned.
  private static final Map<UUID, Object> MONITORS = new ConcurrentHashMap<>();

  private final Context context;
  private final EngineServices services;
  private final ReplicationState replication;
  private final SourceGroup group;
  private final boolean manual;
  private final List<Schedule> schedules;

  /// @param snapshots by the address of their disk; a disk without snapshots is missing
  /// @param upToDate they have the content that the disks had when they were selected
  /// @param failure why no snapshot could be taken; `snapshots` are the existing ones then
  public record Selection(
      Map<String, SnapshotView> snapshots,
      boolean upToDate,
      List<String> warnings,
      @Nullable VarveException failure) {}

  /// @param manual a command asked for the transfer, and not upkeep
  /// @param stored the schedules of the host
  public SourceSnapshots(
      Context context,
      EngineServices services,
      SourceGroup group,
      boolean manual,
      List<Schedule> stored) {
    this.manual = manual;
    this.schedules = group.schedules(stored);
    this.context = context;
    this.services = services;
    this.replication = new ReplicationState(context);
    this.group = group;
  }

  private static DiskAddress address(ResolvedDisk disk) {
    return DiskAddress.parseDisk(disk.address());
  }

  private Object monitor() {
    return MONITORS.computeIfAbsent(group.all().getFirst().disk().id(), _ -> new Object());
  }

  /// Obtains a selection, and pins the snapshots that a destination lacks. The transfers of one
  /// group do that one at a time.
  public Selection pin(TransferPin pin, String to, Problems.Body<Selection> selector)
      throws IOException {
    synchronized (monitor()) {
      Selection selection = selector.run();
      Set<UUID> unsent = new HashSet<>();
      for (ResolvedDisk disk : group.disks()) {
        SourceHistory history = SourceHistory.of(services, address(disk));
        history.all().forEach(view -> unsent.add(view.id()));
        unsent.removeAll(replication.everSent(disk, to, history));
      }
      pin.set(unsent);
      return selection;
    }
  }

  /// False if a snapshot of an earlier selection has been deleted since, or if another command has
  /// sent a later one to this destination.
  public boolean isUsable(Selection selection, String to) {
    for (ResolvedDisk disk : group.disks()) {
      SnapshotView view = selection.snapshots().get(disk.address());
      if (view != null) {
        SourceHistory history = SourceHistory.of(services, address(disk));
        SnapshotView selected = history.find(view.id());
        SnapshotView base = history.find(replication.base(disk, to));
        List<SnapshotView> branch = history.currentBranch();
        if (selected == null || (base != null && branch.indexOf(base) > branch.indexOf(selected))) {
          return false;
        }
      }
    }
    return true;
  }

  public Selection select(Copies.Snapshotting policy, HookRunner hooks) throws IOException {
    group.disks().forEach(disk -> RestoreRow.requireComplete(context, disk.disk()));
    for (ResolvedDisk disk : group.disks()) {
      // A commit empties the active layer, so that the disk looks unchanged.
      new OutsideChanges(context, disk.poolDir()).requireNone(disk.disk().activeLayer());
    }
    List<String> warnings = new ArrayList<>();
    Map<String, SnapshotView> existing = EngineCall.withCachedRows(() -> existing(warnings));
    boolean complete = warnings.isEmpty();
    try {
      if (hasAcceptedChange(existing)) {
        if (policy != Copies.Snapshotting.NEVER) {
          return take(hooks);
        }
        warnings.add("a change that was accepted may arrive only with the next snapshot");
        complete = false;
      }
      boolean upToDate = complete && isUnchanged() && !isEdited();
      if (policy == Copies.Snapshotting.NEVER) {
        return new Selection(existing, upToDate, warnings, null);
      }
      if (policy == Copies.Snapshotting.UNLESS_SCHEDULED) {
        Map<String, SnapshotView> standing = EngineCall.withCachedRows(this::untilNextScheduled);
        if (!standing.isEmpty()) {
          return new Selection(
              standing, upToDate && standing.equals(existing), lacksOf(standing), null);
        }
      }
      if (upToDate && hasVmState(existing) && !(manual && isShortLived(existing))) {
        return new Selection(existing, upToDate, warnings, null);
      }
      return take(hooks);
    } catch (VarveException e) {
      return new Selection(existing, false, warnings, e);
    }
  }

  /// True if upkeep took these snapshots, and its next ones may displace them on the same day.
  private boolean isShortLived(Map<String, SnapshotView> snapshots) {
    boolean frequent = schedules.stream().anyMatch(each -> each.every().unit().isTimeBased());
    return group.disks().stream()
        .flatMap(disk ->
            Stream.ofNullable(snapshots.get(disk.address()))
                .filter(view -> replication.isAutomatic(disk, view)))
        .map(SnapshotView::name)
        .anyMatch(name ->
            ManualBackups.isFromUpkeep(name) || (frequent && Schedule.isSnapshotName(name)));
  }

  /// True if the destination may have other content under the id of one of these snapshots.
  private boolean hasAcceptedChange(Map<String, SnapshotView> snapshots) {
    for (ResolvedDisk disk : group.disks()) {
      SnapshotView view = snapshots.get(disk.address());
      if (view != null && AcceptedChange.of(context, disk.poolDir(), view.id()).isPresent()) {
        return true;
      }
    }
    return false;
  }

  /// False if a VM's only disk was snapshotted by itself, without the definition and firmware.
  private boolean hasVmState(Map<String, SnapshotView> snapshots) throws IOException {
    if (group.atomicVm() == null || snapshots.size() != 1) {
      return true;
    }
    UUID id = snapshots.values().iterator().next().id();
    return new VmStates(context).of(id).filter(SavedVmState::isOfWholeVm).isPresent();
  }

  /// Why the selected snapshot lacks UEFI variables or TPM state of the VM, if it does. Its disks
  /// are replicated nevertheless. A schedule reports that itself, and replaces the snapshot.
  public Optional<RefusedException> incomplete(Selection selection, Copies.Snapshotting policy) {
    String vm = group.atomicVm();
    return vm == null || (policy == Copies.Snapshotting.UNLESS_SCHEDULED && !selection.upToDate())
        ? Optional.empty()
        : services
            .edits()
            .incomplete(vm, selection.snapshots().get(group.disks().getFirst().address()));
  }

  private boolean isEdited() {
    String vm = group.atomicVm();
    return vm != null && services.edits().isEdited(vm, group.disks().getFirst());
  }

  private boolean isUnchanged() {
    return group.disks().stream().allMatch(disk -> services.disks().isUnchanged(address(disk)));
  }

  /// The snapshots to send while the schedule's next one is awaited: the newest of the whole group,
  /// whoever took them. Empty if the schedule does not run, or has provided none.
  private Map<String, SnapshotView> untilNextScheduled() throws IOException {
    Map<String, List<SnapshotView>> branches = branches();
    Map<String, SnapshotView> newest =
        branches.size() == 1 ? newestOfOnlyDisk(branches) : newestAtomic(branches);
    Instant overdue = Instant.ofEpochMilli(context.now()).minus(RECENT);
    for (ResolvedDisk disk : group.disks()) {
      Instant run = context.read(tx -> ScheduleRunRow.last(tx, disk.disk())).orElse(Instant.MIN);
      SnapshotView selected = newest.get(disk.address());
      if (selected == null || run.isBefore(overdue)) {
        return Map.of();
      }
      // The schedule has taken a snapshot of this disk alone, or has found it unchanged since one.
      if (Objects.requireNonNull(branches.get(disk.address())).reversed().stream()
          .takeWhile(view -> !view.equals(selected))
          .anyMatch(view -> replication.isScheduled(disk, view) || view.created().isBefore(run))) {
        return Map.of();
      }
    }
    return newest;
  }

  private Map<String, SnapshotView> newestOfOnlyDisk(Map<String, List<SnapshotView>> branches)
      throws IOException {
    ResolvedDisk disk = group.disks().getFirst();
    for (SnapshotView view : branches.values().iterator().next().reversed()) {
      Map<String, SnapshotView> candidate = Map.of(disk.address(), view);
      if (replication.isScheduled(disk, view) || hasVmState(candidate)) {
        return candidate;
      }
    }
    return Map.of();
  }

  private List<String> lacksOf(Map<String, SnapshotView> scheduled) throws IOException {
    return hasVmState(scheduled)
        ? List.of()
        : List.of(
            ("the schedule takes snapshots of the disk only, so the copy lacks the current"
                    + " definition of VM '%s'; schedule the VM instead")
                .formatted(group.atomicVm()));
  }

  /// The scheduled snapshots between a followed destination's last backup and the selected one,
  /// oldest first. Their own backups have failed.
  ///
  /// @param backfill also those from before its first backup
  public List<Selection> missed(Selection selection, String to, boolean backfill) {
    ResolvedDisk first = group.disks().getFirst();
    SourceHistory history = SourceHistory.of(services, address(first));
    SnapshotView selected = selection.snapshots().get(first.address());
    if (!replication.isFollowed(first, to)
        || (!backfill && history.find(replication.base(first, to)) == null)) {
      return List.of();
    }
    Set<UUID> sent = replication.everSent(first, to, history);
    Map<String, List<SnapshotView>> branches = branches();
    return history.upTo(selected).stream()
        .filter(view -> !view.equals(selected))
        .filter(view ->
            backfill ? replication.isUndelivered(first, to, view) : !sent.contains(view.id()))
        .filter(view -> replication.isScheduled(first, view))
        .map(view -> new Selection(named(branches, view.name()), false, List.of(), null))
        .toList();
  }

  /// The current branch of each disk, oldest first, by the disk's address.
  private Map<String, List<SnapshotView>> branches() {
    Map<String, List<SnapshotView>> branches = new LinkedHashMap<>();
    for (ResolvedDisk disk : group.disks()) {
      branches.put(disk.address(), SourceHistory.of(services, address(disk)).currentBranch());
    }
    return branches;
  }

  /// The newest existing snapshot of the group. Warns unless that is every disk's current one.
  private Map<String, SnapshotView> existing(List<String> warnings) {
    Map<String, List<SnapshotView>> branches = branches();
    Map<String, SnapshotView> current = new LinkedHashMap<>();
    branches.forEach((disk, branch) -> {
      if (branch.isEmpty()) {
        warnings.add(disk + " has no snapshot and is not sent");
      } else {
        current.put(disk, branch.getLast());
      }
    });
    String vm = group.atomicVm();
    if (vm == null || branches.size() == 1) {
      return current;
    }
    Map<String, SnapshotView> atomic = newestAtomic(branches);
    if (atomic.isEmpty()) {
      warnings.add(
          "the disks of VM '%s' have no common snapshot, so their copies are from different times"
              .formatted(vm));
      return current;
    }
    if (!atomic.equals(current)) {
      warnings.add(
          "snapshots of single disks after %s@%s are not sent"
              .formatted(vm, atomic.values().iterator().next().name()));
    }
    return atomic;
  }

  /// The newest snapshot of the VM that is on all of these branches; empty if there is none.
  private Map<String, SnapshotView> newestAtomic(Map<String, List<SnapshotView>> branches) {
    Set<String> atomic =
        services.listedVm().apply(Objects.requireNonNull(group.atomicVm())).snapshots().stream()
            .filter(view -> view.asked() != null && view.problem() == null)
            .filter(view -> view.excluded().stream().noneMatch(branches::containsKey))
            .map(VmSnapshotView::name)
            .collect(Collectors.toSet());
    for (SnapshotView candidate : branches.values().iterator().next().reversed()) {
      Map<String, SnapshotView> named = named(branches, candidate.name());
      if (atomic.contains(candidate.name()) && named.size() == branches.size()) {
        return named;
      }
    }
    return Map.of();
  }

  private static Map<String, SnapshotView> named(
      Map<String, List<SnapshotView>> branches, String name) {
    Map<String, SnapshotView> named = new LinkedHashMap<>();
    branches.forEach((disk, branch) ->
        branch.stream()
            .filter(view -> view.name().equals(name))
            .forEach(view -> named.put(disk, view)));
    return named;
  }

  private Selection take(HookRunner hooks) {
    Set<String> names = new HashSet<>();
    for (ResolvedDisk disk : group.all()) {
      services.snapshots().list(address(disk)).forEach(view -> names.add(view.name()));
    }
    Instant now = Instant.ofEpochMilli(context.now());
    String stem = NAME.format(now.atZone(context.config().zone()));
    String name =
        AutomaticNames.free(manual ? stem : stem + ManualBackups.UPKEEP_SUFFIX, names::contains);
    VmView vm = group.vm();
    List<String> disks = group.all().stream().map(ResolvedDisk::address).toList();
    return hooks.around(
        new Schedules.Target(vm == null ? null : vm.name(), disks, name),
        () -> Problems.guard(() -> take(name)));
  }

  private Selection take(String name) throws IOException {
    Map<String, SnapshotView> taken = new LinkedHashMap<>();
    List<String> warnings = new ArrayList<>();
    PendingRemark remark = PendingRemark.takenBy(RemarkRow.Origin.REPLICATION);
    VarveException vmFailure = null;
    String vm = group.atomicVm();
    if (vm != null) {
      try {
        VmSnapshotOutcome outcome = takeVm(vm, name, remark, warnings);
        outcome.disks().forEach(view -> taken.put(view.disk(), view));
        warnings.addAll(outcome.troubles());
      } catch (VarveException e) {
        if (MirrorRow.of(context, group.disks().getFirst().disk()).isPresent()) {
          throw e;
        }
        // Disks that nothing writes to are consistent without the VM's help.
        if (group.disks().size() == 1) {
          warnings.add("the disk was snapshotted without the VM's definition: " + e.reason());
        } else if (isAtRest()) {
          vmFailure = e;
          warnings.add("the disks were snapshotted at rest, without the VM: " + e.reason());
        } else {
          throw e;
        }
      }
    }
    if (vm == null && wantsQuiesce()) {
      warnings.add(notQuiesced(name, "that needs all disks of the VM"));
    }
    for (ResolvedDisk disk : group.disks()) {
      // Also a disk that the VM only reads, which its snapshot leaves out.
      taken.computeIfAbsent(
          disk.address(),
          _ ->
              services
                  .diskSnapshotter()
                  .take(address(disk), name, SnapshotKindChoice.AUTO, remark));
    }
    if (vmFailure != null && !isUnchanged()) {
      throw vmFailure;
    }
    return new Selection(taken, true, warnings, null);
  }

  private boolean wantsQuiesce() {
    VmView vm = group.vm();
    return manual
        && vm != null
        && vm.status() == VmStatus.RUNNING
        && schedules.stream().anyMatch(Schedule::quiesce);
  }

  /// Like a scheduled snapshot, it is crash-consistent if the guest cannot be quiesced.
  private VmSnapshotOutcome takeVm(
      String vm, String name, PendingRemark remark, List<String> warnings) {
    Function<VmSnapshotSpec, VmSnapshotOutcome> take =
        spec -> services.vmSnapshotter().take(vm, name, spec, Set.of(), remark);
    if (!wantsQuiesce()) {
      return take.apply(VmSnapshotSpec.PLAIN);
    }
    Duration timeout =
        schedules.stream()
            .map(Schedule::freezeTimeout)
            .filter(Objects::nonNull)
            .max(Duration::compareTo)
            .orElse(null);
    OptionalFreeze.Result<VmSnapshotOutcome> result =
        OptionalFreeze.attempt(new VmSnapshotSpec(true, false, timeout), take);
    if (result.taken().reached() == Consistency.CRASH) {
      warnings.add(notQuiesced(name, result.reason()));
    }
    return result.taken();
  }

  private static String notQuiesced(String name, String why) {
    return OptionalFreeze.notQuiesced("@" + name, why);
  }

  private boolean isAtRest() throws IOException {
    for (ResolvedDisk disk : group.disks()) {
      if (ImageUse.of(services.disks().path(address(disk))).written()) {
        return false;
      }
    }
    return true;
  }

  /// Deletes the group's temporary snapshots that are no replica's base. A snapshot of a VM stays
  /// on all of its disks while any of them needs it.
  ///
  /// @param keepOldest another host has continued from that one, and a failback starts there
  /// @return the merge jobs
  public List<UUID> deleteUnneeded(boolean keepOldest) {
    synchronized (monitor()) {
      return deleteUnneeded(keepOldest, TransferPin.all());
    }
  }

  /// The names of today's newest manual snapshots, if the disk keeps a history. It must have a
  /// followed destination, whose transfers delete them on a later day.
  ///
  /// @param temporary oldest first
  private List<String> retainedManual(ResolvedDisk disk, List<SnapshotView> temporary) {
    if (schedules.stream().allMatch(each -> each.keep().isNone())
        || replication.all(disk.poolDir()).stream()
            .noneMatch(row -> row.followed() && row.disk().equals(disk.disk().id()))) {
      return List.of();
    }
    ZoneId zone = context.config().zone();
    LocalDate today = LocalDate.ofInstant(context.config().clock().instant(), zone);
    boolean offloads = schedules.stream().anyMatch(each -> each.history().offload());
    return temporary.reversed().stream()
        .filter(view -> LocalDate.ofInstant(view.created(), zone).equals(today))
        .map(SnapshotView::name)
        .filter(ManualBackups::isManual)
        .limit(offloads ? HistoryPolicy.SPARE_LAYERS - HistoryPolicy.MIN_SPARE_LAYERS : MAX_MANUAL)
        .toList();
  }

  private List<UUID> deleteUnneeded(boolean keepOldest, Set<UUID> pinned) {
    Map<ResolvedDisk, List<SnapshotView>> temporary = new LinkedHashMap<>();
    Set<String> needed = new HashSet<>();
    for (ResolvedDisk disk : group.all()) {
      List<SnapshotView> views =
          replication.temporary(disk, services.snapshots().list(address(disk)));
      if (views.isEmpty()) {
        continue;
      }
      Set<UUID> bases =
          replication.all(disk.poolDir()).stream()
              .map(ReplicationRow::base)
              .filter(Objects::nonNull)
              .collect(Collectors.toSet());
      for (SnapshotView view : views) {
        if (bases.contains(view.id())
            || pinned.contains(view.id())
            || (keepOldest && view.equals(views.getFirst()))
            || !view.clones().isEmpty()
            || context.read(tx -> tx.hold(view.id())).isPresent()) {
          needed.add(view.name());
        }
      }
      needed.addAll(retainedManual(disk, views));
      temporary.put(disk, views);
    }
    List<UUID> jobs = new ArrayList<>();
    for (List<SnapshotView> views : temporary.values()) {
      List<DiskAddress> unneeded =
          views.stream()
              .filter(view -> !needed.contains(view.name()))
              .map(SourceHistory::address)
              .toList();
      if (!unneeded.isEmpty()) {
        jobs.addAll(services.snapshots().delete(unneeded).jobs());
      }
    }
    return jobs;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.VarveException;
import io.varve.engine.Vms;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.CreatorRights;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRule;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleSubject.Kind;
import io.varve.engine.model.VmView;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.view.VmSchedules;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Assigns each disk its schedule: its own, else its VM's, else its pool's. A schedule that cannot
/// be read is a problem, and its disks do not fall to the next one.
///
/// It always covers all pools, because the disks of a VM may be in several.
final class ScheduleAssignments {
  /// Something that keeps a schedule from running.
  ///
  /// @param pools the names of the pools that it affects; empty if that is not known
  record Problem(
      EventSubject subject, FailureCause cause, String text, String cure, Set<String> pools) {
    Problem(EventSubject subject, String code, String text, String cure, Set<String> pools) {
      this(subject, FailureCause.of(FailureCause.Step.SCHEDULE, code), text, cure, pools);
    }
  }

  private final Context context;

  private final List<PoolDirectory> poolDirs = new ArrayList<>();
  private final List<ScheduleTarget> units = new ArrayList<>();
  private final List<Schedule> schedules = new ArrayList<>();
  private final List<Problem> problems = new ArrayList<>();
  private final Map<String, ResolvedDisk> unassigned = new LinkedHashMap<>();
  private final Set<String> readable = new HashSet<>();
  private final Set<String> onOtherHosts = new HashSet<>();

  /// Null values stand for schedules that cannot be parsed.
  private final Map<ScheduleSubject, @Nullable Schedule> bySubject = new HashMap<>();

  private final Map<ScheduleSubject, CreatorRights> rights = new HashMap<>();
  private final Map<String, Keep> withoutDisks = new HashMap<>();
  private boolean vmsReadable = true;

  private ScheduleAssignments(Context context) {
    this.context = context;
  }

  static ScheduleAssignments resolve(Context context, VmCatalog catalog, Vms vms) {
    return resolve(context, catalog, vms::list);
  }

  /// @param vms called only if there is a schedule
  static ScheduleAssignments resolve(
      Context context, VmCatalog catalog, Supplier<List<VmView>> vms) {
    return Problems.reading(() -> read(context, catalog, vms));
  }

  private static ScheduleAssignments read(
      Context context, VmCatalog catalog, Supplier<List<VmView>> vms) {
    ScheduleAssignments all = new ScheduleAssignments(context);
    context.read(CatalogTx::pools).stream().map(PoolDirectory::new).forEach(all::readPool);
    all.readVms(catalog);
    if (!all.bySubject.isEmpty()) {
      all.assignVms(vms);
    }
    all.assign(null, List.copyOf(all.unassigned.keySet()));
    return all;
  }

  /// The same as [#schedules], without assigning any disk.
  static List<Schedule> stored(Context context) {
    ScheduleAssignments all = new ScheduleAssignments(context);
    context.read(CatalogTx::pools).stream().map(PoolDirectory::new).forEach(all::readPool);
    all.readVms(new VmCatalog(context));
    return all.schedules;
  }

  /// Like [#stored(Context)], without the schedules of other VMs.
  static List<Schedule> stored(Context context, String vm) throws IOException {
    ScheduleAssignments all = new ScheduleAssignments(context);
    context.read(CatalogTx::pools).stream().map(PoolDirectory::new).forEach(all::readPool);
    ofVm(context, vm).ifPresent(all.schedules::add);
    return all.schedules;
  }

  static Optional<Schedule> ofVm(Context context, String vm) throws IOException {
    ScheduleAssignments all = new ScheduleAssignments(context);
    VmCatalog catalog = new VmCatalog(context);
    if (catalog.isVisible(vm)) {
      catalog.schedule(vm).ifPresent(rule -> all.add(rule, ScheduleSubject.vm(vm), Set.of()));
    }
    return all.schedules.stream().findFirst();
  }

  /// The pools that could be read.
  List<PoolDirectory> poolDirs() {
    return poolDirs;
  }

  List<ScheduleTarget> all() {
    return units;
  }

  List<Schedule> schedules() {
    return schedules;
  }

  List<Problem> problems() {
    return problems;
  }

  /// The problems that belong to none of the [#schedules].
  List<VmSchedules.Unreadable> unreadable() {
    Set<EventSubject> listed = new HashSet<>();
    schedules.forEach(each -> listed.add(EventSubject.of(each.subject())));
    return problems.stream()
        .filter(each -> !listed.contains(each.subject()))
        .map(each ->
            new VmSchedules.Unreadable(
                each.subject().toString(),
                each.cause().problem(),
                each.subject() + ": " + each.text()))
        .toList();
  }

  /// The retention rules of VMs whose disks are not known, by VM.
  Map<String, Keep> withoutDisks() {
    return withoutDisks;
  }

  /// True if the VM has a schedule, or if that cannot be determined.
  boolean mayHaveSchedule(String vm) {
    return !vmsReadable || bySubject.containsKey(new ScheduleSubject(Kind.VM, vm));
  }

  /// The same for a schedule that may apply to this disk of the VM.
  boolean mayHaveSchedule(String vm, String disk) {
    return mayHaveSchedule(vm) && covers(new ScheduleSubject(Kind.VM, vm), disk);
  }

  private boolean covers(ScheduleSubject subject, String disk) {
    return rights.getOrDefault(subject, CreatorRights.UNLIMITED).covers(disk);
  }

  private void readPool(PoolDirectory poolDir) {
    String pool = poolDir.row().name();
    try {
      context.requireCurrent(poolDir);
      UUID id = poolDir.row().id();
      Map<UUID, String> rules = new HashMap<>();
      context
          .read(tx -> ScheduleRow.ROWS.in(tx, id).list())
          .forEach(row -> rules.put(row.subject(), row.rule()));
      for (DiskRow disk : context.read(tx -> tx.disksOfPool(id))) {
        ResolvedDisk found = new ResolvedDisk(poolDir, disk);
        unassigned.put(found.address(), found);
        add(rules.get(disk.id()), new ScheduleSubject(Kind.DISK, found.address()), Set.of(pool));
      }
      add(rules.get(id), new ScheduleSubject(Kind.POOL, pool), Set.of(pool));
      poolDirs.add(poolDir);
      readable.add(pool);
    } catch (IOException | VarveException e) {
      failed(EventSubject.of(pool), e, Set.of(pool));
    }
  }

  private void readVms(VmCatalog catalog) {
    try {
      catalog
          .schedules((vm, e) -> {
            vmsReadable = false;
            failed(EventSubject.vm(vm), e, Set.of());
          })
          .forEach((vm, rule) -> add(rule, new ScheduleSubject(Kind.VM, vm), Set.of()));
    } catch (IOException | VarveException e) {
      vmsReadable = false;
      failed(EventSubject.of("VM schedules"), e, Set.of());
    }
  }

  private void add(@Nullable String rule, ScheduleSubject subject, Set<String> pools) {
    if (rule == null) {
      return;
    }

    try {
      Schedule schedule = ScheduleRule.parse(rule, subject);
      bySubject.put(subject, schedule);
      rights.put(subject, ScheduleRule.rights(rule));
      schedules.add(schedule);
    } catch (IllegalArgumentException e) {
      bySubject.put(subject, null);
      problems.add(
          new Problem(
              EventSubject.of(subject),
              "unreadable",
              "its schedule cannot be read: " + e.getMessage(),
              "Set it again: varve schedule set %s --keep 24h,7d,4w".formatted(subject.argument()),
              pools));
    }
  }

  private void assignVms(Supplier<List<VmView>> vms) {
    List<VmView> views = new ArrayList<>();
    try {
      vms.get().forEach(vm -> views.add(located(vm)));
    } catch (VarveException e) {
      failed(EventSubject.of("VMs"), e, Set.of());
    }
    // Of two VMs that share a disk, the one with a schedule gets it.
    views.sort(Comparator.comparing(vm -> !mayHaveSchedule(vm.name())));
    views.forEach(this::assignVm);
    bySubject.forEach((subject, schedule) -> {
      if (subject.kind() == Kind.VM) {
        VmView vm =
            views.stream()
                .filter(each -> each.name().equals(subject.name()))
                .findAny()
                .orElse(null);
        if (vm == null || ScheduleTarget.disksOf(vm).isEmpty()) {
          disksUnknown(subject.name(), vm, schedule);
        }
      }
    });
  }

  /// A VM on another host of the cluster gets its snapshots there.
  private VmView located(VmView vm) {
    if (context.otherHosts().get() == null) {
      return vm;
    }
    OwnerRows owners = new OwnerRows(context, new AttachmentRows(context));
    Optional<DiskOwner> owner =
        DiskOwner.deciding(
            ScheduleTarget.disksOf(vm).stream()
                .map(unassigned::get)
                .filter(Objects::nonNull)
                .flatMap(disk -> owners.otherHost(disk).stream())
                .toList());
    owner.ifPresent(_ -> onOtherHosts.add(vm.name()));
    return owner.map(each -> each.seenFromElsewhere(vm)).orElse(vm);
  }

  /// True if another host of the cluster owns the VM's disks.
  boolean isOnOtherHost(VmView vm) {
    return onOtherHosts.contains(vm.name());
  }

  private void assignVm(VmView vm) {
    List<String> disks = ScheduleTarget.disksOf(vm);
    Schedule own = bySubject.get(new ScheduleSubject(Kind.VM, vm.name()));
    List<String> missing = disks.stream().filter(disk -> !readable.contains(poolOf(disk))).toList();
    if (own != null && !own.keep().isNone() && !missing.isEmpty()) {
      problems.add(
          new Problem(
              EventSubject.vm(vm.name()),
              "pool-gone",
              "no snapshot: the pool of %s is not available".formatted(String.join(", ", missing)),
              "Check the pool: varve doctor " + poolOf(missing.getFirst()),
              Set.copyOf(disks.stream().map(ScheduleAssignments::poolOf).toList())));
      disks.stream()
          .filter(disk -> !bySubject.containsKey(new ScheduleSubject(Kind.DISK, disk)))
          .filter(disk -> covers(own.subject(), disk))
          .forEach(unassigned::remove);
    }
    assign(vm, disks);
  }

  private void assign(@Nullable VmView vm, List<String> addresses) {
    Map<Schedule, List<ResolvedDisk>> groups = new LinkedHashMap<>();
    for (String address : addresses) {
      ResolvedDisk disk = unassigned.remove(address);
      Schedule schedule = nearest(address, vm);
      if (disk == null || schedule == null) {
        continue;
      }
      if (vm == null) {
        units.add(new ScheduleTarget(null, List.of(disk), schedule, false));
      } else {
        groups.computeIfAbsent(schedule, _ -> new ArrayList<>()).add(disk);
      }
    }
    groups.forEach((schedule, disks) ->
        units.add(
            new ScheduleTarget(
                vm, disks, schedule, MirrorRow.of(context, disks.getFirst().disk()).isPresent())));
  }

  private @Nullable Schedule nearest(String disk, @Nullable VmView vm) {
    List<ScheduleSubject> subjects = new ArrayList<>();
    subjects.add(new ScheduleSubject(Kind.DISK, disk));
    if (vm != null) {
      subjects.add(new ScheduleSubject(Kind.VM, vm.name()));
    }
    subjects.add(new ScheduleSubject(Kind.POOL, poolOf(disk)));

    for (ScheduleSubject subject : subjects) {
      if (!covers(subject, disk)) {
        beyondRights(subject, "a disk is left out: it is", disk);
      } else if (bySubject.containsKey(subject)) {
        Schedule schedule = bySubject.get(subject);
        return schedule == null || vm == null ? schedule : permitted(schedule, vm, disk);
      }
    }
    return null;
  }

  /// Quiescing freezes the file systems on all disks of the VM.
  private Schedule permitted(Schedule schedule, VmView vm, String disk) {
    ScheduleSubject subject = schedule.subject();
    if (!schedule.quiesce()
        || ScheduleTarget.disksOf(vm).stream().allMatch(each -> covers(subject, each))) {
      return schedule;
    }
    beyondRights(subject, "the guest is not quiesced: it has a disk", disk);
    return new Schedule(subject, schedule.keep(), schedule.every(), schedule.stopAt(), false)
        .withHistory(schedule.history())
        .withTime(schedule.at());
  }

  /// The text names no other pool, because the schedule's creator may read it.
  private void beyondRights(ScheduleSubject subject, String effect, String disk) {
    Problem problem =
        new Problem(
            EventSubject.of(subject),
            "forbidden",
            effect + " outside the pools of the token that set this schedule",
            "Set it again with access to all of its pools: varve schedule set "
                + subject.argument(),
            Set.of(poolOf(disk)));
    if (!problems.contains(problem)) {
      problems.add(problem);
    }
  }

  private void disksUnknown(String name, @Nullable VmView vm, @Nullable Schedule schedule) {
    if (schedule != null && schedule.keep().isNone()) {
      return;
    }
    withoutDisks.put(
        name, schedule == null ? new Keep(Integer.MAX_VALUE, 0, 0, 0, 0, 0) : schedule.keep());
    if (vm == null && isSuspended(name)) {
      return;
    }
    String why =
        vm == null
            ? "the VM is not registered"
            : vm.problem() == null ? "the VM has no disk in a pool" : vm.problem();
    String cure =
        vm == null
            ? "Register it: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET. ".formatted(name)
            : vm.cure() == null
                ? "If it should have one, check the pools: varve doctor. "
                : vm.cure() + " ";
    problems.add(
        new Problem(
            EventSubject.vm(name),
            "no-disks",
            "no snapshot: " + why,
            cure + "To end its schedule: varve schedule remove vm:" + name,
            Set.of()));
  }

  /// True for one of the [RemovedVms].
  boolean isSuspended(String vm) {
    return Problems.guard(() -> new RemovedVms(context).all()).stream()
        .anyMatch(each -> each.name().equals(vm));
  }

  private void failed(EventSubject subject, Exception e, Set<String> pools) {
    VarveException why = Problems.of(e);
    problems.add(
        new Problem(
            subject,
            FailureCause.of(FailureCause.Step.SCHEDULE, why.code()),
            why.reason(),
            why.cure(),
            pools));
  }

  private static String poolOf(String disk) {
    return disk.substring(0, disk.indexOf('/'));
  }
}

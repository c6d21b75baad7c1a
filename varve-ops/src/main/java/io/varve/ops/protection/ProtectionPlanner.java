// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.relocate.AdoptVm;
import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.vm.ExcludedDisk;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Effect;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.io.SystemdUnit;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.relocate.RelocateHandlers;
import io.varve.ops.retention.RetentionGate;
import io.varve.ops.schedule.ScheduleHandlers;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Checks a [PolicyChange], and plans the steps from its old policy to its new one. It changes
/// nothing.
final class ProtectionPlanner {
  static final String NO_TIMER =
      "no systemd timer serves this Varve home directory: run 'varve upkeep' every 15 minutes"
          + " from cron";

  private final ProtectVm request;
  private final Exclusions exclusions;
  private final OperationContext context;
  private final Varve varve;

  /// The addresses that the VM's disks have once they are all adopted.
  private final Set<String> disks = new LinkedHashSet<>();

  /// See [MirrorSteps#sources]; empty unless its disks stay in place.
  private Map<String, String> sources = Map.of();

  /// Of its domain; null if it is none.
  private @Nullable String address;

  private final VmForecast forecast;
  private final boolean inUpkeep;

  /// It is replaced once the VM of a domain is known.
  private PolicyChange change;

  /// @param inUpkeep only store the settings, because upkeep does the work
  ProtectionPlanner(PolicyChange change, boolean inUpkeep) {
    this.change = change;
    this.exclusions = change.exclusions();
    this.inUpkeep = inUpkeep;
    this.request = change.request;
    this.context = change.context;
    this.varve = context.varve();
    this.forecast = new VmForecast(context, change.forecast, disks);
  }

  ProtectionPlan plan() throws IOException {
    ProtectionPlan plan = steps();
    if (!change.now.records().isUnprotected()) {
      plan.changes.addAll(change.before.changesTo(change.after));
    }
    return plan;
  }

  private ProtectionPlan steps() throws IOException {
    VmView known = registered(request.vm());
    if ((known == null || VmResults.disksInPools(known).isEmpty())
        && !change.asksForMirrors()
        && change.isDiskless()) {
      change = change.inPlace();
    }
    MirrorSteps mirrors = MirrorSteps.of(change, known, inUpkeep);
    if (mirrors != null) {
      return plan(mirrors);
    }
    if (known != null) {
      requireUnambiguous(known);
    }
    String domain =
        known == null ? new LibvirtDomains(context).qualify(request.vm()) : domain(known);
    AdoptVm adopt = null;
    RelocationReport adoption = null;
    if (domain != null
        && (known == null || request.pool() != null || VmResults.disksInPools(known).isEmpty())) {
      if (known != null) {
        StorageAdvice.require(context, known.name(), VmResults.pools(known), true);
      }
      String target = pool();
      if (target != null) {
        StorageAdvice.require(context, request.vm(), List.of(target), true);
      }
      List<String> alone = exclusions.notAdopted(known);
      adoption =
          RelocateHandlers.adopt(new AdoptVm(domain, target, null, alone, false, true), context);
      // The domain may be registered under another name, and have exclusions there.
      known = registered(Objects.requireNonNull(adoption.vm()));
      List<String> all = exclusions.notAdopted(known);
      if (!all.equals(alone)) {
        adoption =
            RelocateHandlers.adopt(new AdoptVm(domain, target, null, all, false, true), context);
      }
      adopt = new AdoptVm(domain, target, null, all, false, false);
    }

    ProtectionPlan plan =
        new ProtectionPlan(
            known != null
                ? known.name()
                : Objects.requireNonNull(Objects.requireNonNull(adoption).vm()));
    if (known != null) {
      change = change.forVm(known.name());
      disks.addAll(VmResults.disksInPools(known));
    }
    forecast.inPools(known, domain);
    ProtectionRecords current = change.now.records();
    if (adopt != null && adoption != null) {
      adopt(plan, adopt, adoption, known == null);
      if (exclusions.replace()) {
        exclusions.add(context, plan);
      }
    } else if (known != null) {
      leftOut(plan, VmResults.excluded(known.excluded()));
      exclusions.check(known, !change.after.isDefault(Setting.TO), request);
      exclusions.add(context, plan);
    }
    requireDisks(plan.vm(), known);
    Boolean takeIn = change.touches(Setting.TAKE_IN) ? change.after.get(Setting.TAKE_IN) : null;
    IntakeStep.add(context, plan, takeIn, domain != null, current.schedule() == null);
    if (known != null) {
      IntakeStep.requireNoDrift(context, plan, known);
    }
    if (known != null
        && !change.isRestore
        && changesOnlyDisks()
        && (isProtectedOtherwise(current) || onlyExcludes())) {
      return plan;
    }

    if (domain != null) {
      address = VmAddresses.LIBVIRT + domain;
      noteWithheld(plan, address);
    }
    VmView vm = known;
    RelocationReport adopted = adoption;
    return protect(
        plan,
        current,
        () -> LayerBudget.of(varve, plan.vm(), vm, domain == null ? request.vm() : domain, adopted),
        exclusions.after(known));
  }

  private ProtectionPlan plan(MirrorSteps mirrors) throws IOException {
    ProtectionPlan plan = new ProtectionPlan(mirrors.preview().vm());
    disks.addAll(mirrors.disks());
    sources = mirrors.sources();
    forecast.mirrored(mirrors);
    pools().forEach(context::concerns);
    mirrors.add(plan);
    address = mirrors.address();
    noteWithheld(plan, address);
    change = change.forVm(plan.vm());
    return protect(
        plan,
        change.now.records(),
        () -> LayerBudget.ofMirrors(varve, plan.vm(), mirrors.address()),
        mirrors.excluded());
  }

  /// Names what a restore from the VM's destinations will ask about.
  private void noteWithheld(ProtectionPlan plan, String address) {
    if (inUpkeep || change.isRestore || change.forVm(plan.vm()).after.isDefault(Setting.TO)) {
      return;
    }
    List<VmCloneChange> withheld;
    try {
      withheld = context.internals().hypervisors().previewWithheld(address);
    } catch (VarveException e) {
      // The settings of an unreachable domain can still be changed.
      plan.notes.add("cannot check what a restore will ask about: " + e.reason());
      return;
    }
    String items =
        withheld.stream()
            .filter(each -> each.withheld() != null && each.withheld().effect() != Effect.MINOR)
            .map(VmCloneChange::item)
            .collect(Collectors.joining("; "));
    if (!items.isEmpty()) {
      plan.notes.add("a restore will ask about: " + items);
    }
  }

  private PlacementSteps placement() {
    return PlacementSteps.of(change.after, context);
  }

  /// Adds the steps that follow those for the disks.
  private ProtectionPlan protect(
      ProtectionPlan plan,
      ProtectionRecords current,
      Supplier<LayerBudget> budget,
      List<String> excluded)
      throws IOException {
    List<String> destinations = change.after.values(Setting.TO);
    AwayLimits away = change.after.get(Setting.AWAY);
    ReplicaSteps replicas = new ReplicaSteps(context, plan, pools(), disks.size(), away);
    BootTestSteps bootTests = new BootTestSteps(context, plan, change, inUpkeep);
    if (change.isRestore && change.after.isDefault(Setting.KEEP)) {
      // Its pool or its disks had the schedules.
      transfers(plan, replicas, destinations);
      bootTests.add(current.bootTest(), excluded);
      return plan;
    }

    Keep keep = keep(plan, current);
    RequestSettings.requireEffect(change.given, change.after);
    if (!change.isRestore && current.to().isEmpty() && current.bootTest() == null) {
      change.histories.addStep(plan, address, destinations);
    }
    RetentionGate gate = new RetentionGate(context, plan.vm(), change.namesRetention);
    HistorySteps history = new HistorySteps(gate, plan, List.copyOf(disks), destinations, away);
    HistorySteps.Division division =
        changesHistory(current)
            ? history.divide(
                keep, change.after.get(Setting.DEST_KEEP).orElse(null), placement().budget(budget))
            : new HistorySteps.Division(current.history(), null);
    Schedule after = schedule(plan, current, keep, division);
    history.addEffects(current, placement().withEffectiveRetention(after));
    placement().addScrubs(plan, pools(), destinations);
    transfers(plan, replicas, destinations);
    history.add(keep, division);
    history.noteFormerDestinations(current);
    if (!inUpkeep) {
      placement().addCleanUp(plan, change);
    }
    bootTests.add(current.bootTest(), excluded);
    return plan;
  }

  private void transfers(ProtectionPlan plan, ReplicaSteps replicas, List<String> destinations)
      throws IOException {
    if (inUpkeep) {
      replicas.follow(change.touches(Setting.TO) ? destinations : List.of());
      return;
    }
    timer(plan, context);
    placement().addDueState(plan, change, pools().getFirst(), forecast);
    replicas.add(destinations, change.now.records().to(), to -> forecast.transfer(plan, to));
    StorageAdvice.noteRedundancy(
        plan,
        placement()
            .redundancy(sources.isEmpty() ? disks : sources.keySet(), sources, destinations));
  }

  /// A request for something else is not refused because of a rule that is already in force.
  private boolean changesHistory(ProtectionRecords current) {
    boolean namesRule = change.touches(Setting.KEEP) || change.touches(Setting.TO);
    return change.isAdopted
        || !change.before.get(Setting.KEEP).keep().equals(change.after.get(Setting.KEEP).keep())
        || change.touches(Setting.DEST_KEEP)
        || change.touches(Setting.AWAY)
        || (namesRule
            && !(current.history().equals(HistoryPolicy.NONE)
                && change.after.isDefault(Setting.TO)));
  }

  /// The requested pool, or the only one that is no destination, unless it is a backup pool. Null
  /// leaves the choice to the adoption.
  private @Nullable String pool() {
    if (request.pool() != null) {
      return request.pool();
    }
    List<String> others =
        RecordsPool.others(context).stream()
            .filter(
                name -> !change.touches(Setting.TO) || !change.after.get(Setting.TO).contains(name))
            .toList();
    return others.size() == 1 && !new CopyPlacement(context).isBackupPool(others.getFirst())
        ? others.getFirst()
        : null;
  }

  private boolean changesOnlyDisks() {
    return (request.pool() != null || !exclusions.isEmpty() || change.touches(Setting.TAKE_IN))
        && Setting.INHERITABLE.stream().noneMatch(change::touches);
  }

  /// Exclusions also apply to manual snapshots, so a VM needs no schedule to have them.
  private boolean onlyExcludes() {
    return request.pool() == null
        && !change.touches(Setting.TAKE_IN)
        && change.after.isDefault(Setting.KEEP);
  }

  /// The schedules of single disks, which take precedence over that of their VM.
  private List<Schedule> diskSchedules() {
    List<ScheduleSubject> subjects = disks.stream().map(ScheduleSubject::disk).toList();
    return Internals.of(varve).vmSchedules().stored().stream()
        .filter(each -> subjects.contains(each.subject()))
        .toList();
  }

  /// True if it is protected, but not by a schedule of the whole VM.
  private boolean isProtectedOtherwise(ProtectionRecords current) {
    if (!diskSchedules().isEmpty()) {
      return true;
    }
    Schedule own = current.schedule();
    List<ScheduleSubject> pools = pools().stream().map(ScheduleSubject::pool).toList();
    return (own == null || own.keep().isNone())
        && (!current.to().isEmpty()
            || Internals.of(varve).vmSchedules().stored().stream()
                .anyMatch(each -> pools.contains(each.subject()) && !each.keep().isNone())
            || varve.copies().list((_, why) -> context.warn(why.reason())).stream()
                .anyMatch(each -> each.following() && disks.contains(each.disk())));
  }

  private @Nullable VmView registered(String name) {
    return Internals.of(varve).vmDirectory().list().stream().anyMatch(vm -> vm.name().equals(name))
        ? Internals.of(varve).rollbacks().inspect(name)
        : null;
  }

  /// Null unless libvirt opens the VM's files.
  private static @Nullable String domain(VmView vm) {
    return VmAddresses.isLibvirt(vm.address())
        ? vm.address().substring(VmAddresses.LIBVIRT.length())
        : null;
  }

  private List<String> pools() {
    return disks.stream().map(Addresses::pool).distinct().toList();
  }

  /// An adoption without disks still runs, because it completes an interrupted one.
  private void adopt(ProtectionPlan plan, AdoptVm adopt, RelocationReport preview, boolean isNew) {
    plan.adoption = preview;
    preview.disks().forEach(disk -> disks.add(disk.to()));
    forecast.adopted(preview.disks());
    leftOut(plan, preview.excluded());
    plan.notes.addAll(preview.notes());
    long bytes = preview.disks().stream().mapToLong(RelocatedDisk::copyBytes).sum();
    String moved =
        preview.disks().stream()
            .map(disk -> disk.device() + " as " + disk.to())
            .collect(Collectors.joining(", "));
    String copy = bytes == 0 ? "without copying" : "copying about " + ByteSize.human(bytes);
    boolean none = preview.disks().isEmpty();
    if (!none) {
      MirrorSteps.recommend(plan, adopt.domain(), context);
    }
    plan.require(
        ProtectionPart.DISKS,
        none
            ? (isNew ? "register the VM" : "already in a pool")
            : "adopt %s, %s".formatted(moved, copy),
        () -> {
          plan.notes.addAll(RelocateHandlers.adopt(adopt, context).notes());
          return none ? "already in a pool" : "adopted " + moved;
        });
  }

  /// A domain may have been renamed in libvirt, and another one created under its name.
  private void requireUnambiguous(VmView vm) {
    if (VmAddresses.isLibvirt(vm.address()) && vm.problem() == null) {
      for (String other : Internals.of(varve).hypervisors().unregistered(null).keySet()) {
        if (other.equals(VmAddresses.LIBVIRT + vm.name()) || other.endsWith("#" + vm.name())) {
          throw LibvirtDomains.ambiguous(vm.name());
        }
      }
    }
  }

  private static void leftOut(ProtectionPlan plan, List<ExcludedDisk> excluded) {
    excluded.stream()
        .filter(ExcludedDisk::writable)
        .forEach(disk ->
            plan.notes.add(
                "not protected: %s (%s)"
                    .formatted(
                        Objects.requireNonNullElse(disk.device(), "a disk"), disk.source())));
  }

  private void requireDisks(String vm, @Nullable VmView known) {
    if (known != null && known.problem() != null) {
      throw ProtectionPlan.failure(
          "VM '%s' cannot be protected now: %s".formatted(vm, known.problem()),
          Objects.requireNonNullElse(known.cure(), "See: varve vm show " + vm));
    }
    if (disks.isEmpty()) {
      throw ProtectionPlan.failure(
          "VM '%s' has no disk that can be protected".formatted(vm),
          StorageAdvice.withoutDisks(
              context,
              known == null ? request.vm() : vm,
              known == null ? new LibvirtDomains(context).qualify(request.vm()) : domain(known)));
    }
    pools().forEach(context::concerns);
    StorageAdvice.require(context, vm, pools(), known != null && domain(known) != null);
  }

  private Keep keep(ProtectionPlan plan, ProtectionRecords current) {
    Keep keep = change.after.get(Setting.KEEP).keep();
    if (keep.isNone()) {
      throw ApiException.usage(
          "`keep` must say which snapshots of VM '%s' to keep".formatted(plan.vm()),
          "write: `keep` 7d for a week of daily snapshots, or 24h,7d for hourly ones too");
    }
    List<Schedule> ofDisks = diskSchedules();
    // Once the VM has a schedule, that of a disk is an exception which the user has chosen.
    if (!ofDisks.isEmpty() && !change.isRestore && current.schedule() == null) {
      Schedule own = ofDisks.getFirst();
      throw ProtectionPlan.failure(
          "%s has its own schedule, so the VM's snapshots would leave it out"
              .formatted(own.subject()),
          "Remove that schedule; its snapshots stay: varve schedule remove disk:"
              + own.subject().name());
    }
    ofDisks.forEach(each ->
        plan.notes.add(
            "%s follows its own schedule, and keeps %s"
                .formatted(each.subject(), each.keep().words())));
    return keep;
  }

  /// Returns the schedule that its step stores.
  private Schedule schedule(
      ProtectionPlan plan, ProtectionRecords current, Keep keep, HistorySteps.Division division) {
    Schedule before = current.schedule();
    HistoryPolicy history = division.policy();
    Policy policy = change.after;
    SetSchedule set =
        new SetSchedule(
            ProtectionRecords.subject(plan.vm()),
            keep.toString(),
            policy.get(Setting.KEEP).every().toString(),
            null,
            null,
            policy.get(Setting.QUIESCE),
            policy.get(Setting.AT).toString(),
            null);
    Schedule after =
        ScheduleHandlers.merged(set, ScheduleSubject.vm(plan.vm()), before).withHistory(history);
    Long fitting = division.shortenedTo();
    String when =
        "every " + after.every().words() + (after.at() == null ? "" : " at " + after.at());
    String text =
        placement().describeSchedule(when, after.quiesce())
            + "; keep "
            + keep.words()
            + (fitting == null ? "" : ", of which the VM keeps the newest " + fitting);
    plan.require(
        ProtectionPart.SCHEDULE,
        text,
        () -> {
          if (!after.equals(before)) {
            ScheduleHandlers.setWithHistory(set, history, context);
          }
          return text;
        });
    return after;
  }

  static void timer(ProtectionPlan plan, OperationContext context) throws IOException {
    SystemdUnit timer = SystemdUnit.UPKEEP_TIMER;
    if (!timer.existsFor(context.home())) {
      plan.notes.add(NO_TIMER);
      return;
    }
    plan.attempt(
        ProtectionPart.TIMER,
        "enable " + timer.unit(),
        () -> {
          if (!timer.systemctl("enable", "--now")) {
            throw ProtectionPlan.failure(
                "systemctl failed", "Run as root: systemctl enable --now " + timer.unit());
          }
          return timer.unit() + " is running";
        });
  }
}

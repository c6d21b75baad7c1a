// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.relocate.AdoptVm;
import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.scrub.SetScrubSchedule;
import io.varve.api.vm.ExcludedDisk;
import io.varve.engine.Varve;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.ByteSize;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.health.UpkeepFailure;
import io.varve.ops.hook.Failure;
import io.varve.ops.io.SystemdUnit;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.relocate.RelocateHandlers;
import io.varve.ops.retention.RetentionGate;
import io.varve.ops.schedule.ScheduleHandlers;
import io.varve.ops.scrub.ScrubHandlers;
import io.varve.ops.sharing.SharedUpkeep;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Checks a request to protect a VM, and plans its steps. It changes nothing.
final class ProtectionPlanner {
  static final String NO_TIMER =
      "no systemd timer serves this Varve home directory: run 'varve upkeep' every 15 minutes"
          + " from cron";

  static final String NONE_DUE = "none is due";

  private static final String SCRUB_INTERVAL = "30d";

  private final ProtectVm request;
  private final ProtectVm typed;
  private final Exclusions exclusions;
  private final OperationContext context;
  private final Varve varve;

  /// The addresses that the VM's disks have once they are all adopted.
  private final Set<String> disks = new LinkedHashSet<>();

  /// See [MirrorSteps#sources]; empty unless its disks stay in place.
  private Map<String, String> sources = Map.of();

  private final boolean inUpkeep;
  private final boolean namesRetention;

  /// @param request with every setting that changes; see [PolicyChange]
  /// @param typed what the user has asked for, which a fix repeats
  /// @param inUpkeep only store the settings, because the running upkeep does the work
  /// @param namesRetention see [PolicyChange#namingRetention]
  ProtectionPlanner(
      ProtectVm request,
      ProtectVm typed,
      OperationContext context,
      boolean inUpkeep,
      boolean namesRetention) {
    this.namesRetention = namesRetention;
    this.typed = typed;
    this.exclusions = Exclusions.of(request.exclude());
    this.inUpkeep = inUpkeep;
    this.request = request;
    this.context = context;
    this.varve = context.varve();
  }

  ProtectionPlan plan() throws IOException {
    VmView known = registered(request.vm());
    MirrorSteps mirrors = MirrorSteps.of(request, typed, known, context);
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
      List<String> alone = exclusions.notAdopted(context, known);
      adoption =
          RelocateHandlers.adopt(new AdoptVm(domain, target, null, alone, false, true), context);
      // The domain may be registered under another name, and have exclusions there.
      known = registered(Objects.requireNonNull(adoption.vm()));
      List<String> all = exclusions.notAdopted(context, known);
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
    ProtectionRecords current =
        known == null ? ProtectionRecords.NONE : ProtectionRecords.of(varve, known.name());
    if (known != null) {
      disks.addAll(VmResults.disksInPools(known));
    }
    if (adopt != null && adoption != null) {
      adopt(plan, adopt, adoption, known == null);
      if (exclusions.replace()) {
        exclusions.add(context, plan);
      }
    } else if (known != null) {
      leftOut(plan, VmResults.excluded(known.excluded()));
      exclusions.check(
          context, known, !ReplicaSteps.wanted(request.to(), current.to()).isEmpty(), typed);
      exclusions.add(context, plan);
    }
    requireDisks(plan.vm(), known);
    IntakeStep.add(context, plan, request.takeIn(), domain != null, current.schedule() == null);
    if (known != null) {
      IntakeStep.requireNoDrift(context, plan, known);
    }
    if (known != null && changesOnlyDisks() && isProtectedOtherwise(current)) {
      return plan;
    }

    VmView vm = known;
    RelocationReport adopted = adoption;
    return protect(
        plan,
        current,
        () -> LayerBudget.of(varve, plan.vm(), vm, domain == null ? request.vm() : domain, adopted),
        exclusions.after(context, known));
  }

  private ProtectionPlan plan(MirrorSteps mirrors) throws IOException {
    ProtectionPlan plan = new ProtectionPlan(mirrors.preview().vm());
    disks.addAll(mirrors.disks());
    sources = mirrors.sources();
    pools().forEach(context::concerns);
    mirrors.add(plan);
    ProtectionRecords current = ProtectionRecords.of(varve, plan.vm());
    return protect(
        plan,
        current,
        () -> LayerBudget.ofMirrors(varve, plan.vm(), mirrors.address()),
        mirrors.excluded());
  }

  /// Adds the steps that follow those for the disks.
  private ProtectionPlan protect(
      ProtectionPlan plan,
      ProtectionRecords current,
      Supplier<LayerBudget> budget,
      List<String> excluded)
      throws IOException {
    Keep keep = keep(plan, current);
    List<String> destinations = ReplicaSteps.wanted(request.to(), current.to());
    RequestSettings.requireDestinations(RequestSettings.away(typed.away()), destinations);
    AwayLimits away =
        request.away().isEmpty() ? current.history().away() : RequestSettings.away(request.away());
    RetentionGate gate = new RetentionGate(context, plan.vm(), namesRetention);
    HistorySteps history = new HistorySteps(gate, plan, List.copyOf(disks), destinations, away);
    ReplicaSteps replicas = new ReplicaSteps(context, plan, pools(), disks.size(), away);
    HistorySteps.Division division =
        changesHistory(current, keep)
            ? history.divide(keep, request.destKeep(), current.history(), budget.get())
            : new HistorySteps.Division(current.history(), null);
    Schedule after = schedule(plan, current, keep, division);
    history.addEffects(current, after);
    scrub(plan, current);
    if (inUpkeep) {
      replicas.follow(request.to());
    } else {
      timer(plan, context);
      plan.attempt(ProtectionPart.SNAPSHOT, "take a snapshot if one is due", () -> snapshot(plan));
      replicas.add(request.to(), current.to());
      StorageAdvice.noteRedundancy(
          plan,
          new CopyPlacement(context)
              .of(sources.isEmpty() ? disks : sources.keySet(), sources, _ -> destinations));
    }
    history.add(keep, division);
    history.noteFormerDestinations(current);
    new BootTestSteps(context, plan, request, inUpkeep).add(current.bootTest(), excluded);
    return plan;
  }

  /// A request for something else is not refused because of a rule that is already in force.
  private boolean changesHistory(ProtectionRecords current, Keep keep) {
    Schedule before = current.schedule();
    boolean namesRule = request.keep() != null || !request.to().isEmpty();
    return before == null
        || !before.keep().equals(keep)
        || request.destKeep() != null
        || !request.away().isEmpty()
        || (namesRule
            && !(before.history().equals(HistoryPolicy.NONE)
                && ReplicaSteps.wanted(request.to(), current.to()).isEmpty()));
  }

  /// The requested pool, or the only one that is no destination, unless it is a backup pool. Null
  /// leaves the choice to the adoption.
  private @Nullable String pool() {
    if (request.pool() != null) {
      return request.pool();
    }
    List<String> others =
        Internals.of(varve).poolNames().stream()
            .filter(name -> !request.to().contains(name))
            .toList();
    return others.size() == 1 && !new CopyPlacement(context).isBackupPool(others.getFirst())
        ? others.getFirst()
        : null;
  }

  private boolean changesOnlyDisks() {
    return (request.pool() != null || !request.exclude().isEmpty() || request.takeIn() != null)
        && request.keep() == null
        && request.destKeep() == null
        && request.away().isEmpty()
        && request.to().isEmpty()
        && request.testBoot() == null
        && request.at() == null
        && request.quiesce() == null
        && request.pattern() == null;
  }

  /// True if it is protected, but not by a schedule of the whole VM.
  private boolean isProtectedOtherwise(ProtectionRecords current) {
    if (!ProtectionRecords.ofDisks(varve, List.copyOf(disks)).isEmpty()) {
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
    preview.disks().forEach(disk -> disks.add(disk.to()));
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
      for (String other : Internals.of(varve).hypervisors().unregistered(null)) {
        if (other.equals(VmAddresses.LIBVIRT + vm.name()) || other.endsWith("#" + vm.name())) {
          throw ProtectionPlan.failure(
              "'%s' is the name of a registered VM, and of a different libvirt domain"
                  .formatted(vm.name()),
              "Rename the registered one: varve vm rename %s NEW-NAME".formatted(vm.name()));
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
    Schedule before = current.schedule();
    Keep keep =
        request.keep() != null
            ? RequestSettings.parse("keep", Keep::parse, request.keep())
            : before == null ? Keep.NONE : before.keep();
    if (keep.isNone()) {
      throw ApiException.usage(
          "`keep` must say which snapshots of VM '%s' to keep".formatted(plan.vm()),
          "write: `keep` 7d for a week of daily snapshots, or 24h,7d for hourly ones too");
    }
    List<Schedule> ofDisks = ProtectionRecords.ofDisks(varve, List.copyOf(disks));
    if (!ofDisks.isEmpty()) {
      Schedule own = ofDisks.getFirst();
      throw ProtectionPlan.failure(
          "%s has its own schedule, so the VM's snapshots would leave it out"
              .formatted(own.subject()),
          "Remove that schedule; its snapshots stay: varve schedule remove disk:"
              + own.subject().name());
    }
    return keep;
  }

  /// Returns the schedule that its step stores.
  private Schedule schedule(
      ProtectionPlan plan, ProtectionRecords current, Keep keep, HistorySteps.Division division) {
    Schedule before = current.schedule();
    HistoryPolicy history = division.policy();
    boolean same =
        before != null
            && before.keep().equals(keep)
            && !request.unset().contains(Enums.word(ProtectionSetting.KEEP));
    SetSchedule change =
        new SetSchedule(
            ProtectionRecords.subject(plan.vm()),
            same ? null : keep.toString(),
            null,
            null,
            null,
            request.quiesce(),
            request.at());
    Schedule after =
        ScheduleHandlers.merged(change, ScheduleSubject.vm(plan.vm()), before).withHistory(history);
    Long fitting = division.shortenedTo();
    String text =
        "a %ssnapshot every %s%s; keep %s"
                .formatted(
                    after.quiesce() ? "quiesced " : "",
                    after.every().words(),
                    after.at() == null ? "" : " at " + after.at(),
                    keep.words())
            + (fitting == null ? "" : ", of which the VM keeps the newest " + fitting);
    plan.require(
        ProtectionPart.SCHEDULE,
        text,
        () -> {
          if (!after.equals(before)) {
            ScheduleHandlers.setWithHistory(change, history, context);
          }
          return text;
        });
    return after;
  }

  /// Covers the destinations on this host too. A backup host has its own scrub.
  private void scrub(ProtectionPlan plan, ProtectionRecords current) {
    List<String> destinations = request.to().isEmpty() ? current.to() : request.to();
    for (PoolView view : Internals.of(varve).poolsWithoutSpace()) {
      String pool = view.name();
      if (view.kind() != PoolKind.VIRTUAL
          || view.problem() != null
          || !(pools().contains(pool) || destinations.contains(pool))) {
        continue;
      }
      if (Internals.of(varve).integrity().status(pool).schedule() == null) {
        String text = "verify the checksums of pool %s every %s".formatted(pool, SCRUB_INTERVAL);
        plan.attempt(
            ProtectionPart.SCRUB,
            text,
            () -> {
              ScrubHandlers.schedule(
                  new SetScrubSchedule(pool, SCRUB_INTERVAL, null, false), context);
              return text;
            });
      }
    }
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

  private String snapshot(ProtectionPlan plan) {
    List<UpkeepEvent> events = new ArrayList<>();
    Internals.of(varve)
        .vmSchedules()
        .runFor(plan.vm(), events::add, SharedUpkeep.snapshotHooks(context, context::warn));
    List<Failure> failures =
        events.stream()
            .filter(event ->
                event.kind() == UpkeepEvent.Kind.FAILED || event.kind() == UpkeepEvent.Kind.FULL)
            .map(event ->
                new Failure(
                    event.subject(),
                    Objects.requireNonNullElse(event.cause(), FailureCause.UNKNOWN),
                    event.text(),
                    event.cure()))
            .toList();
    if (!events.isEmpty()) {
      UpkeepFailure.replace(context, plan.vm(), pools().getFirst(), failures);
    }
    if (!failures.isEmpty()) {
      throw ProtectionPlan.failure(failures.getFirst().message(), failures.getFirst().cure());
    }
    if (Internals.of(varve).mirrors().settings(plan.vm()).isPresent()) {
      // Excluding a disk, or including it again, makes no scheduled snapshot due.
      VmView vm = Internals.of(varve).rollbacks().inspect(plan.vm());
      VmSnapshotView newest = vm.snapshots().isEmpty() ? null : vm.snapshots().getLast();
      if (newest != null && !(newest.excluded().isEmpty() && newest.detached().isEmpty())) {
        return DiskRemoval.takeSnapshot(context, vm, "disks");
      }
    }
    return events.isEmpty()
        ? NONE_DUE
        : events.stream()
            .map(event -> event.text().replaceFirst("[.]$", ""))
            .distinct()
            .collect(Collectors.joining("; "));
  }
}

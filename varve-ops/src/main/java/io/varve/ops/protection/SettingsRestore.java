// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import static io.varve.api.protection.SettingOrigin.VM;
import static io.varve.ops.policy.Setting.AWAY;
import static io.varve.ops.policy.Setting.DEST_KEEP;
import static io.varve.ops.policy.Setting.KEEP;
import static io.varve.ops.policy.Setting.TO;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectHostBuilder;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectVmBuilder;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.schedule.ScheduleScope;
import io.varve.api.schedule.SetSchedule;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmSchedules;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.goal.Differences;
import io.varve.ops.goal.Goal;
import io.varve.ops.policy.HostRules;
import io.varve.ops.policy.Membership;
import io.varve.ops.policy.Overrides;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.PolicyResolver.Resolved;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import io.varve.ops.policy.StoredSchedule;
import io.varve.ops.schedule.ScheduleHandlers;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Gives restored VMs and their new host the protection in their [HostSettings], each setting with
/// its origin. It adds what is missing and changes nothing that was set on this host, so it can be
/// repeated.
public final class SettingsRestore {
  private static final HostRules.Member RESERVED =
      new HostRules.Member(null, null, true, Overrides.NONE, null, null);
  private static final List<Setting<?>> OF_DESTINATIONS = List.of(TO, DEST_KEEP, AWAY);

  private final OperationContext context;
  private final RestoreHost request;
  private final String source;
  private final HostRules store;
  private final PolicyResolver resolver;

  /// The old destinations that may be contacted and written.
  private final Predicate<String> confirmed;

  /// Why each destination that was checked cannot be used; empty if it can.
  private final Map<String, Optional<Problem>> checked = new LinkedHashMap<>();

  /// @param source as a destination
  public SettingsRestore(
      OperationContext context, RestoreHost request, String source, Predicate<String> confirmed) {
    this.context = context;
    this.request = request;
    this.source = source;
    this.confirmed = confirmed;
    this.store = new HostRules(context.home(), request.libvirt());
    this.resolver = new PolicyResolver(context);
  }

  /// The old destinations of a VM. This host may know the source under another name.
  public List<String> destinations(HostSettings old) {
    return old.values(TO).stream().map(to -> renamed(to, old)).distinct().toList();
  }

  /// The protection that a VM is to get.
  public Goal.Protection goal(HostSettings old) {
    List<String> to = destinations(old);
    try {
      return new Goal.Protection(
          true,
          old.values(KEEP).stream().findFirst().orElse(null),
          to,
          away(old.toPolicy(false), to, old).values(),
          old.values(Setting.TEST_BOOT).stream().findFirst().orElse(null),
          old.isInPlace()
              && old.pool() != null
              && old.pool().equals(context.internals().poolIds().get(source)));
    } catch (ApiException _) {
      // The step that protects the VM reports the invalid value.
      return Goal.Protection.UNKNOWN;
    }
  }

  private String renamed(String to, HostSettings old) {
    return to.equals(old.via()) ? source : to;
  }

  /// The destinations that were needed and cannot be used.
  public Map<String, Problem> unusable() {
    Map<String, Problem> problems = new LinkedHashMap<>();
    checked.forEach((to, problem) -> problem.ifPresent(it -> problems.put(to, it)));
    return problems;
  }

  /// An old policy with these destinations, and those of its own that can be used.
  private Policy withUsable(Policy policy, Set<String> present, HostSettings old) {
    Stream<String> usable =
        policy.get(TO).stream()
            .map(to -> renamed(to, old))
            .filter(confirmed)
            .filter(to -> checked.computeIfAbsent(to, _ -> check(to, policy.get(AWAY))).isEmpty());
    Set<String> to = Setting.ordered(Stream.concat(present.stream(), usable));
    return policy.with(TO, to, VM).with(AWAY, away(policy, List.copyOf(to), old), VM);
  }

  /// The limits of an old policy that apply to these destinations.
  public AwayLimits away(Policy policy, List<String> destinations, HostSettings old) {
    return policy.get(AWAY).forDestinations(destinations, to -> renamed(to, old));
  }

  private Optional<Problem> check(String to, AwayLimits away) {
    try {
      new ReplicaSteps(
              context, new ProtectionPlan(""), List.of(request.pool()), Integer.MAX_VALUE, away)
          .add(List.of(to), List.of());
      return Optional.empty();
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | ApiException e) {
      return Optional.of(Problems.of(e));
    }
  }

  /// Keeps the rule from a domain until [#protect] has run. The rule's retention may be shorter
  /// than the VM's own.
  public void reserve(HostSettings old) throws IOException {
    if (request.dryRun() || (old.rule() == null && store.rule().isEmpty())) {
      return;
    }
    // The source can claim the UUID of a VM that this host protects.
    UUID owner = store.member(old.domain()).map(HostRules.Member::vm).orElse(null);
    VmDirectory vms = context.internals().vmDirectory();
    if (owner == null
        || vms.list().stream().noneMatch(each -> vms.id(each.name()).equals(Optional.of(owner)))) {
      store.record(old.domain(), RESERVED);
    }
  }

  /// Keeps the rule from a restored VM without settings, until the user protects it. The rule may
  /// write to the source.
  public void reserve(String vm) throws IOException {
    String domain =
        context.internals().vmDirectory().guest(vm).map(VmDirectory.Guest::uuid).orElse(null);
    if (!request.dryRun() && domain != null && store.rule().isPresent() && isUnprotected(vm)) {
      store.record(domain, RESERVED);
    }
  }

  /// Stores the old rule, unless this host has another one.
  ///
  /// @return what was done, or would be
  public String rule(HostSettings old) throws IOException {
    ProtectHost former = Objects.requireNonNull(old.rule());
    ProtectHost present = store.rule().orElse(null);
    Policy policy = RequestSettings.of(former);
    Policy now = present == null ? Policy.DEFAULT : RequestSettings.of(present);
    if (present != null && Differences.isAnotherRule(policy, now)) {
      return "this host has another rule, which stays; the old one had " + policy.summary();
    }
    policy = withUsable(policy, now.get(TO), old);
    for (Setting<?> setting : List.of(DEST_KEEP, AWAY)) {
      policy =
          policy.agrees(now, TO) || !now.isDefault(setting) ? policy.from(now, setting) : policy;
    }
    ProtectHostBuilder place = ProtectHost.of().libvirt(request.libvirt());
    if (present == null) {
      place.except(former.except()).pool(request.pool());
    }
    ProtectHost wanted = RequestSettings.withSettings(place.build(), policy);
    // Without a value, direct backups would get bitmaps.
    ProtectHost rule =
        HostRuleEdit.merge(
            policy.get(Setting.BITMAPS) || !policy.get(Setting.DIRECT)
                ? wanted
                : RequestSettings.withoutBitmaps(wanted),
            store,
            context,
            false);
    if (!rule.equals(present)) {
      ProtectionPlan timer = HostRuleEdit.check(rule, context);
      if (!request.dryRun()) {
        store.store(rule);
        ProtectionPlan.requireOk(timer.run(false));
      }
    }
    return RequestSettings.of(rule).summary()
        + (rule.except().isEmpty() ? "" : "; except " + String.join(", ", rule.except()));
  }

  /// False once a VM has a schedule, a destination or a boot test.
  public boolean isUnprotected(String vm) {
    return ProtectionRecords.of(context, vm).isUnprotected();
  }

  /// The protection that a VM gets, in words.
  public String preview(HostSettings old, boolean inPlace) throws IOException {
    Policy policy = withUsable(old.toPolicy(inPlace), Set.of(), old);
    Policy rule = store.rule().map(RequestSettings::of).orElse(null);
    for (Setting<?> setting : Setting.INHERITABLE) {
      boolean merged =
          setting == TO
              || (rule != null && OF_DESTINATIONS.contains(setting) && rule.isDefault(setting));
      policy =
          rule != null && old.inherits(setting) && !merged ? policy.from(rule, setting) : policy;
    }
    return describe(policy.withoutIneffective(), old);
  }

  private static String describe(Policy policy, HostSettings old) {
    List<String> parts = new ArrayList<>(List.of(policy.summary()));
    old.schedules(ScheduleScope.DISK).forEach(it -> parts.add(it.device() + " keeps " + it.keep()));
    parts.remove("");
    return parts.isEmpty() ? "none" : String.join("; ", parts);
  }

  /// Protects a VM of a restored host, and sends it to its destinations.
  ///
  /// @param all the settings of the host's VMs, by their names here. Those that follow their pool's
  ///   schedule must come last
  /// @return its protection, in words
  public String protect(String vm, HostSettings old, Map<String, HostSettings> all)
      throws IOException {
    String text = store(vm, old, all, false);
    if (!isUnprotected(vm)) {
      // No boot test delays the recovery, because this change has no settings.
      ProtectionReport report = change(ProtectVm.of(vm), Policy.DEFAULT).run(false);
      ProtectionPlan.requireOk(report);
      report.notes().stream().filter(ProtectionPlanner.NO_TIMER::equals).forEach(context::warn);
      joinGroup(vm, old.group());
    }
    return text;
  }

  /// Protects a VM that was restored on its own, and leaves the work to upkeep.
  ///
  /// @return its protection, in words; null if it has none
  public @Nullable String protectAlone(String vm, HostSettings old) throws IOException {
    String text = store(vm, old, Map.of(), true);
    if (resolver.of(vm, true).effective(List.of()).summary().isEmpty()) {
      return null;
    }
    ProtectionPlan timer = new ProtectionPlan(vm);
    ProtectionPlanner.timer(timer, context);
    ProtectionPlan.requireOk(timer.run(false));
    joinGroup(vm, old.group());
    return text;
  }

  private PolicyChange change(ProtectVmBuilder request, Policy given) throws IOException {
    ProtectVm built = request.build();
    return new PolicyChange(context, built, resolver.of(built.vm(), true), given, true);
  }

  /// @param alone the VM follows this host's rule to its destinations, as a new domain would
  private String store(String vm, HostSettings old, Map<String, HostSettings> all, boolean alone)
      throws IOException {
    Resolved before = resolver.of(vm, true);
    Policy wanted =
        withUsable(old.toPolicy(before.records().mirrors() != null), before.policy().get(TO), old);
    if (wanted.summary().isEmpty() && old.schedules().isEmpty()) {
      return "none";
    }
    // First, so that the VM's retention never applies to a disk that had a longer one.
    StoredSchedule own = restoreSchedules(vm, old, all);
    if (own == null && !old.schedules().isEmpty()) {
      for (Setting<?> setting : Setting.OF_SCHEDULE) {
        wanted = wanted.from(Policy.DEFAULT, setting);
      }
    }

    Policy given = given(before, old, wanted.withoutIneffective(), alone);
    // A disk's schedule alone makes a VM independent of the rule, so name what it inherits.
    List<String> unset =
        Setting.INHERITABLE.stream()
            .filter(each -> !given.isSet(each))
            .filter(each ->
                each == TO
                    || (before.membership() != null
                        && old.inherits(each)
                        && before.policy().isDefault(each)))
            .map(Setting::word)
            .toList();
    List<String> exclude =
        context.internals().rollbacks().inspect(vm).excluded().stream()
            .map(ExcludedDisk::device)
            .filter(device -> before.records().isUnprotected() && old.excludes(device))
            .toList();
    change(ProtectVm.of(vm).unset(unset).exclude(exclude), given).run(true);
    Schedule schedule = ProtectionRecords.of(context, vm).schedule();
    if (own != null && schedule != null && before.records().schedule() == null) {
      SetSchedule limits = own.request(schedule.subject());
      String timeout = schedule.quiesce() ? limits.freezeTimeout() : null;
      ScheduleHandlers.set(
          new SetSchedule(limits.what(), null, null, limits.stopAt(), timeout, null, null, null),
          context);
    }
    return describe(resolver.of(vm, true).effective(List.of()), old);
  }

  /// The settings that become the VM's own. It inherits the others from this host's rule.
  private Policy given(Resolved now, HostSettings old, Policy wanted, boolean alone) {
    Membership membership = now.membership();
    Set<Setting<?>> inherited = new HashSet<>();
    if (membership != null) {
      Policy rule = RequestSettings.of(membership.rule());
      Setting.INHERITABLE.stream().filter(old::inherits).forEach(inherited::add);
      // Without a take-over, the rule must not send the VM anywhere new.
      boolean reaches =
          rule.get(TO).containsAll(wanted.get(TO))
              && (request.takeOver() || rule.agrees(wanted, TO));
      if (!alone && !reaches && inherited.remove(TO) && !wanted.isDefault(TO)) {
        OF_DESTINATIONS.forEach(inherited::remove);
      }
      for (Setting<?> setting : shortened(now, wanted, rule)) {
        if (inherited.remove(setting)) {
          context.warn(
              "VM '%s' stays with %s %s, because this host's rule would delete more. To follow the rule: varve vm protect %s --unset %2$s"
                  .formatted(
                      now.vm(),
                      setting,
                      setting.display(wanted.values(setting)),
                      ShellWord.of(String.valueOf(now.vm()))));
        }
      }
    }
    Policy given = Policy.DEFAULT;
    for (Setting<?> setting : Setting.all()) {
      // The restore itself has registered the VM as one with direct backups.
      boolean setHere =
          now.policy().origin(setting) == VM
              && !now.policy().isDefault(setting)
              && !(setting == Setting.DIRECT && now.records().isUnprotected());
      boolean overrides = membership != null && setting.scope() == Setting.Scope.RULE;
      if (setting.scope() != Setting.Scope.VM
          && (setting == TO || (!setHere && (overrides || !wanted.isDefault(setting))))
          && !inherited.contains(setting)) {
        given = given.from(wanted, setting, VM);
      }
    }
    return given;
  }

  /// The retentions of the rule that would delete what the old ones keep. The destinations guard
  /// their own, unless [HostSettings#keepingAllAtDestinations] distrusts it.
  private List<Setting<?>> shortened(Resolved now, Policy old, Policy rule) {
    List<Setting<?>> shorter = new ArrayList<>();
    VmSchedules schedules = context.internals().vmSchedules();
    List<String> disks = now.records().disks();
    // Mirrors bring their schedule with them.
    if ((now.records().schedule() == null || now.policy().agrees(old, KEEP))
        && !old.isDefault(KEEP)
        && schedules.expiry(disks, rule.get(KEEP).keep()).deleted()
            > schedules.expiry(disks, old.get(KEEP).keep()).deleted()) {
      shorter.add(KEEP);
    }
    if (old.get(DEST_KEEP).equals(Optional.of(Keep.NONE)) && !old.agrees(rule, DEST_KEEP)) {
      shorter.add(DEST_KEEP);
    }
    return shorter;
  }

  /// Restores the schedules of the VM's disks and of its pool.
  ///
  /// @return the schedule that the VM needs itself; null if it needs none
  private @Nullable StoredSchedule restoreSchedules(
      String vm, HostSettings old, Map<String, HostSettings> all) {
    StoredSchedule ofPool = old.poolSchedule();
    List<Schedule> stored = context.internals().vmSchedules().stored(vm);
    for (VmDiskView disk : context.internals().rollbacks().inspect(vm).disks()) {
      ScheduleSubject subject = disk.disk() == null ? null : ScheduleSubject.disk(disk.disk());
      for (StoredSchedule each : old.schedules()) {
        // The disks of several pools are in one now.
        if (subject != null
            && disk.device().equals(each.device())
            && (each.scope() == ScheduleScope.DISK || !each.agrees(ofPool))
            && stored.stream().noneMatch(it -> it.subject().equals(subject))) {
          ScheduleHandlers.set(each.request(subject), context);
        }
      }
    }
    if (ofPool == null) {
      return old.schedules(ScheduleScope.VM).stream().findFirst().orElse(null);
    }
    ScheduleSubject pool = ScheduleSubject.pool(request.pool());
    Schedule present =
        stored.stream().filter(each -> each.subject().equals(pool)).findFirst().orElse(null);
    if (present == null && coversOnlyItsOwn(ofPool, all)) {
      ScheduleHandlers.set(ofPool.request(pool), context);
      return null;
    }
    return present != null && ofPool.agrees(StoredSchedule.of(present, null)) ? null : ofPool;
  }

  /// True if each disk that a pool's schedule would cover here has followed it on the old host.
  private boolean coversOnlyItsOwn(StoredSchedule schedule, Map<String, HostSettings> all) {
    PolicyResolver.All policies = resolver.all();
    Set<String> safe = new HashSet<>();
    for (VmDirectory.Listing vm : context.internals().vmDirectory().list()) {
      HostSettings old = all.get(vm.name());
      Collection<String> scheduled = policies.of(vm.name(), vm.disks()).schedules().keySet();
      safe.addAll(old != null && schedule.agrees(old.poolSchedule()) ? vm.disks() : scheduled);
    }
    return context.varve().disks().list(request.pool()).stream()
        .allMatch(disk -> safe.contains(disk.address()));
  }

  private void joinGroup(String vm, @Nullable String group) {
    Schedule schedule = ProtectionRecords.of(context, vm).schedule();
    if (group == null || schedule == null || schedule.group() != null) {
      return;
    }
    if (context.internals().sharedPools().list().stream()
        .anyMatch(pool -> pool.name().equals(request.pool()))) {
      context.warn(
          "VM '%s' leaves the group %s: a shared pool has no scheduled group snapshots"
              .formatted(vm, group));
    } else {
      // The label is untrusted, and must remain one word of the stored schedule.
      context.varve().schedules().set(schedule.withGroup(group.replaceAll("[\\s=]", "_")));
    }
  }
}

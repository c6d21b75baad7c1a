// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import static io.varve.api.protection.ProtectionSetting.AWAY;
import static io.varve.api.protection.ProtectionSetting.DEST_KEEP;
import static io.varve.api.protection.ProtectionSetting.KEEP;
import static io.varve.api.protection.ProtectionSetting.TO;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.schedule.SetSchedule;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.Schedule;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.schedule.ScheduleHandlers;
import java.io.IOException;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Gives restored VMs and their new host the protection in their [HostSettings]. It adds what is
/// missing and changes nothing that was set on this host, so it can be repeated.
public final class SettingsRestore {
  private static final HostRules.Member RESERVED =
      new HostRules.Member(null, null, true, Set.of(), null, null);

  private final OperationContext context;
  private final RestoreHost request;
  private final String source;
  private final HostRules store;

  /// Why each destination that was checked cannot be used; empty if it can.
  private final Map<String, Optional<Problem>> checked = new LinkedHashMap<>();

  /// @param source as a destination
  public SettingsRestore(OperationContext context, RestoreHost request, String source) {
    this.context = context;
    this.request = request;
    this.source = source;
    this.store = new HostRules(context.home(), request.libvirt());
  }

  /// The old destinations of a VM. This host may know the source under another name.
  public List<String> destinations(HostSettings old) {
    return renamed(old.values(TO), old);
  }

  private List<String> renamed(List<String> to, HostSettings old) {
    return to.stream().map(each -> each.equals(old.via()) ? source : each).distinct().toList();
  }

  /// The old limits of absence that apply to these destinations.
  private List<String> away(List<String> values, List<String> to, HostSettings old) {
    return RequestSettings.away(values)
        .forDestinations(to, each -> renamed(List.of(each), old).getFirst())
        .values();
  }

  /// The destinations that were needed and cannot be used.
  public Map<String, Problem> unusable() {
    Map<String, Problem> problems = new LinkedHashMap<>();
    checked.forEach((to, problem) -> problem.ifPresent(it -> problems.put(to, it)));
    return problems;
  }

  /// Contacts no destination before the user has confirmed it.
  private List<String> usable(List<String> destinations) {
    return destinations.stream()
        .filter(to -> request.takeOver() && checked.computeIfAbsent(to, this::check).isEmpty())
        .toList();
  }

  private Optional<Problem> check(String to) {
    try {
      new ReplicaSteps(
              context,
              new ProtectionPlan(""),
              List.of(request.pool()),
              Integer.MAX_VALUE,
              AwayLimits.NONE)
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
    if (present != null
        && policy.changesTo(now).stream()
            .anyMatch(
                it -> it.setting() != TO && it.setting() != DEST_KEEP && it.setting() != AWAY)) {
      return "this host has another rule, which stays; the old one had " + describe(policy);
    }
    Set<String> to = new LinkedHashSet<>(now.values(TO));
    boolean adds = to.addAll(usable(renamed(policy.values(TO), old)));
    ProtectHost rule =
        HostRuleEdit.merge(
            ProtectHost.of()
                .libvirt(request.libvirt())
                .except(present == null ? former.except() : List.of())
                .keep(former.keep())
                .to(List.copyOf(to))
                .destKeep(adds && now.values(DEST_KEEP).isEmpty() ? former.destKeep() : null)
                .testBoot(former.testBoot())
                .pattern(former.pattern())
                .pool(present == null ? request.pool() : null)
                .at(former.at())
                .quiesce(former.quiesce())
                .bitmaps(former.bitmaps())
                .plainMirror(former.plainMirror())
                .away(
                    adds && now.values(AWAY).isEmpty()
                        ? away(former.away(), List.copyOf(to), old)
                        : List.of())
                .build(),
            store,
            context);
    if (!rule.equals(present)) {
      ProtectionPlan timer = HostRuleEdit.check(rule, context);
      if (!request.dryRun()) {
        store.store(rule);
        requireOk(timer.run(false));
      }
    }
    return describe(RequestSettings.of(rule))
        + (rule.except().isEmpty() ? "" : "; except " + String.join(", ", rule.except()));
  }

  private static String describe(Policy policy) {
    return policy.all().stream()
        .filter(each -> Policy.INHERITABLE.contains(each.setting()) && !each.values().isEmpty())
        .map(each -> Enums.word(each.setting()) + " " + String.join(", ", each.values()))
        .collect(Collectors.joining("; "));
  }

  /// False once a VM has a schedule, a destination or a boot test.
  public boolean isUnprotected(String vm) {
    return ProtectionRecords.of(context.varve(), vm).isUnprotected();
  }

  /// The protection that a VM gets, in words.
  public String preview(HostSettings old, boolean inPlace) {
    String text = describe(wanted(old, inPlace));
    return text.isEmpty() ? "none" : text;
  }

  private Policy wanted(HostSettings old, boolean inPlace) {
    Map<ProtectionSetting, List<String>> values = new EnumMap<>(ProtectionSetting.class);
    Stream.of(ProtectionSetting.values()).forEach(name -> values.put(name, old.values(name)));
    values.put(ProtectionSetting.DISKS, inPlace ? Policy.IN_PLACE : Policy.IN_POOL);
    values.put(TO, usable(destinations(old)));
    values.put(AWAY, away(old.values(AWAY), values.getOrDefault(TO, List.of()), old));
    Policy all = Policy.of(values, SettingOrigin.VM);
    values.keySet().removeIf(name -> !all.applies(name));
    return Policy.of(values, SettingOrigin.VM);
  }

  /// Protects a VM, and sends it to its destinations.
  ///
  /// @return its protection, in words
  public String protect(String vm, HostSettings old) throws IOException {
    PolicyResolver resolver = new PolicyResolver(context);
    PolicyResolver.Resolved now = resolver.of(vm, true);
    Policy wanted = wanted(old, now.records().mirrors() != null);
    if (wanted.values(KEEP).isEmpty() && now.policy().values(KEEP).isEmpty()) {
      for (String to : wanted.values(TO)) {
        context.varve().copies().follow(ProtectionRecords.subject(vm), to, true);
      }
      return wanted.values(TO).isEmpty() ? "none" : describe(resolver.stored(vm));
    }
    ProtectVm change = change(vm, old, now, wanted);
    // The first pass only stores the settings, so that no boot test delays the recovery.
    new PolicyChange(context, change, now).run(true);
    List<String> keep = wanted.values(KEEP);
    if (keep.size() > 1 && resolver.stored(vm).has(KEEP, keep.subList(0, 1))) {
      String every = keep.getLast().replace(ProtectionRecords.EVERY, "");
      ScheduleHandlers.set(
          new SetSchedule(ProtectionRecords.subject(vm), null, every, null, null, null, null),
          context);
    }
    ProtectVm untested = change.toBuilder().testBoot(null).pattern(null).build();
    ProtectionReport report =
        new PolicyChange(
                context, untested, new PolicyResolver(context).of(vm, !change.unset().isEmpty()))
            .run(false);
    requireOk(report);
    report.notes().stream().filter(ProtectionPlanner.NO_TIMER::equals).forEach(context::warn);
    joinGroup(vm, old.group());
    return describe(resolver.stored(vm));
  }

  private void joinGroup(String vm, @Nullable String group) {
    Schedule schedule = ProtectionRecords.of(context.varve(), vm).schedule();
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

  private ProtectVm change(
      String vm, HostSettings old, PolicyResolver.Resolved now, Policy wanted) {
    Membership membership = now.membership();
    Policy inherited = membership == null ? Policy.DEFAULT : RequestSettings.of(membership.rule());
    Predicate<ProtectionSetting> isSetHere =
        name ->
            !now.policy().values(name).isEmpty()
                && now.policy().get(name).origin() == SettingOrigin.VM;
    ProtectVm.Builder change = ProtectVm.of(vm);
    for (ProtectionSetting name : Policy.INHERITABLE) {
      boolean overrides =
          !inherited.has(name, wanted.values(name)) || (membership != null && old.owns(name));
      boolean skipped = name == TO || (name == KEEP && wanted.values(KEEP).isEmpty());
      if (!skipped && overrides && wanted.applies(name) && !isSetHere.test(name)) {
        RequestSettings.set(change, name, wanted.values(name));
      }
    }
    if (now.records().mirrors() == null && !wanted.values(ProtectionSetting.TAKE_IN).isEmpty()) {
      change.takeIn("auto");
    }
    // A VM inherits its destinations only together with its own retention for them.
    Set<String> to = new LinkedHashSet<>(now.policy().values(TO));
    to.addAll(wanted.values(TO));
    boolean complete = wanted.values(TO).size() == destinations(old).size();
    if (membership != null && complete && !old.owns(TO) && inherited.has(TO, List.copyOf(to))) {
      change.unset(List.of(Enums.word(TO)));
    } else if (membership != null || !to.isEmpty()) {
      RequestSettings.set(change, TO, List.copyOf(to));
    }
    return change.build();
  }

  private static void requireOk(ProtectionReport report) {
    for (ProtectionStep step : report.steps()) {
      if (step.problem() != null) {
        throw ProtectionPlan.failure(
            step.text() + ": " + step.problem(), Objects.requireNonNullElse(step.cure(), ""));
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.RefusedException;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.policy.Membership;
import io.varve.ops.policy.Overrides;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.PolicyResolver.Resolved;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.schedule.MirrorSettings;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The old and the new policy of a VM, of which the [ProtectionPlanner] applies the difference. The
/// rule for all domains gives no settings.
final class PolicyChange {
  private static final String ALL = "all";

  final OperationContext context;

  /// What the user has typed, which a fix repeats. The settings are in [#after].
  final ProtectVm request;

  final Resolved now;
  final Policy before;
  final Policy after;

  /// The settings that become the VM's own.
  final Policy given;

  private final Set<Setting<?>> unset;

  /// With the overrides that the VM will have.
  private final @Nullable Membership membership;

  /// The settings are those that a restored VM had before.
  final boolean isRestore;

  /// The user has named the retention at the destinations for this VM, so it may shorten the one
  /// that they record. Never true for a restore, or for a VM that is new to a rule.
  boolean namesRetention;

  /// Null unless the request asks for direct backups. True if the user has confirmed the deletion
  /// of the snapshots that only the mirrors have.
  @Nullable Boolean freesMirrors;

  /// The VMs of one request share it.
  SpaceForecast forecast;

  /// Likewise.
  StoredHistories histories;

  /// The VM has just been adopted, so its chain limits the snapshots that it can keep.
  boolean isAdopted;

  PolicyChange(OperationContext context, ProtectVm request, Resolved now) {
    this(context, request, now, given(request, now), false);
    freesMirrors = freesMirrors(request.direct(), request.freeMirrors());
  }

  private static Policy given(ProtectVm request, Resolved now) {
    Policy given = RequestSettings.given(request, SettingOrigin.VM);
    // A member of a rule returns to the rule's setting.
    return request.unset().contains(Setting.BITMAPS.word()) && now.membership() != null
        ? given
        : RequestSettings.withDefaultTracking(
            given, now.policy(), unset(request, given, now.membership() != null), SettingOrigin.VM);
  }

  /// See [#freesMirrors].
  static @Nullable Boolean freesMirrors(@Nullable Boolean direct, @Nullable Boolean confirmed) {
    return Boolean.TRUE.equals(direct) ? Boolean.TRUE.equals(confirmed) : null;
  }

  PolicyChange(
      OperationContext context, ProtectVm request, Resolved now, Policy given, boolean isRestore) {
    this.context = context;
    this.request = request;
    this.now = now;
    this.given = given;
    this.isRestore = isRestore;
    this.forecast = new SpaceForecast(context, request.dryRun());
    this.unset =
        unset(
            request,
            isRestore ? given : RequestSettings.given(request, SettingOrigin.VM),
            now.membership() != null);
    Membership former = now.membership();
    this.membership = former == null ? null : former.with(overrides(former));
    this.histories = new StoredHistories(context);
    this.before = now.policy();
    this.after = wanted();
  }

  private Overrides overrides(Membership former) {
    Policy rule = RequestSettings.of(former.rule());
    Overrides overrides = former.overrides();
    Policy values =
        withInterval(given, overrides.adds(Setting.KEEP) ? overrides.added() : now.policy());
    for (Setting<?> setting : Setting.INHERITABLE) {
      if (unset.contains(setting)) {
        overrides = overrides.without(setting);
      } else if (given.isSet(setting)) {
        // A restore must not send a VM anywhere new, and `none` stops what the rule would send.
        boolean exact = isRestore || (setting == Setting.TO && values.isDefault(setting));
        overrides =
            exact && !Overrides.covers(values, setting, rule)
                ? overrides.replacing(setting)
                : overrides.with(setting, values);
      }
    }
    return overrides;
  }

  /// Repeating a retention keeps the interval that `schedule set` has given it.
  private static Policy withInterval(Policy given, Policy before) {
    return given.isSet(Setting.KEEP)
            && given.get(Setting.KEEP).keep().equals(before.get(Setting.KEEP).keep())
        ? given.from(before, Setting.KEEP, SettingOrigin.VM)
        : given;
  }

  /// See [OperationContext#replanProtection].
  static void replan(String vm, OperationContext context) throws IOException {
    PolicyChange change = of(ProtectVm.of(vm).build(), context);
    if (!change.before.isDefault(Setting.KEEP)) {
      change.isAdopted = true;
      ProtectionPlan.requireOk(change.run(true));
    }
  }

  static ProtectionReport protect(ProtectVm request, OperationContext context) throws IOException {
    if (!request.forgetDisk().isEmpty()) {
      return DiskRemoval.plan(request, context).run(request.dryRun());
    }
    return protect(request, context, () -> {});
  }

  /// @param beforeSnapshot see [ProtectionPlan#beforeSnapshot]
  static ProtectionReport protect(
      ProtectVm request, OperationContext context, Runnable beforeSnapshot) throws IOException {
    return of(request, context).run(false, beforeSnapshot);
  }

  static ProtectionPlan plan(ProtectVm request, OperationContext context) throws IOException {
    return new ProtectionPlanner(of(request, context), false).plan();
  }

  private static PolicyChange of(ProtectVm request, OperationContext context) throws IOException {
    Resolved now = new PolicyResolver(context).of(request.vm(), !request.unset().isEmpty());
    PolicyChange change = new PolicyChange(context, request, now);
    change.namesRetention = change.given.isSet(Setting.DEST_KEEP);
    return change;
  }

  /// The same change, once the planner has found the VM of a domain.
  PolicyChange forVm(String vm) {
    if (vm.equals(now.vm())) {
      return this;
    }
    Resolved known = new PolicyResolver(context).withVm(now, vm);
    PolicyChange change = new PolicyChange(context, request, known, given, isRestore);
    change.namesRetention = namesRetention;
    change.freesMirrors = freesMirrors;
    change.forecast = forecast;
    change.histories = histories;
    return change;
  }

  /// The same change with `leaveDisks`.
  PolicyChange inPlace() {
    PolicyChange change =
        new PolicyChange(
            context, request.toBuilder().leaveDisks(true).build(), now, given, isRestore);
    change.namesRetention = namesRetention;
    change.freesMirrors = freesMirrors;
    change.forecast = forecast;
    change.histories = histories;
    return change;
  }

  /// True if the request names a domain without disks.
  boolean isDiskless() {
    String vm = now.vm();
    VmDirectory.Guest guest =
        vm == null ? null : context.internals().vmDirectory().guest(vm).orElse(null);
    try {
      return (vm == null || guest != null || now.domain() != null)
          && Optional.ofNullable(now.domain())
              .or(() ->
                  context
                      .internals()
                      .mirrors()
                      .domain(
                          guest != null
                              ? guest.address()
                              : VmAddresses.LIBVIRT
                                  + new LibvirtDomains(context).qualify(request.vm())))
              .filter(new PolicyResolver(context)::isDiskless)
              .isPresent();
    } catch (RefusedException _) {
      // The plan reports a hypervisor that cannot be reached.
      return false;
    }
  }

  private static Set<Setting<?>> unset(ProtectVm request, Policy given, boolean hasRule) {
    List<Setting<?>> removable = Setting.all().stream().filter(it -> it != Setting.DISKS).toList();
    Set<Setting<?>> unset = RequestSettings.unset(request.unset(), removable, ALL, given);
    if (unset.contains(Setting.KEEP) && !hasRule) {
      throw ApiException.usage(
          "no rule applies to VM '%s', so it needs a retention of its own".formatted(request.vm()),
          "to end its protection: varve vm protect %s --off".formatted(ShellWord.of(request.vm())));
    }
    if (request.unset().contains(ALL)) {
      Setting.INHERITABLE.stream()
          .filter(each -> !given.isSet(each) && (hasRule || each != Setting.KEEP))
          .forEach(unset::add);
    }
    return unset;
  }

  /// True if the request or the rule asks for mirrors. A first request with a retention or a pool
  /// decides about the disks, as it does without a rule.
  boolean asksForMirrors() {
    Mirrors.Domain domain = now.domain();
    return request.leaveDisks()
        || Boolean.TRUE.equals(request.direct())
        || (membership != null
            && now.records().mirrors() == null
            && domain != null
            && !domain.inPools()
            && !given.isSet(Setting.KEEP)
            && request.pool() == null);
  }

  /// The pool for new mirrors; null to use the only one.
  @Nullable String mirrorPool() {
    return request.pool() == null && now.records().mirrors() == null ? rulePool() : request.pool();
  }

  /// Null without a rule, or if its pool could not have mirrors.
  @Nullable String rulePool() {
    String pool = membership == null ? null : membership.rule().pool();
    return pool == null || RecordsPool.isHidden(pool, context) ? null : pool;
  }

  Exclusions exclusions() {
    Exclusions typed = Exclusions.of(request.exclude());
    return new Exclusions(typed.devices(), typed.replace() || unset.contains(Setting.EXCLUDE));
  }

  /// True if a setting changes, or is given again, which repeats its step.
  boolean touches(Setting<?> setting) {
    return given.isSet(setting) || !before.agrees(after, setting);
  }

  private Policy wanted() {
    Policy inherited = membership == null ? Policy.DEFAULT : RequestSettings.of(membership.rule());
    boolean inPlace = asksForMirrors() || now.records().mirrors() != null;
    Policy policy =
        before.with(
            Setting.DISKS,
            inPlace ? Setting.Disks.IN_PLACE : Setting.Disks.IN_POOL,
            SettingOrigin.VM);
    for (Setting<?> setting : Setting.all()) {
      if (membership != null && membership.overrides().adds(setting)) {
        policy =
            policy.from(Overrides.sum(membership.overrides().added(), setting, inherited), setting);
      } else if (given.isSet(setting)) {
        policy = policy.from(withInterval(given, before), setting);
      } else if (unset.contains(setting) || inherits(setting)) {
        policy = policy.from(inherited, setting);
      }
    }
    // The boot tests of the rule would fail for a domain that has nothing to boot from.
    if (inherits(Setting.TEST_BOOT) && !policy.isDefault(Setting.TEST_BOOT) && isDiskless()) {
      policy = policy.from(Policy.DEFAULT, Setting.TEST_BOOT);
    }
    Set<Mirrors.Exclusion> earlier =
        exclusions().replace() ? Set.of() : before.get(Setting.EXCLUDE);
    Stream<Mirrors.Exclusion> added =
        exclusions().devices().stream()
            .filter(device -> earlier.stream().noneMatch(each -> each.device().equals(device)))
            .map(device -> new Mirrors.Exclusion(device, null));
    return policy
        .withoutIneffective()
        .with(
            Setting.EXCLUDE,
            Setting.ordered(Stream.concat(earlier.stream(), added)),
            SettingOrigin.VM);
  }

  private boolean inherits(Setting<?> setting) {
    return membership != null
        && setting.scope() == Setting.Scope.RULE
        && !membership.own().contains(setting);
  }

  /// True if a policy has all that the VM is to inherit.
  boolean isInherited(Policy actual) {
    return Setting.all().stream()
        .filter(it -> inherits(it) || (membership != null && membership.overrides().adds(it)))
        .allMatch(it -> actual.agrees(after, it));
  }

  /// @param inUpkeep only store the settings, because upkeep does the work
  ProtectionReport run(boolean inUpkeep) throws IOException {
    return run(inUpkeep, () -> {});
  }

  private ProtectionReport run(boolean inUpkeep, Runnable beforeSnapshot) throws IOException {
    ProtectionPlan plan = new ProtectionPlanner(this, inUpkeep).plan();
    plan.beforeSnapshot = beforeSnapshot;
    ProtectionReport report =
        membership == null || request.dryRun()
            ? plan.run(request.dryRun())
            : runAsMember(plan, membership);
    if (!inUpkeep && !request.dryRun()) {
      MirrorSettings.update(context, vm -> vm.name().equals(report.vm()));
    }
    return report;
  }

  private ProtectionReport runAsMember(ProtectionPlan plan, Membership member) throws IOException {
    VmDirectory directory = context.internals().vmDirectory();
    member.begin(directory.id(plan.vm()).orElse(null));
    ProtectionReport report = plan.run(false);
    Policy actual = new PolicyResolver(context).stored(plan.vm());
    // Upkeep repeats a failed snapshot, transfer or boot test by itself.
    boolean complete =
        isInherited(actual)
            && report.steps().stream()
                .noneMatch(
                    step -> step.part() == ProtectionPart.RETENTION && step.problem() != null);
    // Another domain may have continued the VM's history.
    String domain = directory.guest(plan.vm()).map(VmDirectory.Guest::uuid).orElse(member.domain());
    new Membership(member.store(), member.rule(), domain, member.overrides(), false)
        .finish(directory.id(plan.vm()).orElse(null), actual, complete);
    return report;
  }
}

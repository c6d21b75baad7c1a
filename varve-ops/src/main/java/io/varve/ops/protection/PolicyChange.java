// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingChange;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.schedule.MirrorSettings;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Computes the policy that a request gives a VM, and applies the difference. The rule for all
/// domains sends a request without settings.
final class PolicyChange {
  private static final String ALL = "all";

  private final OperationContext context;
  private final ProtectVm request;
  private final PolicyResolver.Resolved now;
  private final Map<ProtectionSetting, List<String>> given;
  private final Set<ProtectionSetting> unset;

  /// With the overrides that the VM will have.
  private final @Nullable Membership membership;

  private final Policy wanted;
  private Runnable beforeSnapshot = () -> {};
  private boolean namesRetention;

  PolicyChange(OperationContext context, ProtectVm request, PolicyResolver.Resolved now) {
    this.context = context;
    this.request = request;
    this.now = now;
    this.given = RequestSettings.of(request);
    this.unset = unset(request, given.keySet(), now.membership() != null);
    Membership before = now.membership();
    Set<ProtectionSetting> own = EnumSet.noneOf(ProtectionSetting.class);
    if (before != null) {
      own.addAll(before.own());
      own.addAll(given.keySet());
      own.retainAll(Policy.INHERITABLE);
      own.removeAll(unset);
    }
    this.membership = before == null ? null : before.withOwn(own);
    this.wanted = wanted();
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
    PolicyResolver.Resolved now =
        new PolicyResolver(context).of(request.vm(), !request.unset().isEmpty());
    PolicyChange change = new PolicyChange(context, request, now);
    change.beforeSnapshot = beforeSnapshot;
    return change.namingRetention(request.destKeep() != null).run(false);
  }

  /// @param names the user has named the retention at the destinations for this VM, so it may
  ///   shorten the one that they record. Never true for a restore, or for a VM that is new to a
  ///   rule
  PolicyChange namingRetention(boolean names) {
    namesRetention = names;
    return this;
  }

  private static Set<ProtectionSetting> unset(
      ProtectVm request, Set<ProtectionSetting> given, boolean hasRule) {
    Set<ProtectionSetting> unset =
        RequestSettings.named(
            request.unset(), EnumSet.complementOf(EnumSet.of(ProtectionSetting.DISKS)), ALL);
    RequestSettings.requireDisjoint(given, unset);
    if (unset.contains(ProtectionSetting.KEEP) && !hasRule) {
      throw ApiException.usage(
          "no rule applies to VM '%s', so it needs a retention of its own".formatted(request.vm()),
          "to end its protection: varve vm protect %s --off".formatted(ShellWord.of(request.vm())));
    }
    if (request.unset().contains(ALL)) {
      Policy.INHERITABLE.stream()
          .filter(name -> !given.contains(name) && (hasRule || name != ProtectionSetting.KEEP))
          .forEach(unset::add);
    }
    return unset;
  }

  /// A first request with a retention or a pool decides about the disks, as it does without a rule.
  private boolean leavesDisks() {
    Mirrors.Domain domain = now.domain();
    return request.leaveDisks()
        || now.records().mirrors() != null
        || (membership != null
            && domain != null
            && !domain.inPools()
            && request.keep() == null
            && request.pool() == null);
  }

  private Policy wanted() {
    Policy inherited = membership == null ? Policy.DEFAULT : RequestSettings.of(membership.rule());
    Policy policy =
        now.policy()
            .with(
                ProtectionSetting.DISKS,
                leavesDisks() ? Policy.IN_PLACE : Policy.IN_POOL,
                SettingOrigin.VM);
    for (ProtectionSetting name : ProtectionSetting.values()) {
      List<String> values = given.get(name);
      if (values != null) {
        // Repeating a retention keeps the interval that `schedule set` has given it.
        boolean repeats =
            name == ProtectionSetting.KEEP
                && !values.isEmpty()
                && policy.values(name).containsAll(values);
        policy = repeats ? policy : policy.with(name, values, SettingOrigin.VM);
      } else if (unset.contains(name) || inherits(name)) {
        policy = policy.with(inherited.get(name));
      }
    }
    for (ProtectionSetting name : Policy.INHERITABLE) {
      if (!policy.applies(name)) {
        policy = policy.with(Policy.DEFAULT.get(name));
      }
    }
    Exclusions exclusions = Exclusions.of(request.exclude());
    List<String> earlier =
        exclusions.replace() ? List.of() : policy.values(ProtectionSetting.EXCLUDE);
    Stream<String> added =
        exclusions.devices().stream()
            .filter(device -> earlier.stream().noneMatch(each -> each.startsWith(device + " ")));
    return policy.with(
        ProtectionSetting.EXCLUDE,
        Stream.concat(earlier.stream(), added).toList(),
        SettingOrigin.VM);
  }

  private boolean inherits(ProtectionSetting name) {
    return membership != null
        && Policy.INHERITABLE.contains(name)
        && !membership.own().contains(name);
  }

  /// True if a policy has all that the VM is to inherit.
  boolean isInherited(Policy actual) {
    return Policy.INHERITABLE.stream()
        .filter(this::inherits)
        .allMatch(name -> actual.has(name, wanted.values(name)));
  }

  /// The request with every setting that changes. Its `unset` lists those that it did not give.
  private ProtectVm complete() {
    ProtectVm.Builder complete = request.toBuilder();
    List<String> replaced = new ArrayList<>();
    for (SettingChange change : now.policy().changesTo(wanted)) {
      ProtectionSetting name = change.setting();
      if (!given.containsKey(name)
          && name != ProtectionSetting.DISKS
          && name != ProtectionSetting.EXCLUDE) {
        RequestSettings.set(complete, name, change.to());
        replaced.add(Enums.word(name));
      }
    }
    if (unset.contains(ProtectionSetting.EXCLUDE)) {
      complete.exclude(
          Stream.concat(Stream.of(RequestSettings.NONE), request.exclude().stream()).toList());
    }
    if (membership != null && leavesDisks() && now.records().mirrors() == null) {
      complete
          .leaveDisks(true)
          .pool(request.pool() == null ? membership.rule().pool() : request.pool());
    }
    return complete.unset(replaced).build();
  }

  /// @param inUpkeep only store the settings, because the running upkeep does the work
  ProtectionReport run(boolean inUpkeep) throws IOException {
    ProtectionReport report = apply(inUpkeep);
    if (!inUpkeep && !request.dryRun()) {
      MirrorSettings.update(context, vm -> vm.name().equals(report.vm()));
    }
    return report;
  }

  private ProtectionReport apply(boolean inUpkeep) throws IOException {
    ProtectionPlan plan =
        new ProtectionPlanner(complete(), request, context, inUpkeep, namesRetention).plan();
    plan.beforeSnapshot = beforeSnapshot;
    PolicyResolver resolver = new PolicyResolver(context);
    // Only the planner may have found the VM of a domain.
    PolicyChange known =
        now.vm() == null && membership == null && resolver.isRegistered(plan.vm())
            ? new PolicyChange(context, request, resolver.of(plan.vm(), false))
            : this;
    if (!known.now.records().isUnprotected()) {
      plan.changes.addAll(known.now.policy().changesTo(known.wanted));
    }
    if (membership == null || request.dryRun()) {
      return plan.run(request.dryRun());
    }

    VmDirectory directory = context.internals().vmDirectory();
    membership.begin(directory.id(plan.vm()).orElse(null));
    ProtectionReport report = plan.run(false);
    Policy actual = resolver.stored(plan.vm());
    // Upkeep repeats a failed snapshot, transfer or boot test by itself.
    boolean complete =
        isInherited(actual)
            && report.steps().stream()
                .noneMatch(
                    step -> step.part() == ProtectionPart.RETENTION && step.problem() != null);
    // Another domain may have continued the VM's history.
    String domain =
        directory.guest(plan.vm()).map(VmDirectory.Guest::uuid).orElse(membership.domain());
    new Membership(membership.store(), membership.rule(), domain, membership.own(), false)
        .finish(directory.id(plan.vm()).orElse(null), actual, complete);
    return report;
  }
}

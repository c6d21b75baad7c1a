// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.PoolKind;
import io.varve.ops.OperationContext;
import io.varve.ops.policy.HostRules;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import io.varve.ops.pool.RecordsPool;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Set;

/// Changes and checks a rule for all domains.
final class HostRuleEdit {
  private static final String EXCEPT = "except";

  private HostRuleEdit() {}

  /// The rule after a request.
  ///
  /// @param checksDestinations false for a restored rule, whose destinations may not be confirmed
  static ProtectHost merge(
      ProtectHost request, HostRules store, OperationContext context, boolean checksDestinations)
      throws IOException {
    Policy given = RequestSettings.given(request, SettingOrigin.RULE);
    List<Setting<?>> removable =
        Setting.INHERITABLE.stream().filter(each -> each != Setting.KEEP).toList();
    Set<Setting<?>> unset = RequestSettings.unset(request.unset(), removable, EXCEPT, given);
    ProtectHost stored = store.rule().orElse(request);
    given =
        RequestSettings.withDefaultTracking(
            given,
            store.rule().map(RequestSettings::of).orElse(Policy.DEFAULT),
            unset,
            SettingOrigin.RULE);
    // A rule has its settings for mirrors whether or not a VM uses them.
    Policy policy =
        RequestSettings.of(stored).with(Setting.DISKS, Setting.Disks.IN_PLACE, SettingOrigin.RULE);
    for (Setting<?> setting : Setting.INHERITABLE) {
      if (unset.contains(setting) || given.isSet(setting)) {
        policy = policy.from(given, setting);
      }
    }
    if (policy.isDefault(Setting.KEEP)) {
      throw ApiException.usage(
          "`keep` must say which snapshots to keep",
          "write: `keep` 7d for a week of daily snapshots");
    }
    RequestSettings.requireEffect(given, policy);
    PlacementSteps placement = PlacementSteps.of(policy, context);
    if (checksDestinations) {
      placement.requireDestinations(policy.values(Setting.TO), null);
    }
    List<String> except =
        request.except().isEmpty() && !request.unset().contains(EXCEPT)
            ? stored.except()
            : request.except();
    String pool = request.pool() == null ? stored.pool() : request.pool();
    if (request.pool() == null && pool != null && !placement.canStayIn(pool)) {
      pool = null;
    }
    return RequestSettings.withSettings(
        ProtectHost.of()
            .libvirt(store.libvirt())
            .except(except.equals(List.of(Setting.NONE)) ? List.of() : except)
            .pool(placement.choosePool(pool))
            .build(),
        policy.withoutIneffective());
  }

  /// Refuses a rule that would fail for every domain. Returns the steps that it needs even without
  /// any.
  static ProtectionPlan check(ProtectHost rule, OperationContext context) throws IOException {
    if (context.cluster().isPresent()) {
      throw ProtectionPlan.failure(
          "a host of a cluster cannot have a rule for all domains", "Protect each VM by its name.");
    }
    String pool = Objects.requireNonNull(rule.pool());
    boolean direct = Boolean.TRUE.equals(rule.direct());
    if (!(direct && RecordsPool.isMissing(pool, context))
        && context.varve().pools().show(pool).kind() != PoolKind.VIRTUAL) {
      throw ApiException.usage(
          "`pool` must be on virtual storage", "create one: varve pool create NAME DIR");
    }
    new ReplicaSteps(
            context,
            new ProtectionPlan(""),
            List.of(pool),
            Integer.MAX_VALUE,
            RequestSettings.of(rule).get(Setting.AWAY))
        .add(rule.to(), List.of());
    ProtectionPlan plan = new ProtectionPlan("");
    ProtectionPlanner.timer(plan, context);
    return plan;
  }
}

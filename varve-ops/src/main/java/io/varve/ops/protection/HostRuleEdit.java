// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.schedule.SetSchedule;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.relocate.RelocateHandlers;
import io.varve.ops.schedule.ScheduleHandlers;
import java.io.IOException;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/// Changes and checks a rule for all domains.
final class HostRuleEdit {
  private static final String EXCEPT = "except";

  private HostRuleEdit() {}

  /// The rule after a request.
  static ProtectHost merge(ProtectHost given, HostRules store, OperationContext context)
      throws IOException {
    Set<ProtectionSetting> removable = EnumSet.copyOf(Policy.INHERITABLE);
    removable.remove(ProtectionSetting.KEEP);
    Set<ProtectionSetting> unset = RequestSettings.named(given.unset(), removable, EXCEPT);
    Map<ProtectionSetting, List<String>> changed =
        RequestSettings.of(RequestSettings.asRequest(given));
    RequestSettings.requireDisjoint(changed.keySet(), unset);

    ProtectHost stored = store.rule().orElse(given);
    Policy policy = RequestSettings.of(stored);
    for (ProtectionSetting name : Policy.INHERITABLE) {
      if (unset.contains(name) || changed.containsKey(name)) {
        policy = policy.with(name, changed.getOrDefault(name, List.of()), SettingOrigin.RULE);
      }
    }
    // A stored setting ends with the one that it depends on. One that is given is refused later.
    ProtectVm.Builder merged = ProtectVm.of("");
    for (ProtectionSetting name : Policy.INHERITABLE) {
      boolean obsolete =
          Set.of(
                      ProtectionSetting.AT,
                      ProtectionSetting.DEST_KEEP,
                      ProtectionSetting.AWAY,
                      ProtectionSetting.PATTERN)
                  .contains(name)
              && !policy.applies(name)
              && !changed.containsKey(name);
      if (!obsolete && !policy.values(name).isEmpty()) {
        RequestSettings.set(merged, name, policy.values(name));
      }
    }
    ProtectVm settings = merged.build();
    RequestSettings.requireDestinations(RequestSettings.away(given.away()), settings.to());
    List<String> except =
        given.except().isEmpty() && !given.unset().contains(EXCEPT)
            ? stored.except()
            : given.except();
    return ProtectHost.of()
        .libvirt(store.libvirt())
        .except(except.equals(List.of(RequestSettings.NONE)) ? List.of() : except)
        .keep(settings.keep())
        .to(settings.to())
        .destKeep(settings.destKeep())
        .testBoot(settings.testBoot())
        .pattern(settings.pattern())
        .pool(
            RelocateHandlers.poolOrOnly(
                given.pool() == null ? stored.pool() : given.pool(), context))
        .at(settings.at())
        .quiesce(settings.quiesce())
        .bitmaps(settings.bitmaps())
        .plainMirror(settings.plainMirror())
        .away(settings.away())
        .build();
  }

  /// Refuses a rule that would fail for every domain. Returns the steps that it needs even without
  /// any.
  static ProtectionPlan check(ProtectHost rule, OperationContext context) throws IOException {
    if (context.cluster().isPresent()) {
      throw ProtectionPlan.failure(
          "a host of a cluster cannot have a rule for all domains", "Protect each VM by its name.");
    }
    String pool = Objects.requireNonNull(rule.pool());
    if (context.varve().pools().show(pool).kind() != PoolKind.VIRTUAL) {
      throw ApiException.usage(
          "`pool` must be on virtual storage", "create one: varve pool create NAME DIR");
    }
    if (rule.keep() == null
        || ScheduleHandlers.merged(
                new SetSchedule(pool, rule.keep(), null, null, null, rule.quiesce(), rule.at()),
                ScheduleSubject.pool(pool),
                null)
            .keep()
            .isNone()) {
      throw ApiException.usage(
          "`keep` must say which snapshots to keep",
          "write: `keep` 7d for a week of daily snapshots");
    }
    if (rule.destKeep() != null
        && HistorySteps.parse(rule.destKeep()) != null
        && ReplicaSteps.wanted(rule.to(), List.of()).isEmpty()) {
      throw ApiException.usage(
          "`destKeep` needs a destination", "add: `to` POOL, HOST:POOL or repo::NAME");
    }
    if (rule.pattern() != null && rule.testBoot() == null) {
      throw ApiException.usage("`pattern` needs `testBoot`", "write: `testBoot` 1w");
    }

    new ReplicaSteps(
            context,
            new ProtectionPlan(""),
            List.of(pool),
            Integer.MAX_VALUE,
            RequestSettings.away(rule.away()))
        .add(rule.to(), List.of());
    ProtectionPlan plan = new ProtectionPlan("");
    ProtectionPlanner.timer(plan, context);
    return plan;
  }
}

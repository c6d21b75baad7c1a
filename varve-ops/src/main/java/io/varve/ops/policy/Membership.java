// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.Mirrors;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// How the rule for all domains applies to one domain.
///
/// @param domain its UUID
/// @param ended the user has ended its protection, so the rule does not set it up again
public record Membership(
    HostRules store, ProtectHost rule, String domain, Overrides overrides, boolean ended) {
  /// @param found needed only if the domain may continue the history of another
  static Membership of(
      HostRules store,
      ProtectHost rule,
      String domain,
      Mirrors.@Nullable Domain found,
      ProtectionRecords records)
      throws IOException {
    HostRules.Member member = store.member(domain).orElse(null);
    if (member == null && found != null) {
      member = store.inherited(found);
    }
    boolean ended =
        records.isUnprotected() && member != null && (member.ended() || member.summary() != null);
    return new Membership(store, rule, domain, overrides(member, records, rule), ended);
  }

  private static Overrides overrides(
      HostRules.@Nullable Member member, ProtectionRecords records, ProtectHost rule) {
    if (records.isUnprotected()) {
      // After a release or a restore, the overrides have ended with the protection.
      return Overrides.NONE;
    }
    Policy actual = records.policy(SettingOrigin.VM);
    if ((records.schedule() == null && !records.schedulesOf(ScheduleSubject.Kind.DISK).isEmpty())
        // A restore reserves a domain as ended, without overrides.
        || (member != null && member.ended() && !member.overrides().own().isEmpty())
        || (member != null
            && member.summary() != null
            && !member.summary().equals(summary(records)))) {
      return Overrides.ALL;
    }
    if (member == null) {
      return Overrides.of(actual);
    }
    Policy inherited = RequestSettings.of(rule);
    Overrides overrides = member.overrides();
    Policy applied = member.applied();
    for (Setting<?> setting : Setting.INHERITABLE) {
      if (applied != null && setting.appliesIn(actual) && !actual.agrees(applied, setting)) {
        overrides = changed(overrides, setting, actual, applied, inherited);
      }
      if (overrides.own().contains(setting)
          && !overrides.adds(setting)
          && Overrides.covers(actual, setting, inherited)) {
        overrides = overrides.with(setting, actual);
      }
    }
    return member.summary() != null && !rule.plainMirror() && actual.get(Setting.PLAIN_MIRROR)
        ? overrides.replacing(Setting.PLAIN_MIRROR)
        : overrides;
  }

  /// Takes in a setting that another command has changed, such as `schedule set`.
  private static Overrides changed(
      Overrides overrides, Setting<?> setting, Policy actual, Policy applied, Policy rule) {
    if (actual.agrees(rule, setting) && !overrides.own().contains(setting)) {
      return overrides;
    }
    if (setting != Setting.TO) {
      return overrides.with(setting, actual);
    }
    Set<String> now = actual.get(Setting.TO);
    Set<String> ofRule = rule.get(Setting.TO);
    if (applied.get(Setting.TO).stream().anyMatch(to -> ofRule.contains(to) && !now.contains(to))) {
      return overrides.replacing(setting);
    }
    Set<String> own =
        Setting.ordered(
            now.stream()
                .filter(
                    to -> !ofRule.contains(to) || overrides.added().get(Setting.TO).contains(to)));
    return overrides.own().contains(setting) && !overrides.adds(setting)
        ? overrides
        : overrides.with(setting, actual.with(Setting.TO, own, SettingOrigin.VM));
  }

  /// The settings that the VM has itself.
  public Set<Setting<?>> own() {
    return overrides.own();
  }

  /// The text in which 0.2.0 stored the settings that the rule had left.
  private static String summary(ProtectionRecords records) {
    List<String> parts = new ArrayList<>(new TreeSet<>(records.to()));
    Optional.ofNullable(records.schedule())
        .ifPresent(each ->
            parts.add(
                "keep=%s every=%s at=%s quiesce=%s dest-keep=%s"
                    .formatted(
                        each.keep(),
                        each.every(),
                        each.at(),
                        each.quiesce(),
                        each.history().destKeep())));
    Optional.ofNullable(records.bootTest())
        .ifPresent(test ->
            parts.add("test-boot=%s pattern=%s".formatted(test.every(), test.spec().pattern())));
    if (records.mirrors() != null && records.mirrors().bitmaps()) {
      parts.add("bitmaps");
    }
    // It wrote the months of a retention as `m`.
    return String.join(" ", parts).replaceAll("(keep=\\S*\\d)mo", "$1m");
  }

  /// True if the rule has nothing to set: the VM overrides everything, or has no schedule.
  public boolean isIndependent(Policy policy) {
    return ended
        || (own().containsAll(Setting.INHERITABLE)
            && Overrides.ADDITIVE.stream().noneMatch(overrides::adds))
        || (own().contains(Setting.KEEP)
            && !overrides.adds(Setting.KEEP)
            && policy.isDefault(Setting.KEEP));
  }

  public Membership with(Overrides changed) {
    return new Membership(store, rule, domain, changed, false);
  }

  /// Records the overrides before the settings change, so that a kill cannot confuse the two.
  public void begin(@Nullable UUID vm) throws IOException {
    store.record(domain, new HostRules.Member(null, vm, false, overrides, null, null));
  }

  /// @param complete false if upkeep has to apply the rule again
  public void finish(@Nullable UUID vm, Policy actual, boolean complete) throws IOException {
    store.record(
        domain,
        new HostRules.Member(
            complete ? HostRules.version(rule) : null,
            vm,
            ended,
            ended ? Overrides.ALL : overrides,
            actual,
            null));
  }
}

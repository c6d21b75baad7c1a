// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.view.Mirrors;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// How the rule for all domains applies to one domain.
///
/// @param domain its UUID
/// @param own the settings that its VM overrides
/// @param ended the user has ended its protection, so the rule does not set it up again
record Membership(
    HostRules store, ProtectHost rule, String domain, Set<ProtectionSetting> own, boolean ended) {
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
    return new Membership(store, rule, domain, own(member, records, rule), ended);
  }

  private static Set<ProtectionSetting> own(
      HostRules.@Nullable Member member, ProtectionRecords records, ProtectHost rule) {
    Set<ProtectionSetting> own = EnumSet.noneOf(ProtectionSetting.class);
    if (records.isUnprotected()) {
      // After a release or a restore, the overrides have ended with the protection.
      return own;
    }
    if (member == null
        || !records.ofDisks().isEmpty()
        || (member.summary() != null && !member.summary().equals(summary(records)))) {
      return Policy.INHERITABLE;
    }
    own.addAll(member.own());
    Policy actual = Policy.of(records.values(), SettingOrigin.VM);
    Policy applied = member.applied();
    if (applied != null) {
      Policy.INHERITABLE.stream()
          .filter(name -> actual.applies(name) && !actual.has(name, applied.values(name)))
          .forEach(own::add);
    } else if (!rule.plainMirror()
        && actual.has(ProtectionSetting.PLAIN_MIRROR, Policy.YES)
        && member.summary() != null) {
      own.add(ProtectionSetting.PLAIN_MIRROR);
    }
    return own;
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
    return String.join(" ", parts);
  }

  /// True if the rule has nothing to set: the VM overrides everything, or has no schedule.
  boolean isIndependent(Policy policy) {
    return ended
        || own.containsAll(Policy.INHERITABLE)
        || (own.contains(ProtectionSetting.KEEP)
            && policy.values(ProtectionSetting.KEEP).isEmpty());
  }

  Membership withOwn(Set<ProtectionSetting> changed) {
    return new Membership(store, rule, domain, changed, false);
  }

  /// Records the overrides before the settings change, so that a kill cannot confuse the two.
  void begin(@Nullable UUID vm) throws IOException {
    store.record(domain, new HostRules.Member(null, vm, false, own, null, null));
  }

  /// @param complete false if upkeep has to apply the rule again
  void finish(@Nullable UUID vm, Policy actual, boolean complete) throws IOException {
    store.record(
        domain,
        new HostRules.Member(
            complete ? HostRules.version(rule) : null,
            vm,
            ended,
            ended ? Policy.INHERITABLE : own,
            actual,
            null));
  }
}

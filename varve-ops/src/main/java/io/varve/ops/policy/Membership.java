// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.Mirrors;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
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
public record Membership(
    HostRules store, ProtectHost rule, String domain, Set<Setting<?>> own, boolean ended) {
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

  private static Set<Setting<?>> own(
      HostRules.@Nullable Member member, ProtectionRecords records, ProtectHost rule) {
    Set<Setting<?>> own = new HashSet<>();
    if (records.isUnprotected()) {
      // After a release or a restore, the overrides have ended with the protection.
      return own;
    }
    if (member == null
        || (records.schedule() == null && !records.schedulesOf(ScheduleSubject.Kind.DISK).isEmpty())
        || (member.summary() != null && !member.summary().equals(summary(records)))) {
      return Set.copyOf(Setting.INHERITABLE);
    }
    own.addAll(member.own());
    Policy actual = records.policy(SettingOrigin.VM);
    Policy applied = member.applied();
    if (applied != null) {
      Setting.INHERITABLE.stream()
          .filter(each -> each.appliesIn(actual) && !actual.agrees(applied, each))
          .forEach(own::add);
    } else if (!rule.plainMirror()
        && actual.get(Setting.PLAIN_MIRROR)
        && member.summary() != null) {
      own.add(Setting.PLAIN_MIRROR);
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
  public boolean isIndependent(Policy policy) {
    return ended
        || own.containsAll(Setting.INHERITABLE)
        || (own.contains(Setting.KEEP) && policy.isDefault(Setting.KEEP));
  }

  public Membership withOwn(Set<Setting<?>> changed) {
    return new Membership(store, rule, domain, changed, false);
  }

  /// Records the overrides before the settings change, so that a kill cannot confuse the two.
  public void begin(@Nullable UUID vm) throws IOException {
    store.record(domain, new HostRules.Member(null, vm, false, own, null, null));
  }

  /// @param complete false if upkeep has to apply the rule again
  public void finish(@Nullable UUID vm, Policy actual, boolean complete) throws IOException {
    store.record(
        domain,
        new HostRules.Member(
            complete ? HostRules.version(rule) : null,
            vm,
            ended,
            ended ? Set.copyOf(Setting.INHERITABLE) : own,
            actual,
            null));
  }
}

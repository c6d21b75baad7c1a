// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/// The settings in which a VM differs from the rule for all domains. Its retention and its
/// destinations add to the rule's, and any other setting replaces the rule's.
///
/// A setting that could add but has no value in `added` replaces the rule's too. That is left by a
/// restore that may not write to the rule's destinations, by `replica forget` or `--to none`, and
/// by 0.4.0. The status reports it.
///
/// @param added the VM's part of those that add
public record Overrides(Set<Setting<?>> own, Policy added) {
  public static final Overrides NONE = new Overrides(Set.of(), Policy.DEFAULT);
  static final Overrides ALL = new Overrides(Set.copyOf(Setting.INHERITABLE), Policy.DEFAULT);
  static final List<Setting<?>> ADDITIVE = List.of(Setting.KEEP, Setting.TO, Setting.DEST_KEEP);

  /// Those of a VM that was protected before the rule. It keeps its mirrors.
  static Overrides of(Policy actual) {
    Overrides overrides = NONE;
    for (Setting<?> setting : Setting.INHERITABLE) {
      boolean ofMirrors = setting == Setting.DIRECT || setting == Setting.BITMAPS;
      if (!actual.isDefault(setting) || (ofMirrors && setting.appliesIn(actual))) {
        overrides = overrides.with(setting, actual);
      }
    }
    return overrides;
  }

  public boolean adds(Setting<?> setting) {
    return added.isSet(setting);
  }

  /// With the value of a policy as the VM's own.
  public Overrides with(Setting<?> setting, Policy values) {
    return new Overrides(
        replacing(setting).own,
        ADDITIVE.contains(setting) ? added.from(values, setting, SettingOrigin.VM) : added);
  }

  /// With a setting in which the rule has no part.
  public Overrides replacing(Setting<?> setting) {
    Set<Setting<?>> changed = new HashSet<>(own);
    changed.add(setting);
    return new Overrides(changed, added.from(Policy.DEFAULT, setting));
  }

  public Overrides without(Setting<?> setting) {
    Set<Setting<?>> changed = new HashSet<>(own);
    changed.remove(setting);
    return new Overrides(changed, added.from(Policy.DEFAULT, setting));
  }

  /// True if a policy has all that the rule would add to a setting.
  public static boolean covers(Policy policy, Setting<?> setting, Policy rule) {
    return sum(policy, setting, rule).agrees(policy, setting);
  }

  /// A policy in which the rule's value is added to one setting.
  public static Policy sum(Policy own, Setting<?> setting, Policy rule) {
    if (setting == Setting.TO) {
      return own.with(
          Setting.TO,
          Setting.ordered(
              Stream.concat(own.get(Setting.TO).stream(), rule.get(Setting.TO).stream())),
          SettingOrigin.VM);
    }
    if (setting == Setting.KEEP) {
      return own.with(
          Setting.KEEP, sum(own.get(Setting.KEEP), rule.get(Setting.KEEP)), SettingOrigin.VM);
    }
    return setting == Setting.DEST_KEEP
        ? own.with(Setting.DEST_KEEP, destKeep(own, rule), SettingOrigin.VM)
        : own;
  }

  private static Setting.Retention sum(Setting.Retention own, Setting.Retention rule) {
    if (own.keep().isNone()) {
      return rule;
    }
    Cadence every =
        Collections.min(
            List.of(own.every(), rule.every()),
            Comparator.comparing(each -> each.unit().getDuration().multipliedBy(each.count())));
    return new Setting.Retention(sum(own.keep(), rule.keep()), every);
  }

  private static Keep sum(Keep own, Keep rule) {
    return own.covers(rule) ? own : own.union(rule);
  }

  /// Here, [Keep#NONE] keeps everything.
  private static Optional<Keep> destKeep(Policy policy, Policy rule) {
    Optional<Keep> own = policy.get(Setting.DEST_KEEP);
    if (own.isEmpty() || rule.isDefault(Setting.TO)) {
      return own.or(() -> rule.get(Setting.DEST_KEEP));
    }
    Keep least = rule.get(Setting.DEST_KEEP).orElse(rule.get(Setting.KEEP).keep());
    return own.map(keep -> keep.isNone() || least.isNone() ? Keep.NONE : sum(keep, least));
  }
}

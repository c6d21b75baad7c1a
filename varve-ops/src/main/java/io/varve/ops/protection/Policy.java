// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingChange;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/// The protection of a VM as one value: each setting with its values and its origin. The values are
/// written as on the command line, and are empty for the default.
public final class Policy {
  /// The settings that the rule for all domains can have.
  static final Set<ProtectionSetting> INHERITABLE =
      Collections.unmodifiableSet(
          EnumSet.complementOf(
              EnumSet.of(
                  ProtectionSetting.DISKS, ProtectionSetting.EXCLUDE, ProtectionSetting.TAKE_IN)));

  static final List<String> IN_PLACE = List.of("in-place");
  static final List<String> IN_POOL = List.of("in-pool");
  static final List<String> YES = List.of("yes");
  static final Policy DEFAULT = new Policy(Map.of());

  private final Map<ProtectionSetting, PolicySetting> settings;

  private Policy(Map<ProtectionSetting, PolicySetting> settings) {
    this.settings = settings;
  }

  /// The settings that have a value get this origin.
  static Policy of(Map<ProtectionSetting, List<String>> values, SettingOrigin origin) {
    Policy policy = DEFAULT;
    for (Map.Entry<ProtectionSetting, List<String>> each : values.entrySet()) {
      if (!each.getValue().isEmpty()) {
        policy = policy.with(each.getKey(), each.getValue(), origin);
      }
    }
    return policy;
  }

  public PolicySetting get(ProtectionSetting name) {
    return settings.getOrDefault(name, new PolicySetting(name, List.of(), SettingOrigin.DEFAULT));
  }

  public List<String> values(ProtectionSetting name) {
    return get(name).values();
  }

  public List<PolicySetting> all() {
    return Stream.of(ProtectionSetting.values()).map(this::get).toList();
  }

  Policy with(ProtectionSetting name, List<String> values, SettingOrigin origin) {
    return with(new PolicySetting(name, List.copyOf(values), origin));
  }

  Policy with(PolicySetting setting) {
    Map<ProtectionSetting, PolicySetting> changed = new EnumMap<>(ProtectionSetting.class);
    changed.putAll(settings);
    changed.put(setting.setting(), setting);
    return new Policy(changed);
  }

  /// True if a setting has these values, in any order.
  boolean has(ProtectionSetting name, List<String> values) {
    return Set.copyOf(values(name)).equals(Set.copyOf(values));
  }

  /// False for a setting that the others leave without an effect. Such a setting has no value.
  boolean applies(ProtectionSetting name) {
    return switch (name) {
      case AT -> !isHourly();
      case DEST_KEEP, AWAY -> !values(ProtectionSetting.TO).isEmpty();
      case PATTERN -> !values(ProtectionSetting.TEST_BOOT).isEmpty();
      case BITMAPS, PLAIN_MIRROR -> has(ProtectionSetting.DISKS, IN_PLACE);
      default -> true;
    };
  }

  /// See [ProtectionRecords#values] for the second value of the retention.
  private boolean isHourly() {
    List<String> keep = values(ProtectionSetting.KEEP);
    if (keep.isEmpty()) {
      return false;
    }
    Cadence every =
        keep.size() > 1
            ? Cadence.parse(keep.getLast().substring(ProtectionRecords.EVERY.length()))
            : Cadence.of(Keep.parse(keep.getFirst()));
    return every.unit().isTimeBased();
  }

  List<SettingChange> changesTo(Policy other) {
    return Stream.of(ProtectionSetting.values())
        .filter(name -> !has(name, other.values(name)))
        .map(name -> new SettingChange(name, values(name), other.values(name)))
        .toList();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.SettingChange;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.Schedule;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// The protection of a VM as one immutable value: each [Setting] with its value and its origin, and
/// the schedule that applies to each of its disks.
public final class Policy {
  public static final Policy DEFAULT = new Policy(Map.of(), Map.of());

  private record Entry(Object value, SettingOrigin origin) {}

  private final Map<Setting<?>, Entry> entries;
  private final Map<String, Schedule> schedules;

  private Policy(Map<Setting<?>, Entry> entries, Map<String, Schedule> schedules) {
    this.entries = entries;
    this.schedules = schedules;
  }

  /// The inverse of [#print]. The settings that have a value get this origin.
  public static Policy parse(Map<String, List<String>> values, SettingOrigin origin) {
    Policy policy = DEFAULT;
    for (Setting<?> setting : Setting.all()) {
      policy = policy.withParsed(setting, values.getOrDefault(setting.word(), List.of()), origin);
    }
    return policy.withoutDefaults();
  }

  /// The settings that have a value, by their names.
  public Map<String, List<String>> print() {
    Map<String, List<String>> values = new TreeMap<>();
    withoutDefaults().entries.keySet().forEach(each -> values.put(each.word(), values(each)));
    return values;
  }

  @SuppressWarnings("unchecked") // Only `with` adds an entry, and it checks the type.
  public <T> T get(Setting<T> setting) {
    Entry entry = entries.get(setting);
    return entry == null ? setting.fallback() : (T) entry.value;
  }

  public SettingOrigin origin(Setting<?> setting) {
    Entry entry = entries.get(setting);
    return entry == null ? SettingOrigin.DEFAULT : entry.origin;
  }

  /// True if something has set it, even to the value of its default.
  public boolean isSet(Setting<?> setting) {
    return origin(setting) != SettingOrigin.DEFAULT;
  }

  public boolean isDefault(Setting<?> setting) {
    return agrees(DEFAULT, setting);
  }

  public boolean agrees(Policy other, Setting<?> setting) {
    return get(setting).equals(other.get(setting));
  }

  /// See [Setting#print].
  public <T> List<String> values(Setting<T> setting) {
    return setting.print(get(setting));
  }

  /// The schedule of the disk, the VM or the pool, by the address of each disk that has one.
  public Map<String, Schedule> schedules() {
    return schedules;
  }

  public <T> Policy with(Setting<T> setting, T value, SettingOrigin origin) {
    Map<Setting<?>, Entry> changed = new HashMap<>(entries);
    changed.put(setting, new Entry(value, origin));
    return new Policy(changed, schedules);
  }

  /// With the value that another policy has.
  public <T> Policy from(Policy other, Setting<T> setting, SettingOrigin origin) {
    return with(setting, other.get(setting), origin);
  }

  /// With the value and the origin that another policy has.
  public Policy from(Policy other, Setting<?> setting) {
    return from(other, setting, other.origin(setting));
  }

  public <T> Policy withParsed(Setting<T> setting, List<String> values, SettingOrigin origin) {
    return with(setting, setting.parse(values), origin);
  }

  Policy withSchedules(Map<String, Schedule> changed) {
    return new Policy(entries, changed);
  }

  /// The settings that have the value of their default get that origin too.
  public Policy withoutDefaults() {
    Map<Setting<?>, Entry> changed = new HashMap<>(entries);
    changed.keySet().removeIf(this::isDefault);
    return new Policy(changed, schedules);
  }

  /// The settings that have no effect return to their default.
  public Policy withoutIneffective() {
    Map<Setting<?>, Entry> changed = new HashMap<>(entries);
    changed.keySet().removeIf(setting -> !setting.appliesIn(this));
    return new Policy(changed, schedules);
  }

  public List<PolicySetting> describe(Collection<Setting<?>> settings) {
    return settings.stream()
        .map(each -> new PolicySetting(each.name(), values(each), origin(each)))
        .toList();
  }

  /// The inheritable settings that have a value, as in `keep 7d; to usb`.
  public String summary() {
    return Setting.INHERITABLE.stream()
        .filter(each -> !isDefault(each))
        .map(each -> each.word() + " " + each.display(values(each)))
        .collect(Collectors.joining("; "));
  }

  public List<SettingChange> changesTo(Policy other) {
    return Setting.all().stream()
        .filter(each -> !agrees(other, each))
        .map(each -> new SettingChange(each.name(), values(each), other.values(each)))
        .toList();
  }
}

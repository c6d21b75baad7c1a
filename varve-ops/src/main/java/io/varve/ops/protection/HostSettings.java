// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.schedule.ScheduleScope;
import io.varve.ops.goal.StoredNetwork;
import io.varve.ops.goal.StoredPool;
import io.varve.ops.hook.HookOutline;
import io.varve.ops.json.ApiJson;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.Setting;
import io.varve.ops.policy.StoredSchedule;
import io.varve.ops.repository.RepositoryTarget;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/// What a host has set up for one VM, as its replicas and backups store it. See
/// docs/format/host-settings.md.
///
/// @param via the destination that stores this text, as the host named it
/// @param domain its UUID
/// @param policy the values of its [Policy], by the names of the settings
/// @param own those that the VM does not inherit
/// @param rule null if its libvirt connection has none
/// @param group the label that its schedule shares with those of other VMs; null for none
/// @param schedules the VM's own, and those of the disks that follow another; empty up to 0.3.0
/// @param pool the id of its first disk's pool; null up to 0.3.0
/// @param events null if there are none
/// @param storagePools libvirt's, as far as the VM uses them; empty up to 0.3.0
/// @param poolPaths the directories of the pools of its disks; empty up to 0.3.0
public record HostSettings(
    int format,
    String host,
    String via,
    String domain,
    boolean running,
    boolean autostart,
    Map<String, List<String>> policy,
    List<String> own,
    @Nullable ProtectHost rule,
    List<StoredNetwork> networks,
    List<HookOutline> hooks,
    @Nullable String group,
    List<StoredSchedule> schedules,
    @Nullable UUID pool,
    @Nullable VmEvents events,
    List<StoredPool> storagePools,
    List<String> poolPaths) {
  static final int FORMAT = 1;

  /// Reads an untrusted text, and replaces its control characters.
  ///
  /// @throws IllegalArgumentException if it is not valid
  public static HostSettings parse(String text) {
    try {
      JsonNode json = printable(ApiJson.mapper().readTree(text));
      if (json.path("format").asInt(0) != FORMAT) {
        throw new IllegalArgumentException("they need a newer version of Varve");
      }
      requireTexts(json, "host", "via", "domain");
      json.path("networks").forEach(each -> requireTexts(each, "name", "definition"));
      json.path("storagePools")
          .forEach(each -> requireTexts(each, "name", "type", "path", "mountPoint"));
      json.path("hooks").forEach(each -> requireTexts(each, "name", "on", "target"));
      json.path("schedules").forEach(each -> requireTexts(each, "scope", "keep", "every"));
      json.at("/events/reverts").forEach(each -> requireTimes(each, "at", "to", "last"));
      json.at("/events/deleted").forEach(each -> requireTexts(each, "domain"));
      json.at("/events/deleted").forEach(each -> requireTimes(each, "at"));
      if (!json.path("policy").isObject()
          || !json.path("policy").valueStream().allMatch(JsonNode::isArray)
          || !json.path("domain").asString().matches("[0-9a-f-]{36}")) {
        throw new IllegalArgumentException("their policy or UUID is not valid");
      }
      return ApiJson.mapper().treeToValue(json, HostSettings.class);
    } catch (JacksonException e) {
      throw new IllegalArgumentException("they are malformed", e);
    }
  }

  /// Null if there are none, or none that are valid. A restore reports that for its own state.
  public static @Nullable HostSettings parseOrNull(@Nullable String text) {
    try {
      return text == null ? null : parse(text);
    } catch (IllegalArgumentException _) {
      return null;
    }
  }

  private static void requireTimes(JsonNode json, String... fields) {
    for (String field : fields) {
      if (!json.path(field).stringValue("").matches("\\d{4}-.+Z")) {
        throw new IllegalArgumentException("their field '" + field + "' is not a time");
      }
    }
  }

  private static void requireTexts(JsonNode json, String... fields) {
    for (String field : fields) {
      if (!json.path(field).isString()) {
        throw new IllegalArgumentException("they lack the field '" + field + "'");
      }
    }
  }

  private static JsonNode printable(JsonNode json) {
    if (json instanceof ObjectNode object) {
      List.copyOf(object.propertyNames())
          .forEach(name -> object.set(name, printable(object.get(name))));
    } else if (json instanceof ArrayNode array) {
      for (int i = 0; i < array.size(); i++) {
        if (array.get(i).isNull()) {
          throw new IllegalArgumentException("a list has no value");
        }
        array.set(i, printable(array.get(i)));
      }
    } else if (json.isString()) {
      return ApiJson.tree(json.asString().replaceAll("[\\p{Cc}\\p{Cf}]", " "));
    }
    return json;
  }

  public List<String> values(Setting<?> setting) {
    return policy.getOrDefault(setting.word(), List.of());
  }

  /// @param inPlace the restored VM has mirrors
  /// @throws io.varve.api.ApiException if a value is not valid
  public Policy toPolicy(boolean inPlace) {
    return Policy.parse(policy, SettingOrigin.VM)
        .with(
            Setting.DISKS,
            inPlace ? Setting.Disks.IN_PLACE : Setting.Disks.IN_POOL,
            SettingOrigin.VM);
  }

  /// True if the VM took a setting from the rule, or would have if the rule had had it.
  public boolean inherits(Setting<?> setting) {
    return rule != null && !Setting.withLaterOverrides(own).contains(setting.word());
  }

  List<StoredSchedule> schedules(ScheduleScope scope) {
    return schedules.stream().filter(each -> each.scope() == scope).toList();
  }

  /// Null unless one of its disks followed the schedule of a pool.
  public @Nullable StoredSchedule poolSchedule() {
    return schedules(ScheduleScope.POOL).stream().findFirst().orElse(null);
  }

  /// What its boot test waits for on the serial console; null for its guest agent.
  public @Nullable String bootPattern() {
    return values(Setting.PATTERN).stream().findFirst().orElse(null);
  }

  /// True if both have the same retention at their destinations.
  public boolean hasRetentionOf(@Nullable HostSettings other) {
    return other != null
        && values(Setting.DEST_KEEP).equals(other.values(Setting.DEST_KEEP))
        && (rule == null
            || Objects.equals(rule.destKeep(), other.rule == null ? null : other.rule.destKeep()));
  }

  /// These settings with `--dest-keep all`, also in the rule, which covers VMs that are restored
  /// later.
  public HostSettings keepingAllAtDestinations() {
    Map<String, List<String>> changed = new LinkedHashMap<>(policy);
    changed.put(Setting.DEST_KEEP.word(), List.of(RepositoryTarget.KEEP_ALL));
    ProtectHost unlimited =
        rule == null
            ? null
            : ApiJson.mapper()
                .treeToValue(
                    ((ObjectNode) ApiJson.tree(rule)).put("destKeep", RepositoryTarget.KEEP_ALL),
                    ProtectHost.class);
    return new HostSettings(
        format,
        host,
        via,
        domain,
        running,
        autostart,
        changed,
        own,
        unlimited,
        networks,
        hooks,
        group,
        schedules,
        pool,
        events,
        storagePools,
        poolPaths);
  }

  /// These settings without `running` and `autostart`.
  public HostSettings stayingOff() {
    return edited(json -> json.put("running", false).put("autostart", false));
  }

  HostSettings withEvents(VmEvents changed) {
    return edited(json -> json.set("events", ApiJson.tree(changed)));
  }

  private HostSettings edited(UnaryOperator<ObjectNode> edit) {
    return ApiJson.mapper()
        .treeToValue(edit.apply((ObjectNode) ApiJson.tree(this)), HostSettings.class);
  }

  public VmEvents eventsOrNone() {
    return events == null ? VmEvents.NONE : events;
  }

  public boolean isInPlace() {
    return Setting.DISKS.parse(values(Setting.DISKS)) == Setting.Disks.IN_PLACE;
  }

  /// True if the disk on a device was left out on purpose.
  public boolean excludes(String device) {
    return values(Setting.EXCLUDE).contains(device);
  }
}

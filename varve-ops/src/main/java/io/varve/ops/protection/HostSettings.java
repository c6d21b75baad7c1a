// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectionSetting;
import io.varve.engine.model.Keep;
import io.varve.ops.Enums;
import io.varve.ops.hook.HookOutline;
import io.varve.ops.json.ApiJson;
import io.varve.ops.repository.RepositoryTarget;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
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
    List<Network> networks,
    List<HookOutline> hooks,
    @Nullable String group) {
  static final int FORMAT = 1;

  /// See [VmLink.Network].
  public record Network(String name, String definition, boolean active, boolean autostart) {}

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
      json.path("hooks").forEach(each -> requireTexts(each, "name", "on", "target"));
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

  List<String> values(ProtectionSetting name) {
    return policy.getOrDefault(Enums.word(name), List.of());
  }

  boolean owns(ProtectionSetting name) {
    return own.contains(Enums.word(name));
  }

  /// What its boot test waits for on the serial console; null for its guest agent.
  public @Nullable String bootPattern() {
    return values(ProtectionSetting.PATTERN).stream().findFirst().orElse(null);
  }

  /// True if both have the same retention at their destinations.
  public boolean hasRetentionOf(@Nullable HostSettings other) {
    return other != null
        && values(ProtectionSetting.DEST_KEEP).equals(other.values(ProtectionSetting.DEST_KEEP))
        && (rule == null
            || Objects.equals(rule.destKeep(), other.rule == null ? null : other.rule.destKeep()));
  }

  /// These settings with `--dest-keep all`, also in the rule, which covers VMs that are restored
  /// later.
  public HostSettings keepingAllAtDestinations() {
    Map<String, List<String>> changed = new LinkedHashMap<>(policy);
    changed.put(Enums.word(ProtectionSetting.DEST_KEEP), RequestSettings.destKeep(Keep.NONE));
    ProtectHost unlimited =
        rule == null
            ? null
            : ApiJson.mapper()
                .treeToValue(
                    ((ObjectNode) ApiJson.tree(rule)).put("destKeep", RepositoryTarget.KEEP_ALL),
                    ProtectHost.class);
    return new HostSettings(
        format, host, via, domain, running, autostart, changed, own, unlimited, networks, hooks,
        group);
  }

  public boolean isInPlace() {
    return values(ProtectionSetting.DISKS).equals(Policy.IN_PLACE);
  }

  /// True if the disk on a device was left out on purpose.
  public boolean excludes(String device) {
    return values(ProtectionSetting.EXCLUDE).contains(device);
  }
}

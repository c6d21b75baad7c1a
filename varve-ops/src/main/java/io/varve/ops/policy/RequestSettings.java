// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.SettingOrigin;
import io.varve.image.words.ShellWord;
import io.varve.ops.json.ApiJson;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// Reads and writes the settings of requests, by the names of their fields.
public final class RequestSettings {
  private static final JsonNode NO_SETTINGS = ApiJson.tree(ProtectVm.of("").build());

  private RequestSettings() {}

  /// [Policy#isSet] is true for the settings that a request gives, apart from those for the disks.
  public static Policy given(Record request, SettingOrigin origin) {
    JsonNode json = ApiJson.tree(request);
    Policy given = Policy.DEFAULT;
    for (Setting<?> setting : Setting.all()) {
      List<String> values = values(json, setting);
      if (setting.scope() != Setting.Scope.VM && !values.isEmpty()) {
        given = given.withParsed(setting, values, origin);
      }
    }
    return given;
  }

  /// Direct backups read only the changes, unless a request has turned that off.
  ///
  /// @param given see [#given]
  /// @param unset those that the request removes
  public static Policy withDefaultTracking(
      Policy given, Policy before, Set<Setting<?>> unset, SettingOrigin origin) {
    boolean direct =
        given.isSet(Setting.DIRECT)
            ? given.get(Setting.DIRECT)
            : before.get(Setting.DIRECT) && !unset.contains(Setting.DIRECT);
    return direct
            && !given.isSet(Setting.BITMAPS)
            && (!before.get(Setting.DIRECT) || unset.contains(Setting.BITMAPS))
        ? given.with(Setting.BITMAPS, true, origin)
        : given;
  }

  /// Empty if the request leaves the setting out.
  private static List<String> values(JsonNode request, Setting<?> setting) {
    JsonNode field = request.path(setting.field());
    if (field.isMissingNode() || field.equals(NO_SETTINGS.path(setting.field()))) {
      return List.of();
    }
    return field.isBoolean()
        ? List.of(field.asBoolean() ? "yes" : "no")
        : (field.isArray() ? field.valueStream() : Stream.of(field))
            .map(JsonNode::asString)
            .toList();
  }

  /// What the VMs of a rule inherit.
  public static Policy of(ProtectHost rule) {
    return given(rule, SettingOrigin.RULE).withoutDefaults();
  }

  /// A rule with the settings of a policy. Its JSON is its version, so each value has one form.
  public static ProtectHost withSettings(ProtectHost rule, Policy policy) {
    ObjectNode json = (ObjectNode) ApiJson.tree(rule);
    for (Setting<?> setting : Setting.INHERITABLE) {
      List<String> values = policy.values(setting);
      JsonNode absent = NO_SETTINGS.get(setting.field());
      Object value =
          values.isEmpty() || absent.isArray()
              ? values
              : policy.get(setting) instanceof Boolean flag ? flag : values.getFirst();
      json.set(setting.field(), values.isEmpty() ? absent : ApiJson.tree(value));
    }
    return ApiJson.mapper().treeToValue(json, ProtectHost.class);
  }

  /// The same request with `bitmaps` turned off explicitly.
  public static ProtectHost withoutBitmaps(ProtectHost request) {
    return ApiJson.mapper()
        .treeToValue(
            ((ObjectNode) ApiJson.tree(request)).put(Setting.BITMAPS.field(), false),
            ProtectHost.class);
  }

  /// The settings that the `unset` field of a request names.
  ///
  /// @param other a further word that the caller understands
  public static Set<Setting<?>> unset(
      List<String> words, List<Setting<?>> allowed, String other, Policy given) {
    Set<Setting<?>> named = new HashSet<>();
    for (String word : words) {
      Optional<Setting<?>> found =
          allowed.stream().filter(each -> each.word().equals(word)).findFirst();
      if (found.isEmpty() && !word.equals(other)) {
        throw ApiException.usage(
            "`unset`: '%s' is not a setting that can be removed here".formatted(word),
            "name one of: %s, %s"
                .formatted(
                    allowed.stream().map(Setting::word).collect(Collectors.joining(", ")), other));
      }
      if (found.filter(given::isSet).isPresent()) {
        throw ApiException.usage(
            "`unset` removes %s, which the request also sets".formatted(word), "omit one of them");
      }
      found.ifPresent(named::add);
    }
    return named;
  }

  /// Refuses the given values that would have no effect in the resulting policy.
  public static void requireEffect(Policy given, Policy result) {
    Setting.all().stream()
        .filter(each -> !given.isDefault(each))
        // A script may always give its pattern, also when it turns the boot test off.
        .filter(each -> each != Setting.PATTERN || !given.isSet(Setting.TEST_BOOT))
        .forEach(each -> each.requireEffectIn(result));
    Set<String> destinations = result.get(Setting.TO);
    for (String to : given.get(Setting.AWAY).named()) {
      if (!destinations.contains(to)) {
        throw ApiException.usage(
            "`away` names '%s', which is not a destination".formatted(to),
            "name one of: " + String.join(", ", destinations));
      }
    }
  }

  /// The request as a command line, to which a fix adds its option.
  public static String command(ProtectVm request) {
    JsonNode json = ApiJson.tree(request);
    List<String> words = new ArrayList<>(List.of("varve", "vm", "protect", request.vm()));
    if (request.leaveDisks()) {
      words.add("--leave-disks");
    }
    if (request.pool() != null) {
      words.addAll(List.of("--pool", request.pool()));
    }
    for (Setting<?> setting : Setting.all()) {
      JsonNode field = json.path(setting.field());
      for (String value : setting == Setting.EXCLUDE ? List.<String>of() : values(json, setting)) {
        words.addAll(
            field.isBoolean()
                ? List.of((field.asBoolean() ? "--" : "--no-") + setting.word())
                : List.of("--" + setting.word(), value));
      }
    }
    request.unset().forEach(name -> words.addAll(List.of("--unset", name)));
    request.exclude().forEach(device -> words.addAll(List.of("--exclude", device)));
    return words.stream().map(ShellWord::of).collect(Collectors.joining(" "));
  }
}

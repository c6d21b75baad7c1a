// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.schedule.ScheduleHandlers;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Converts between the fields of a request and the values of a [Policy].
final class RequestSettings {
  static final String NONE = "none";
  static final String NEVER = "never";

  private RequestSettings() {}

  /// The settings that a request gives, apart from the disks and their exclusions.
  static Map<ProtectionSetting, List<String>> of(ProtectVm request) {
    Map<ProtectionSetting, List<String>> given = new EnumMap<>(ProtectionSetting.class);
    if (request.keep() != null) {
      Keep keep = parse("keep", Keep::parse, request.keep());
      given.put(ProtectionSetting.KEEP, text(keep.isNone() ? null : keep));
    }
    if (request.at() != null) {
      given.put(
          ProtectionSetting.AT, parse("at", at -> text(ScheduleHandlers.time(at)), request.at()));
    }
    if (request.quiesce() != null) {
      given.put(ProtectionSetting.QUIESCE, flag(request.quiesce()));
    }
    if (!request.to().isEmpty()) {
      given.put(ProtectionSetting.TO, ReplicaSteps.wanted(request.to(), List.of()));
    }
    if (request.destKeep() != null) {
      given.put(ProtectionSetting.DEST_KEEP, destKeep(HistorySteps.parse(request.destKeep())));
    }
    if (!request.away().isEmpty()) {
      given.put(ProtectionSetting.AWAY, away(request.away()).values());
    }
    if (request.testBoot() != null) {
      String every = request.testBoot();
      given.put(
          ProtectionSetting.TEST_BOOT,
          text(every.equals(NEVER) ? null : parse("testBoot", Cadence::parse, every)));
    }
    if (request.pattern() != null) {
      Pattern pattern = parse("pattern", Pattern::compile, request.pattern());
      given.put(ProtectionSetting.PATTERN, text(request.pattern().isEmpty() ? null : pattern));
    }
    if (request.takeIn() != null) {
      given.put(ProtectionSetting.TAKE_IN, text(request.takeIn().equals("auto") ? "auto" : null));
    }
    if (request.bitmaps() != null) {
      given.put(ProtectionSetting.BITMAPS, flag(request.bitmaps()));
    }
    if (request.plainMirror()) {
      given.put(ProtectionSetting.PLAIN_MIRROR, Policy.YES);
    }
    return given;
  }

  /// What the VMs of a rule inherit.
  static Policy of(ProtectHost rule) {
    return Policy.of(of(asRequest(rule)), SettingOrigin.RULE);
  }

  static ProtectVm asRequest(ProtectHost rule) {
    return ProtectVm.of("")
        .keep(rule.keep())
        .at(rule.at())
        .quiesce(rule.quiesce())
        .to(rule.to())
        .destKeep(rule.destKeep())
        .away(rule.away())
        .testBoot(rule.testBoot())
        .pattern(rule.pattern())
        .bitmaps(rule.bitmaps())
        .plainMirror(rule.plainMirror())
        .build();
  }

  /// Makes a request set a value.
  static void set(ProtectVm.Builder request, ProtectionSetting name, List<String> values) {
    Optional<String> first = values.stream().findFirst();
    switch (name) {
      case KEEP -> request.keep(first.orElse(NONE));
      case AT -> request.at(first.orElse("00:00"));
      case QUIESCE -> request.quiesce(first.isPresent());
      case TO -> request.to(values.isEmpty() ? List.of(NONE) : values);
      case DEST_KEEP -> request.destKeep(first.orElse(HistorySteps.UNSET));
      case AWAY -> request.away(values.isEmpty() ? List.of(NONE) : values);
      case TEST_BOOT -> request.testBoot(first.orElse(NEVER));
      case PATTERN -> request.pattern(first.orElse(""));
      case TAKE_IN -> request.takeIn(first.orElse("manual"));
      case BITMAPS -> request.bitmaps(first.isPresent());
      case PLAIN_MIRROR -> request.plainMirror(first.isPresent());
      case DISKS, EXCLUDE -> throw new IllegalArgumentException(name + " has no single field");
    }
  }

  /// The settings with these names.
  ///
  /// @param other a further word that the caller understands
  static Set<ProtectionSetting> named(
      List<String> words, Set<ProtectionSetting> allowed, String other) {
    Set<ProtectionSetting> named = EnumSet.noneOf(ProtectionSetting.class);
    for (String word : words) {
      Optional<ProtectionSetting> found =
          allowed.stream().filter(each -> Enums.word(each).equals(word)).findFirst();
      if (found.isEmpty() && !word.equals(other)) {
        throw ApiException.usage(
            "`unset`: '%s' is not a setting that can be removed here".formatted(word),
            "name one of: %s, %s"
                .formatted(
                    allowed.stream().map(Enums::word).collect(Collectors.joining(", ")), other));
      }
      found.ifPresent(named::add);
    }
    return named;
  }

  static void requireDisjoint(Set<ProtectionSetting> given, Set<ProtectionSetting> unset) {
    for (ProtectionSetting name : unset) {
      if (given.contains(name)) {
        throw ApiException.usage(
            "`unset` removes %s, which the request also sets".formatted(Enums.word(name)),
            "omit one of them");
      }
    }
  }

  /// The request as a command line, to which a fix adds its option.
  static String command(ProtectVm request) {
    List<String> words = new ArrayList<>(List.of("varve", "vm", "protect", request.vm()));
    BiConsumer<String, @Nullable String> option =
        (name, value) -> {
          if (value != null) {
            words.addAll(List.of(name, value));
          }
        };
    BiConsumer<String, @Nullable Boolean> flag =
        (name, value) -> {
          if (value != null) {
            words.add((value ? "--" : "--no-") + name);
          }
        };
    flag.accept("leave-disks", request.leaveDisks() ? true : null);
    option.accept("--pool", request.pool());
    option.accept("--keep", request.keep());
    option.accept("--at", request.at());
    flag.accept("quiesce", request.quiesce());
    request.to().forEach(to -> option.accept("--to", to));
    option.accept("--dest-keep", request.destKeep());
    request.away().forEach(limit -> option.accept("--away", limit));
    option.accept("--test-boot", request.testBoot());
    option.accept("--pattern", request.pattern());
    option.accept("--take-in", request.takeIn());
    flag.accept("bitmaps", request.bitmaps());
    flag.accept("plain-mirror", request.plainMirror() ? true : null);
    request.unset().forEach(name -> option.accept("--unset", name));
    request.exclude().forEach(device -> option.accept("--exclude", device));
    return words.stream().map(ShellWord::of).collect(Collectors.joining(" "));
  }

  static List<String> text(@Nullable Object value) {
    return value == null ? List.of() : List.of(value.toString());
  }

  static List<String> flag(boolean value) {
    return value ? Policy.YES : List.of();
  }

  /// @param rule see [HistoryPolicy#destKeep]
  static List<String> destKeep(@Nullable Keep rule) {
    return text(rule != null && rule.isNone() ? RepositoryTarget.KEEP_ALL : rule);
  }

  static AwayLimits away(List<String> values) {
    return parse("away", _ -> AwayLimits.parse(values), "");
  }

  /// Refuses limits that would apply to no destination.
  static void requireDestinations(AwayLimits away, List<String> destinations) {
    if (destinations.isEmpty() && !away.equals(AwayLimits.NONE)) {
      throw ApiException.usage(
          "`away` needs a destination", "add: `to` POOL, HOST:POOL or repo::NAME");
    }
    for (String to : away.named()) {
      if (!destinations.contains(to)) {
        throw ApiException.usage(
            "`away` names '%s', which is not a destination".formatted(to),
            "name one of: " + String.join(", ", destinations));
      }
    }
  }

  static <T> T parse(String field, Function<String, T> parser, String text) {
    try {
      return parser.apply(text);
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(
          "`%s`: %s".formatted(field, e.getMessage()), "see: varve vm protect --help");
    }
  }
}

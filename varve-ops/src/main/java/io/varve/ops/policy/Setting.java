// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectionSetting;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.text.TimeOfDay;
import io.varve.engine.view.Mirrors;
import io.varve.ops.Enums;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryTarget;
import java.time.LocalTime;
import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The declaration of one setting of a [Policy]. Requests have a field of the same name.
public final class Setting<T> {
  /// The widest subject that can have a setting. VMs inherit those of the rule.
  public enum Scope {
    VM,
    GROUP,
    RULE
  }

  /// Where a VM has its disks.
  public enum Disks {
    NONE,
    IN_POOL,
    IN_PLACE
  }

  /// A retention, and the interval of its snapshots. Only `schedule set` chooses another interval.
  public record Retention(Keep keep, Cadence every) {
    private static final String EVERY = "every ";

    public Retention(Keep keep) {
      this(keep, Cadence.of(keep));
    }

    public static Retention of(Schedule schedule) {
      Keep keep = schedule.keep();
      return keep.isNone() ? new Retention(keep) : new Retention(keep, schedule.every());
    }

    private static Retention parse(List<String> values) {
      Keep keep = Keep.parse(values.getFirst());
      return values.size() == 1
          ? new Retention(keep)
          : new Retention(keep, Cadence.parse(values.getLast().replace(EVERY, "")));
    }

    private List<String> print() {
      return equals(new Retention(keep))
          ? List.of(keep.toString())
          : List.of(keep.toString(), EVERY + every);
    }
  }

  /// @param fallback the default
  /// @param word how the default is shown
  private record Type<T>(
      T fallback,
      String word,
      Function<List<String>, T> parser,
      Function<T, List<String>> printer) {}

  /// Without it, a setting has no effect and no value.
  private record Condition(Predicate<Policy> test, String problem, String cure) {}

  public static final String NONE = "none";

  private static final Map<ProtectionSetting, Setting<?>> ALL =
      new EnumMap<>(ProtectionSetting.class);
  private static final Type<Boolean> FLAG = flag("yes", "no");
  private static final String ADD_TO = "add: `to` POOL, HOST:POOL or repo::NAME";
  private static final Condition MIRRORED =
      new Condition(
          policy -> policy.get(Setting.DISKS) == Disks.IN_PLACE,
          "`bitmaps`, `direct` and `plainMirror` apply only to disks that stay in place",
          "add `leaveDisks`, or omit them");

  public static final Setting<Disks> DISKS =
      new Setting<>(
          ProtectionSetting.DISKS,
          Scope.VM,
          single(Disks.NONE, NONE, Setting::disks, Enums::word),
          ProtectionRecords::placement,
          null);

  public static final Setting<Retention> KEEP =
      new Setting<>(
          ProtectionSetting.KEEP,
          Scope.RULE,
          new Type<>(new Retention(Keep.NONE), NONE, Retention::parse, Retention::print),
          vm -> vm.schedule() == null ? null : Retention.of(vm.schedule()),
          null);

  public static final Setting<LocalTime> AT =
      new Setting<>(
          ProtectionSetting.AT,
          Scope.RULE,
          single(LocalTime.MIDNIGHT, "00:00", Setting::time, LocalTime::toString),
          vm -> vm.schedule() == null ? null : vm.schedule().at(),
          new Condition(
              policy -> !policy.get(KEEP).every().unit().isTimeBased(),
              "a time of day needs daily or rarer snapshots",
              "omit `at`, or write a `keep` such as 7d"));

  public static final Setting<Boolean> QUIESCE =
      new Setting<>(
          ProtectionSetting.QUIESCE,
          Scope.RULE,
          FLAG,
          vm -> vm.schedule() != null && vm.schedule().quiesce(),
          null);

  /// In the order of their transfers.
  public static final Setting<Set<String>> TO =
      new Setting<>(
          ProtectionSetting.TO,
          Scope.RULE,
          set(to -> Destinations.parse(to).toString(), to -> to),
          vm -> ordered(vm.to().stream().sorted()),
          null);

  /// Empty leaves each destination its own retention, and [Keep#NONE] deletes nothing.
  public static final Setting<Optional<Keep>> DEST_KEEP =
      new Setting<>(
          ProtectionSetting.DEST_KEEP,
          Scope.RULE,
          optional(
              "unset",
              Setting::destKeep,
              keep -> keep.isNone() ? RepositoryTarget.KEEP_ALL : keep.toString()),
          vm -> Optional.ofNullable(vm.history().destKeep()),
          new Condition(policy -> !policy.isDefault(TO), "`destKeep` needs a destination", ADD_TO));

  public static final Setting<AwayLimits> AWAY =
      new Setting<>(
          ProtectionSetting.AWAY,
          Scope.RULE,
          new Type<>(AwayLimits.NONE, NONE, AwayLimits::parse, AwayLimits::values),
          vm -> vm.history().away(),
          new Condition(policy -> !policy.isDefault(TO), "`away` needs a destination", ADD_TO));

  public static final Setting<Optional<Cadence>> TEST_BOOT =
      new Setting<>(
          ProtectionSetting.TEST_BOOT,
          Scope.RULE,
          optional("never", Cadence::parse, Cadence::toString),
          vm -> vm.bootTest() == null ? null : Optional.of(vm.bootTest().every()),
          null);

  /// Empty waits for the guest agent.
  public static final Setting<String> PATTERN =
      new Setting<>(
          ProtectionSetting.PATTERN,
          Scope.RULE,
          single("", NONE, text -> Pattern.compile(text).pattern(), text -> text),
          vm -> vm.bootTest() == null ? null : vm.bootTest().spec().pattern(),
          new Condition(
              policy -> !policy.isDefault(TEST_BOOT),
              "`pattern` needs `testBoot`",
              "write: `testBoot` 1w"));

  /// A parsed exclusion has only a device.
  public static final Setting<Set<Mirrors.Exclusion>> EXCLUDE =
      new Setting<>(
          ProtectionSetting.EXCLUDE,
          Scope.VM,
          set(
              device -> new Mirrors.Exclusion(device, null),
              disk -> disk.device() + (disk.source() == null ? "" : " (" + disk.source() + ")")),
          vm -> ordered(vm.exclusions().stream()),
          null);

  public static final Setting<Boolean> TAKE_IN =
      new Setting<>(
          ProtectionSetting.TAKE_IN,
          Scope.GROUP,
          flag("auto", "manual"),
          ProtectionRecords::takesIn,
          new Condition(
              policy -> policy.get(DISKS) != Disks.IN_PLACE,
              "`takeIn` does not apply to disks that stay in place",
              "omit `takeIn`"));

  public static final Setting<Boolean> BITMAPS =
      new Setting<>(
          ProtectionSetting.BITMAPS,
          Scope.RULE,
          FLAG,
          vm -> vm.mirrors() != null && vm.mirrors().bitmaps(),
          MIRRORED);

  public static final Setting<Boolean> PLAIN_MIRROR =
      new Setting<>(
          ProtectionSetting.PLAIN_MIRROR,
          Scope.RULE,
          FLAG,
          vm -> vm.mirrors() != null && vm.mirrors().plain(),
          MIRRORED);

  public static final Setting<Boolean> DIRECT =
      new Setting<>(
          ProtectionSetting.DIRECT,
          Scope.RULE,
          FLAG,
          vm -> vm.mirrors() != null && vm.mirrors().direct(),
          MIRRORED);

  /// The settings that the rule for all domains can have.
  public static final List<Setting<?>> INHERITABLE =
      all().stream().filter(each -> each.scope == Scope.RULE).toList();

  /// The overridden settings in a record from before `direct`. A VM that overrides all of those is
  /// independent of the rule, and stays so.
  public static List<String> withLaterOverrides(List<String> own) {
    return INHERITABLE.stream().allMatch(each -> each == DIRECT || own.contains(each.word()))
        ? INHERITABLE.stream().map(Setting::word).toList()
        : own;
  }

  /// The settings that the schedule of a disk or a pool has too.
  public static final List<Setting<?>> OF_SCHEDULE = List.of(KEEP, AT, QUIESCE);

  private final ProtectionSetting name;
  private final Scope scope;
  private final Type<T> type;
  private final Function<ProtectionRecords, @Nullable T> reader;
  private final @Nullable Condition condition;

  /// @param reader may return null for the default
  private Setting(
      ProtectionSetting name,
      Scope scope,
      Type<T> type,
      Function<ProtectionRecords, @Nullable T> reader,
      @Nullable Condition condition) {
    this.name = name;
    this.scope = scope;
    this.type = type;
    this.reader = reader;
    this.condition = condition;
    ALL.put(name, this);
  }

  public static List<Setting<?>> all() {
    return Stream.of(ProtectionSetting.values()).<Setting<?>>map(Setting::of).toList();
  }

  public static Setting<?> of(ProtectionSetting name) {
    return Objects.requireNonNull(ALL.get(name), () -> name + " is not declared");
  }

  public ProtectionSetting name() {
    return name;
  }

  public Scope scope() {
    return scope;
  }

  /// The name of its option.
  public String word() {
    return Enums.word(name);
  }

  /// The name of its field in a request.
  public String field() {
    return Pattern.compile("-(.)")
        .matcher(word())
        .replaceAll(match -> String.valueOf(Character.toUpperCase(match.group(1).charAt(0))));
  }

  public T fallback() {
    return type.fallback;
  }

  /// The values of [#print] for a reader, who also sees the default.
  public String display(List<String> values) {
    return values.isEmpty() ? type.word : String.join(", ", values);
  }

  /// @throws ApiException if the values are not valid
  public T parse(List<String> values) {
    try {
      return values.isEmpty() ? type.fallback : type.parser.apply(values);
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(
          "`%s`: %s".formatted(field(), e.getMessage()), "see: varve vm protect --help");
    }
  }

  /// As on the command line, and empty for the default.
  public List<String> print(T value) {
    return value.equals(type.fallback) ? List.of() : type.printer.apply(value);
  }

  T read(ProtectionRecords records) {
    return Objects.requireNonNullElse(reader.apply(records), type.fallback);
  }

  /// False if the other settings leave this one without an effect.
  public boolean appliesIn(Policy policy) {
    return condition == null || condition.test.test(policy);
  }

  /// @throws ApiException unless it [applies][#appliesIn]
  public void requireEffectIn(Policy policy) {
    if (condition != null && !appliesIn(policy)) {
      throw ApiException.usage(condition.problem, condition.cure);
    }
  }

  @Override
  public String toString() {
    return word();
  }

  private static <T> Type<T> single(
      T fallback, String word, Function<String, T> parser, Function<T, String> printer) {
    return new Type<>(
        fallback,
        word,
        values -> parser.apply(values.getFirst()),
        value -> List.of(printer.apply(value)));
  }

  private static <T> Type<Optional<T>> optional(
      String word, Function<String, T> parser, Function<T, String> printer) {
    return single(
        Optional.empty(),
        word,
        text -> text.equals(word) ? Optional.empty() : Optional.of(parser.apply(text)),
        value -> printer.apply(value.orElseThrow()));
  }

  private static <T> Type<Set<T>> set(Function<String, T> parser, Function<T, String> printer) {
    return new Type<>(
        Set.of(),
        NONE,
        values -> values.equals(List.of(NONE)) ? Set.of() : ordered(values.stream().map(parser)),
        values -> values.stream().map(printer).toList());
  }

  private static Type<Boolean> flag(String on, String off) {
    return single(
        false,
        off,
        text -> {
          if (!text.equals(on) && !text.equals(off)) {
            throw new IllegalArgumentException("it must be %s or %s".formatted(on, off));
          }
          return text.equals(on);
        },
        _ -> on);
  }

  /// The set keeps the order of the stream.
  public static <T> Set<T> ordered(Stream<T> values) {
    return values.collect(Collectors.toCollection(LinkedHashSet::new));
  }

  private static Disks disks(String text) {
    return text.equals(Enums.word(Disks.IN_PLACE)) ? Disks.IN_PLACE : Disks.IN_POOL;
  }

  /// @throws IllegalArgumentException unless it is a time of day in whole minutes
  public static LocalTime time(String text) {
    LocalTime time = TimeOfDay.parse(text).orElse(null);
    if (time == null) {
      throw new IllegalArgumentException(
          "'" + text + "' is not a time of day, such as 02:00 or 2am");
    }
    if (time.getSecond() != 0 || time.getNano() != 0) {
      throw new IllegalArgumentException("'" + text + "' is not a whole minute, such as 02:00");
    }
    return time;
  }

  private static Keep destKeep(String text) {
    String syntax = "write: `destKeep` 24h,30d,12mo, or all, or unset";
    if (text.equals(RepositoryTarget.KEEP_ALL)) {
      return Keep.NONE;
    }
    try {
      Keep keep = Keep.parse(text);
      if (keep.isNone()) {
        throw ApiException.usage("`destKeep` must keep at least one snapshot", syntax);
      }
      return keep;
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`destKeep`: " + e.getMessage(), syntax);
    }
  }
}

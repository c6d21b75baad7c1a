// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Operation;
import io.varve.api.disk.DiskOperations;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.pool.PoolOperations;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.system.Fix;
import io.varve.engine.DiskAddress;
import io.varve.engine.view.Inspection;
import io.varve.image.words.ShellWord;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// Builds the request and the command line of a [Fix] from the same arguments.
final class FixCommand {
  private final @Nullable String operation;
  private final StringBuilder line;
  private final Map<String, String> arguments = new TreeMap<>();

  private FixCommand(@Nullable String operation, String line) {
    this.operation = operation;
    this.line = new StringBuilder(line);
  }

  /// @param words the operation's command, such as `vm restore`
  static FixCommand of(Operation<?, ?> operation, String words) {
    return new FixCommand(operation.id(), "varve " + words);
  }

  /// A command that the API does not offer.
  static FixCommand shell(String line) {
    return new FixCommand(null, line);
  }

  /// For a cause outside Varve that no single command removes.
  static Fix manual(String description) {
    return new Fix(description, null, Map.of(), null, null, description);
  }

  static FixCommand upkeep() {
    return of(ScheduleOperations.UPKEEP, "upkeep");
  }

  static FixCommand doctor(String pool) {
    return of(DoctorOperations.EXAMINE_POOL, "doctor").operand("pool", pool);
  }

  static FixCommand removal(Inspection.Removal removal) {
    String target = removal.target();
    FixCommand command =
        switch (removal.kind()) {
          case REVERT -> of(SnapshotOperations.REVERT, "snapshot revert").address(target);
          case DELETE_SNAPSHOT -> of(SnapshotOperations.DELETE, "snapshot delete").address(target);
          case DELETE_DISK ->
              of(DiskOperations.DELETE, "disk delete").address(target).flag("withSnapshots");
          case COLLECT ->
              of(PoolOperations.COLLECT, "pool collect").operand("pool", target).flag("now");
          case RESCAN -> of(PoolOperations.RESCAN, "pool rescan").operand("pool", target);
        };
    return command.option("grace", removal.skipGrace() ? "none" : null);
  }

  /// Adds a disk or snapshot, which is one word and several fields.
  FixCommand address(String text) {
    DiskAddress address = DiskAddress.parse(text);
    return word(text)
        .field("pool", address.pool())
        .field("disk", address.disk())
        .field("snapshot", address.snapshot());
  }

  FixCommand operand(String field, String value) {
    return field(field, value).word(value);
  }

  /// @param value null to leave the option out
  FixCommand option(String field, @Nullable String value) {
    return value == null ? this : flag(field).operand(field, value);
  }

  FixCommand flag(String field) {
    line.append(" --").append(field.replaceAll("[A-Z]", "-$0").toLowerCase(Locale.ROOT));
    return field(field, "true");
  }

  FixCommand flagIf(boolean condition, String field) {
    return condition ? flag(field) : this;
  }

  FixCommand list(String field, List<String> values) {
    values.forEach(value -> option(field, value));
    return values.isEmpty() ? this : field(field, String.join(",", values));
  }

  /// Adds only to the request, if the command has the value as part of a [#word].
  FixCommand field(String field, @Nullable String value) {
    if (value != null) {
      arguments.put(field, value);
    }
    return this;
  }

  FixCommand word(String word) {
    line.append(' ').append(ShellWord.of(word));
    return this;
  }

  /// @param purpose a sentence without its full stop
  Fix to(String purpose) {
    return new Fix(
        purpose + ": " + line,
        operation,
        new TreeMap<>(arguments),
        line.toString(),
        null,
        purpose + ".");
  }

  /// For a command that repeats what has failed.
  ///
  /// @param step what must come first, as a clause; or as sentences with their full stop
  Fix after(String step) {
    String then = step + (step.endsWith(".") ? " Then" : ", then");
    return new Fix(
        "%s run: %s".formatted(then, line),
        operation,
        new TreeMap<>(arguments),
        line.toString(),
        null,
        then + " try again.");
  }

  /// For a command that only helps to follow the advice.
  ///
  /// @param advice a sentence without its full stop
  Fix listing(String advice, String what) {
    return new Fix(
        "%s. List %s: %s".formatted(advice, what, line),
        operation,
        new TreeMap<>(arguments),
        line.toString(),
        null,
        advice + ".");
  }

  Fix discarding(String data, String purpose) {
    return new Fix(
        "%s, which discards %s: %s".formatted(purpose, data, line),
        operation,
        new TreeMap<>(arguments),
        line.toString(),
        data,
        "%s, which discards %s.".formatted(purpose, data));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.text.Names;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// A line from a peer. Each accessor validates its word.
///
/// @param all the first is the keyword
record Words(List<String> all) {
  String keyword() {
    return all.getFirst();
  }

  boolean has(int at) {
    return at < all.size();
  }

  /// A word as it was sent, with any control characters.
  String raw(int at) {
    if (!has(at)) {
      throw invalid();
    }
    return all.get(at);
  }

  String text(int at) {
    return WireProtocol.plain(raw(at));
  }

  @Nullable String textOrNull(int at) {
    return raw(at).isEmpty() ? null : text(at);
  }

  String name(int at) {
    if (!Names.isValid(raw(at))) {
      throw invalid();
    }
    return raw(at);
  }

  String description(int at) {
    try {
      Names.checkText("description", raw(at));
      return raw(at);
    } catch (InvalidRequestException _) {
      throw invalid();
    }
  }

  UUID id(int at) {
    return parse(at, UUID::fromString);
  }

  @Nullable UUID idOrNull(int at) {
    return raw(at).equals(WireProtocol.NONE) ? null : id(at);
  }

  /// Names that are separated by commas.
  List<String> names(int at) {
    List<String> names = raw(at).isEmpty() ? List.of() : List.of(raw(at).split(",", -1));
    if (!names.stream().allMatch(Names::isValid)) {
      throw invalid();
    }
    return names;
  }

  /// A number from 0 to `max`.
  long number(int at, long max) {
    long value = parse(at, Long::valueOf);
    if (value < 0 || value > max) {
      throw invalid();
    }
    return value;
  }

  long number(int at) {
    return number(at, Long.MAX_VALUE);
  }

  /// Milliseconds since 1970.
  Instant time(int at) {
    return Instant.ofEpochMilli(parse(at, Long::valueOf));
  }

  boolean flag(int at) {
    return raw(at).equals("true");
  }

  <T> T parse(int at, Function<String, T> parser) {
    try {
      return parser.apply(raw(at));
    } catch (IllegalArgumentException _) {
      throw invalid();
    }
  }

  /// @throws DamagedException if the line has another keyword
  Words expect(String wanted) {
    if (!keyword().equals(wanted)) {
      throw invalid();
    }
    return this;
  }

  DamagedException invalid() {
    return WireProtocol.unexpected(String.join(" ", all));
  }
}

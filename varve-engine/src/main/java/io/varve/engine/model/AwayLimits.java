// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import io.varve.engine.text.TimeSpan;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.UnaryOperator;

/// How long the destinations of a VM may be away, counted from their last update.
///
/// @param limits by destination, and under the empty name for all others. Zero permits no absence
public record AwayLimits(Map<String, Duration> limits) {
  public static final AwayLimits NONE = new AwayLimits(Map.of());

  private static final String ALL = "";
  private static final Duration SHORTEST = Duration.ofHours(1);

  public AwayLimits {
    limits = Map.copyOf(limits);
  }

  /// @param values each `TIME` or `DESTINATION=TIME`; the time `none` permits no absence
  /// @throws IllegalArgumentException with a message for the user, if a value is invalid
  public static AwayLimits parse(List<String> values) {
    Map<String, Duration> limits = new HashMap<>();
    for (String value : values) {
      int equals = value.lastIndexOf('=');
      String to = equals < 0 ? ALL : value.substring(0, equals);
      Duration limit = TimeSpan.parse(value.substring(equals + 1));
      if (equals == 0 || !to.matches("[^\\s,=]*")) {
        throw new IllegalArgumentException("'" + value + "' does not begin with a destination");
      }
      if (!limit.isZero() && limit.compareTo(SHORTEST) < 0) {
        throw new IllegalArgumentException("'" + value + "' is less than an hour: use 14d or 2w");
      }
      if (limits.put(to, limit) != null) {
        throw new IllegalArgumentException("'" + value + "' repeats an earlier value");
      }
    }
    limits.remove(ALL, Duration.ZERO);
    return limits.values().stream().allMatch(Duration::isZero) ? NONE : new AwayLimits(limits);
  }

  /// The inverse of [#parse], sorted.
  public List<String> values() {
    return limits.entrySet().stream()
        .sorted(Map.Entry.comparingByKey())
        .map(each ->
            (each.getKey().equals(ALL) ? "" : each.getKey() + "=") + TimeSpan.text(each.getValue()))
        .toList();
  }

  /// The destinations that have a limit of their own.
  public List<String> named() {
    return limits.keySet().stream().filter(to -> !to.equals(ALL)).sorted().toList();
  }

  /// The limits for a new list of destinations, which may have other names.
  public AwayLimits forDestinations(List<String> destinations, UnaryOperator<String> rename) {
    Map<String, Duration> kept = new HashMap<>();
    limits.forEach((to, limit) -> kept.put(to.equals(ALL) ? ALL : rename.apply(to), limit));
    kept.keySet()
        .removeIf(to -> to.equals(ALL) ? destinations.isEmpty() : !destinations.contains(to));
    return parse(new AwayLimits(kept).values());
  }

  /// Empty if the destination must always be there.
  public Optional<Duration> of(String destination) {
    return Optional.ofNullable(limits.getOrDefault(destination, limits.get(ALL)))
        .filter(Duration::isPositive);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.host;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.mapping;
import static java.util.stream.Collectors.toList;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// The facts that `observe.sh` has printed about a host.
record Observation(Map<Key, List<String>> facts) {
  /// @param subject the name of a domain, a network or a storage pool
  /// @param aspect such as `definition`, `data of vda` or `power`
  record Key(String subject, String aspect) {
    boolean isData() {
      return aspect.startsWith("data of ");
    }
  }

  record Difference(Key key, List<String> missing, List<String> added) {}

  static Observation parse(String output) {
    return new Observation(
        output
            .lines()
            .map(line -> List.of(line.split("\t", 3)))
            .collect(
                groupingBy(
                    words -> new Key(words.get(0), words.get(1)),
                    mapping(List::getLast, toList()))));
  }

  List<String> get(String subject, String aspect) {
    return get(new Key(subject, aspect));
  }

  private List<String> get(Key key) {
    return facts.getOrDefault(key, List.of());
  }

  List<String> domains() {
    return facts.keySet().stream()
        .filter(key -> key.aspect().equals("power"))
        .map(Key::subject)
        .sorted()
        .toList();
  }

  List<String> running() {
    return domains().stream().filter(vm -> get(vm, "power").contains("running")).toList();
  }

  /// This observation, with the selected facts of another one instead of its own.
  Observation with(Observation other, Predicate<Key> selected) {
    Map<Key, List<String>> mixed = new HashMap<>(facts);
    mixed.keySet().removeIf(selected);
    other.facts.keySet().stream().filter(selected).forEach(key -> mixed.put(key, other.get(key)));
    return new Observation(mixed);
  }

  /// The order of the lines does not count.
  List<Difference> differencesFrom(Observation expected) {
    return Stream.concat(facts.keySet().stream(), expected.facts.keySet().stream())
        .distinct()
        .map(key ->
            new Difference(
                key, without(expected.get(key), get(key)), without(get(key), expected.get(key))))
        .filter(each -> !each.missing().isEmpty() || !each.added().isEmpty())
        .toList();
  }

  private static List<String> without(List<String> lines, List<String> others) {
    List<String> rest = new ArrayList<>(lines);
    others.forEach(rest::remove);
    return rest;
  }
}

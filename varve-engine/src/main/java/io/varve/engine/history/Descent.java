// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.history;

import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.IntStream;

/// Sorts states so that each follows its predecessors, whatever their dates are. Dates only order
/// the states that do not descend from each other.
public final class Descent {
  private Descent() {}

  /// Sorts states that appear in several lists, such as the snapshots of a VM on its disks.
  ///
  /// @param key identifies a state in the `sequences`
  /// @param sequences each oldest first; keys without a state are ignored
  public static <T, K> List<T> merge(
      Collection<T> states,
      Function<T, K> key,
      Collection<? extends Collection<K>> sequences,
      Function<T, Instant> date) {
    Map<K, T> byKey = new HashMap<>();
    states.forEach(each -> byKey.putIfAbsent(key.apply(each), each));
    Map<K, List<K>> predecessors = new HashMap<>();
    for (Collection<K> sequence : sequences) {
      List<K> known = sequence.stream().filter(byKey::containsKey).distinct().toList();
      for (int i = 1; i < known.size(); i++) {
        predecessors.computeIfAbsent(known.get(i), _ -> new ArrayList<>()).add(known.get(i - 1));
      }
    }
    return sort(states, key, each -> predecessors.getOrDefault(key.apply(each), List.of()), date);
  }

  /// Returns the states, oldest first. The sort is stable.
  ///
  /// @param predecessors returns keys; those without a state are ignored
  public static <T, K> List<T> sort(
      Collection<T> states,
      Function<T, K> key,
      Function<T, List<K>> predecessors,
      Function<T, Instant> date) {
    List<T> byDate = states.stream().sorted(Comparator.comparing(date)).toList();
    Map<K, Integer> positions = new HashMap<>();
    for (int i = 0; i < byDate.size(); i++) {
      positions.put(key.apply(byDate.get(i)), i);
    }
    int[][] parents = new int[byDate.size()][];
    boolean ordered = true;
    for (int i = 0; i < parents.length; i++) {
      List<K> keys = predecessors.apply(byDate.get(i));
      parents[i] = new int[keys.size()];
      for (int k = 0; k < keys.size(); k++) {
        parents[i][k] = positions.getOrDefault(keys.get(k), i);
        ordered &= parents[i][k] <= i;
      }
    }
    return ordered ? byDate : reorder(parents).stream().map(byDate::get).toList();
  }

  /// A state that is dated before all its ancestors was taken while the clock was behind, and moves
  /// after its parents. Any other contradiction moves the ancestors before it.
  ///
  /// @param parents of each state, by its position in the order of dates; itself stands for none
  private static List<Integer> reorder(int[][] parents) {
    List<Integer> order = parentsFirst(parents);
    int[] rank = IntStream.range(0, parents.length).toArray();
    int[] earliest = rank.clone();
    for (int state : order) {
      int ancestors = Integer.MAX_VALUE;
      int latest = state;
      for (int parent : parents[state]) {
        if (parent != state) {
          ancestors = Math.min(ancestors, earliest[parent]);
          latest = Math.max(latest, rank[parent]);
        }
      }
      if (ancestors != Integer.MAX_VALUE) {
        earliest[state] = ancestors;
        rank[state] = state < ancestors ? latest : state;
      }
    }
    for (int state : order.reversed()) {
      for (int parent : parents[state]) {
        rank[parent] = Math.min(rank[parent], rank[state]);
      }
    }
    order.sort(Comparator.comparingInt(state -> rank[state]));
    return order;
  }

  /// A depth-first walk without recursion, because chains are long. It ignores cycles.
  private static List<Integer> parentsFirst(int[][] parents) {
    List<Integer> order = new ArrayList<>();
    boolean[] seen = new boolean[parents.length];
    int[] visitedParents = new int[parents.length];
    int[] path = new int[parents.length];
    for (int start = 0; start < parents.length; start++) {
      if (seen[start]) {
        continue;
      }
      seen[start] = true;
      path[0] = start;
      int depth = 0;
      while (depth >= 0) {
        int state = path[depth];
        if (visitedParents[state] == parents[state].length) {
          order.add(state);
          depth--;
        } else {
          int parent = parents[state][visitedParents[state]++];
          if (!seen[parent]) {
            seen[parent] = true;
            path[++depth] = parent;
          }
        }
      }
    }
    return order;
  }
}

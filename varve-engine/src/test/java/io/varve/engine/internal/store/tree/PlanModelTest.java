// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.model.NodeRole;
import io.varve.testkit.SeededTest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Plans of random families, beside a model that follows the table of [Plan] layer by layer.
final class PlanModelTest {
  private static final int DISKS = 3;
  private static final int FAMILIES = 1000;

  /// What becomes of each retired layer: its runs by reader, those removed, and those kept.
  private record Fate(Map<UUID, List<UUID>> runs, Set<UUID> removed, Set<UUID> kept) {}

  @SeededTest(5)
  void plansWhatTheTableSays(RandomGenerator random) {
    for (int i = 0; i < FAMILIES; i++) {
      List<LayerRow> rows = family(random);
      Set<UUID> explicit = some(random, rows);
      boolean clones = random.nextInt(3) == 0;
      Plan plan = Plan.of(Family.of(rows), explicit, clones);
      Fate model = model(rows, Set.of(), explicit, clones);
      assertThat(runs(plan)).isEqualTo(model.runs);
      assertThat(ids(plan.removed())).isEqualTo(model.removed);
      assertThat(ids(plan.kept())).isEqualTo(model.kept);
    }
  }

  @SeededTest(5)
  void plansForADeleteWhatItChanges(RandomGenerator random) {
    for (int i = 0; i < FAMILIES; i++) {
      List<LayerRow> rows = family(random);
      boolean named = random.nextBoolean();
      UUID disk = rows.get(random.nextInt(rows.size())).disk();
      Set<UUID> some = some(random, rows);
      List<LayerRow> deleted =
          rows.stream()
              .filter(row -> row.disk().equals(disk))
              .filter(row -> !named || some.contains(row.id()))
              .filter(row -> !named || row.role() == NodeRole.SNAPSHOT)
              .toList();
      Plan plan = Plan.ofDelete(Family.of(rows), deleted, named);
      Fate before = model(rows, Set.of(), Set.of(), false);
      Fate after = model(rows, ids(deleted), named ? ids(deleted) : Set.of(), false);
      Map<UUID, List<UUID>> runs = new HashMap<>(after.runs);
      runs.entrySet()
          .removeIf(run ->
              before.runs.entrySet().contains(run)
                  && run.getValue().stream().noneMatch(ids(deleted)::contains));
      Set<UUID> removed = new HashSet<>(after.removed);
      removed.removeAll(before.removed);
      Set<UUID> kept = new HashSet<>(after.kept);
      kept.retainAll(ids(deleted));
      assertThat(runs(plan)).isEqualTo(runs);
      assertThat(ids(plan.removed())).isEqualTo(removed);
      assertThat(ids(plan.kept())).isEqualTo(kept);
      assertThat(isTopFirst(plan.removed())).isTrue();
    }
  }

  private static List<LayerRow> family(RandomGenerator random) {
    List<LayerRow> rows = new ArrayList<>();
    int count = random.nextInt(1, 14);
    for (int i = 0; i < count; i++) {
      // Mostly chains, with branches.
      int beneath = random.nextInt(4) == 0 ? random.nextInt(i + 1) - 1 : i - 1;
      LayerRow parent = beneath < 0 ? null : rows.get(beneath);
      boolean clone = parent == null || random.nextInt(4) == 0;
      UUID disk = clone ? new UUID(1, random.nextInt(DISKS)) : parent.disk();
      NodeRole role =
          random.nextInt(5) < 3
              ? NodeRole.RETIRED
              : random.nextInt(6) == 0 ? NodeRole.DELETED : NodeRole.SNAPSHOT;
      UUID id = new UUID(2, random.nextLong());
      UUID pool = new UUID(0, 0);
      rows.add(
          new LayerRow(
              id, pool, pool, disk, parent == null ? null : parent.id(), role, "", i, i, 0));
    }
    return rows;
  }

  private static Set<UUID> some(RandomGenerator random, List<LayerRow> rows) {
    return rows.stream()
        .filter(_ -> random.nextBoolean())
        .map(LayerRow::id)
        .collect(Collectors.toSet());
  }

  private static Fate model(
      List<LayerRow> rows, Set<UUID> deleted, Set<UUID> explicit, boolean clones) {
    Map<UUID, LayerRow> left = new LinkedHashMap<>();
    rows.forEach(row -> left.put(row.id(), row));
    Set<UUID> removed = new HashSet<>();
    boolean more = true;
    while (more) {
      Set<UUID> unread =
          left.values().stream()
              .filter(row -> isRetired(row, deleted) && readers(left, row).isEmpty())
              .map(LayerRow::id)
              .collect(Collectors.toSet());
      left.keySet().removeAll(unread);
      more = removed.addAll(unread);
    }
    Map<UUID, List<UUID>> runs = new HashMap<>();
    Set<UUID> kept = new HashSet<>();
    // What stands on a layer was made after it, so that each run is met from its top.
    for (LayerRow row : new ArrayList<>(left.values()).reversed()) {
      LayerRow into = taker(left, row, deleted, explicit, clones);
      if (into != null) {
        runs.computeIfAbsent(into.id(), _ -> new ArrayList<>()).add(row.id());
      } else if (isRetired(row, deleted)) {
        kept.add(row.id());
      }
    }
    return new Fate(runs, removed, kept);
  }

  /// The node that a layer is merged into, null if it stays.
  private static @Nullable LayerRow taker(
      Map<UUID, LayerRow> left,
      LayerRow row,
      Set<UUID> deleted,
      Set<UUID> explicit,
      boolean clones) {
    List<LayerRow> readers = readers(left, row);
    if (!isRetired(row, deleted) || readers.size() != 1) {
      return null;
    }
    LayerRow above = taker(left, readers.getFirst(), deleted, explicit, clones);
    LayerRow into = above == null ? readers.getFirst() : above;
    return clones || explicit.contains(row.id()) || row.disk().equals(into.disk()) ? into : null;
  }

  private static boolean isRetired(LayerRow row, Set<UUID> deleted) {
    return row.role() == NodeRole.RETIRED || deleted.contains(row.id());
  }

  private static List<LayerRow> readers(Map<UUID, LayerRow> left, LayerRow row) {
    return left.values().stream().filter(each -> row.id().equals(each.parent())).toList();
  }

  private static Map<UUID, List<UUID>> runs(Plan plan) {
    return plan.runs().stream()
        .collect(
            Collectors.toMap(
                run -> run.top().id(), run -> run.gone().stream().map(LayerRow::id).toList()));
  }

  private static Set<UUID> ids(List<LayerRow> rows) {
    return rows.stream().map(LayerRow::id).collect(Collectors.toSet());
  }

  /// Each before the one beneath it.
  private static boolean isTopFirst(List<LayerRow> rows) {
    Set<UUID> seen = new HashSet<>();
    for (LayerRow row : rows) {
      seen.add(row.id());
      if (row.parent() != null && seen.contains(row.parent())) {
        return false;
      }
    }
    return true;
  }
}

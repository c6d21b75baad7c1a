// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Chronology;
import io.varve.engine.history.Descent;
import io.varve.engine.internal.store.lifecycle.DeliveryRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.RetainedRow;
import io.varve.engine.internal.store.lifecycle.ThinnedRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.Schedule;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Decides which retained snapshots stay on a VM whose destinations keep its history. Snapshots are
/// identified by name, because they leave all disks together.
///
/// | A retained snapshot | Leaves the VM |
/// |---|---|
/// | that a destination keeps | oldest first, to leave [HistoryPolicy#SPARE_LAYERS] free |
/// | any other | only to leave [HistoryPolicy#MIN_SPARE_LAYERS] free, and is then reported as lost |
final class Offload {
  private final Context context;
  private final Schedule schedule;
  private final Retention retention;
  private final Instant now;
  private final Map<ResolvedDisk, List<RetentionCandidate>> snapshots = new LinkedHashMap<>();
  private final SortedSet<String> destinations = new TreeSet<>();

  /// @param waiting only the destinations' rule retains them, and no destination has them yet
  /// @param moved they leave the VM, and a destination keeps them
  /// @param lost they leave the VM, and no destination keeps them
  record Plan(Set<String> waiting, Set<String> moved, Set<String> lost) {}

  Offload(Context context, ScheduleTarget unit, Retention retention, Instant now) {
    this.context = context;
    this.schedule = unit.schedule();
    this.retention = retention;
    this.now = now;
    for (ResolvedDisk disk : unit.disks()) {
      snapshots.put(disk, retention.managed(unit, disk));
      context.read(tx -> ReplicationRow.ROWS.in(tx, disk.disk().pool()).list()).stream()
          .filter(row -> row.followed() && row.disk().equals(disk.disk().id()))
          .forEach(row -> destinations.add(row.destination()));
    }
  }

  boolean hasDestination() {
    return !destinations.isEmpty();
  }

  /// @param kept what stays under the VM's own rule
  /// @param limit the most layers with which the VM starts
  Plan plan(Set<String> kept, int limit) {
    Keep destKeep = schedule.history().limit();
    Set<String> wanted = destKeep == null ? kept : retained(destKeep);
    Set<String> delivered = delivered(_ -> true);
    Set<String> present = delivered(DeliveryRow::present);
    Set<String> waiting = new HashSet<>(wanted);
    waiting.removeAll(delivered);
    waiting.removeAll(kept);

    Set<String> pinned = new HashSet<>();
    for (List<RetentionCandidate> ofDisk : snapshots.values()) {
      ofDisk.stream()
          .filter(each -> each.needed() || each.equals(ofDisk.getLast()))
          .forEach(each -> pinned.add(each.name()));
    }
    List<String> staying = new ArrayList<>(names());
    staying.removeAll(pinned);
    Set<String> inChain = new HashSet<>();
    int free = limit - fixedLayers(Set.copyOf(staying), inChain);
    staying.removeIf(name -> !kept.contains(name) && !waiting.contains(name));

    // Side branches count here, or their snapshots would never leave.
    Set<String> own =
        retained(
            schedule.keep(),
            snapshots.entrySet().stream()
                .map(each -> withOffloaded(each.getKey(), each.getValue()))
                .toList());
    Set<String> moved =
        staying.stream()
            .filter(name ->
                own.contains(name)
                    ? present.contains(name) && wanted.contains(name)
                    : delivered.contains(name))
            .limit(Math.max(0, staying.size() - (free - HistoryPolicy.SPARE_LAYERS)))
            .collect(Collectors.toSet());
    staying.removeAll(moved);
    staying.retainAll(inChain);
    Keep both = destKeep == null ? schedule.keep() : schedule.keep().union(destKeep);
    return new Plan(
        waiting, moved, thin(staying, both, Math.max(0, free - HistoryPolicy.MIN_SPARE_LAYERS)));
  }

  /// Shortens the rule until enough of these snapshots fall out of it, and returns those.
  private Set<String> thin(List<String> names, Keep rule, int most) {
    Set<String> lost = new HashSet<>();
    // None of a rule's six counts has an effect beyond the number of snapshots.
    for (Keep shorter = rule.reducedTo(6L * names().size());
        names.size() - lost.size() > most;
        shorter = shorter.reducedTo(shorter.count() - 1)) {
      Set<String> retained = shorter.isNone() ? Set.of() : retained(shorter);
      for (String name : names) {
        if (!retained.contains(name) && names.size() - lost.size() > most) {
          lost.add(name);
        }
      }
    }
    return lost;
  }

  /// Oldest first.
  private List<String> names() {
    Map<String, Instant> dates = new LinkedHashMap<>();
    List<List<String>> sequences = new ArrayList<>();
    for (List<RetentionCandidate> ofDisk : snapshots.values()) {
      ofDisk.forEach(each -> dates.putIfAbsent(each.name(), each.taken()));
      sequences.add(ofDisk.stream().map(RetentionCandidate::name).toList());
    }
    return Descent.merge(
        dates.keySet(), name -> name, sequences, name -> Objects.requireNonNull(dates.get(name)));
  }

  /// Adds the snapshots that have left the VM. A rule that is longer than the chain would never
  /// expire one without them.
  private List<RetentionCandidate> withOffloaded(
      ResolvedDisk disk, List<RetentionCandidate> local) {
    List<RetentionCandidate> all = new ArrayList<>(local);
    Set<String> names = new HashSet<>(names());
    for (RetainedRow row : context.read(tx -> RetainedRow.of(tx, disk.disk()))) {
      if (destinations.contains(row.destination()) && names.add(row.name())) {
        // The local ones keep their order, which does not depend on the clock.
        Chronology<RetentionCandidate> dates =
            new Chronology<>(all, RetentionCandidate::taken, now);
        int at =
            (int)
                all.stream()
                    .takeWhile(
                        each -> !dates.replacement(each).orElse(each.taken()).isAfter(row.taken()))
                    .count();
        all.add(
            at,
            new RetentionCandidate(
                row.snapshot(),
                row.name(),
                row.taken(),
                false,
                RemarkRow.empty(row.snapshot(), row.disk()),
                false));
      }
    }
    return all;
  }

  private Set<String> retained(Keep rule) {
    return retained(rule, snapshots.values());
  }

  private Set<String> retained(Keep rule, Collection<List<RetentionCandidate>> disks) {
    Set<String> names = new HashSet<>();
    for (List<RetentionCandidate> ofDisk : disks) {
      Set<UUID> expendable = retention.expendable(ofDisk, List.of(rule), now);
      ofDisk.stream()
          .filter(each -> !expendable.contains(each.id()))
          .forEach(each -> names.add(each.name()));
    }
    return names;
  }

  /// Those that one destination has received for all disks.
  private Set<String> delivered(Predicate<DeliveryRow> condition) {
    Set<String> delivered = new HashSet<>();
    for (String to : destinations) {
      Set<String> there = new HashSet<>(names());
      snapshots.forEach((disk, ofDisk) ->
          context
              .read(tx ->
                  ofDisk.stream()
                      .filter(each ->
                          DeliveryRow.of(tx, disk.disk(), each.id(), to)
                              .filter(condition)
                              .isEmpty())
                      .toList())
              .forEach(each -> there.remove(each.name())));
      delivered.addAll(there);
    }
    return delivered;
  }

  /// The most layers that a disk would have without these snapshots. A layer that only waits for
  /// its merge does not count: a stalled merge must not cost any history.
  ///
  /// @param inChain receives the snapshots whose deletion shortens a chain
  private int fixedLayers(Set<String> deletable, Set<String> inChain) {
    int most = 0;
    for (ResolvedDisk disk : snapshots.keySet()) {
      most =
          Math.max(most, context.read(tx -> fixedLayers(tx, disk.disk().id(), deletable, inChain)));
    }
    return most;
  }

  private static int fixedLayers(
      CatalogTx tx, UUID disk, Set<String> deletable, Set<String> inChain) {
    int fixed = 0;
    LayerRow active = Layers.require(tx, Layers.requireDisk(tx, disk).activeLayer());
    for (LayerRow layer : Layers.chain(tx, active)) {
      SnapshotRow snapshot = tx.snapshotOfLayer(layer.id()).orElse(null);
      boolean shared = tx.children(layer.id()).size() > 1;
      if (snapshot != null
          && !shared
          && snapshot.disk().equals(disk)
          && deletable.contains(snapshot.name())) {
        inChain.add(snapshot.name());
      } else if (shared || layer.role() != NodeRole.RETIRED) {
        fixed++;
      }
    }
    return fixed;
  }

  /// Call it before they are deleted.
  void recordLost(Set<String> names) {
    snapshots.forEach((disk, ofDisk) ->
        context.write(tx ->
            ofDisk.stream()
                .filter(each -> names.contains(each.name()))
                .map(each ->
                    new ThinnedRow(
                        each.id(), disk.disk().id(), each.name(), destinations.getFirst()))
                .forEach(ThinnedRow.ROWS.in(tx, disk.disk().pool())::put)));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The rows of one VM in all its pools, merged.
///
/// @param newest the row with the highest revision; null if no pool has a row
/// @param rows by pool, including stale rows in pools that the VM has left
/// @param missing the names of its pools that this home does not have, or that the caller cannot
///   see
record VmRecord(
    @Nullable VmRow newest,
    Map<UUID, VmRow> rows,
    List<PoolRow> pools,
    List<String> missing,
    List<RecordedDisk> disks) {
  static final VmRecord NONE = new VmRecord(null, Map.of(), List.of(), List.of(), List.of());

  /// Reads the given pools and those that their rows refer to, and no others.
  static VmRecord read(CatalogTx tx, UUID id, Collection<VmRow.Pool> start) {
    Map<UUID, VmRow> rows = new LinkedHashMap<>();
    Set<UUID> visited = new HashSet<>();
    Deque<VmRow.Pool> open = new ArrayDeque<>(start);
    while (!open.isEmpty()) {
      UUID pool = open.pop().id();
      if (visited.add(pool) && tx.pool(pool).isPresent()) {
        VmRow.ROWS
            .in(tx, pool)
            .get(id)
            .ifPresent(row -> {
              rows.put(pool, row);
              open.addAll(row.pools());
            });
      }
    }

    VmRow newest =
        rows.values().stream().max(Comparator.comparingLong(VmRow::revision)).orElse(null);
    List<PoolRow> pools = new ArrayList<>();
    List<String> missing = new ArrayList<>();
    List<Map.Entry<Integer, RecordedDisk>> disks = new ArrayList<>();
    for (VmRow.Pool each : newest == null ? start : newest.pools()) {
      PoolRow pool = tx.pool(each.id()).orElse(null);
      VmRow row = rows.get(each.id());
      if (pool == null) {
        missing.add(each.name());
        continue;
      }
      pools.add(pool);
      if (row != null) {
        row.disks().forEach(disk -> disks.add(Map.entry(disk.position(), disk(tx, pool, disk))));
      }
    }

    disks.sort(Map.Entry.comparingByKey());
    return new VmRecord(
        newest, rows, pools, missing, disks.stream().map(Map.Entry::getValue).toList());
  }

  /// An address remains unqualified only if the id proves that the disk is in this pool.
  private static RecordedDisk disk(CatalogTx tx, PoolRow pool, VmRow.Disk disk) {
    UUID id = disk.id();
    boolean bare =
        !disk.qualified()
            && id != null
            && tx.disk(id).filter(row -> row.pool().equals(pool.id())).isPresent();
    return new RecordedDisk(bare ? disk.name() : pool.name() + "/" + disk.name(), id);
  }

  @Nullable String schedule() {
    return newest == null ? null : newest.schedule();
  }

  boolean isRemoved() {
    return newest != null && newest.removed();
  }

  /// The pools whose row is absent or outdated, because a change was interrupted.
  List<PoolRow> incomplete() {
    VmRow reference = newest;
    return reference == null
        ? List.of()
        : pools.stream()
            .filter(pool -> {
              VmRow row = rows.get(pool.id());
              return row == null || !row.layout().equals(reference.layout());
            })
            .toList();
  }

  /// True if every pool has the newest revision, and no other pool has a row.
  boolean isConverged() {
    VmRow reference = newest;
    return reference != null
        && rows.size() == pools.size()
        && incomplete().isEmpty()
        && rows.values().stream().allMatch(row -> row.revision() == reference.revision());
  }
}

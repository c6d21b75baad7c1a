// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowTable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Writes and searches the rows of VMs.
///
/// A transaction is atomic only within one pool. After a crash between two pools, readers follow
/// the highest revision and refuse to work from rows that disagree; the next write repairs them.
record VmRows(Context context) {

  VmRecord read(UUID id, Collection<VmRow.Pool> pools) {
    return context.read(tx -> VmRecord.read(tx, id, pools));
  }

  /// The VMs of all pools, by id. A pool whose rows cannot be read is reported and skipped.
  Map<UUID, VmRecord> all() {
    return all(Set.of());
  }

  Map<UUID, VmRecord> all(Set<UUID> except) {
    Map<UUID, List<VmRow.Pool>> found = new TreeMap<>();
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      try {
        for (VmRow row : context.read(tx -> VmRow.ROWS.in(tx, pool.id()).list())) {
          found.computeIfAbsent(row.id(), _ -> new ArrayList<>()).add(reference(pool));
        }
      } catch (VarveException e) {
        context.warn("the VMs of pool '" + pool.name() + "' cannot be listed", e);
      }
    }

    Map<UUID, VmRecord> records = new LinkedHashMap<>();
    found.keySet().removeAll(except);
    found.forEach((id, pools) -> records.put(id, read(id, pools)));
    records.values().removeIf(record -> record.newest() == null);
    return records;
  }

  /// The rows that list one of these disks.
  List<VmRow> having(List<RecordedDisk> disks) {
    Set<UUID> ids = new HashSet<>();
    disks.forEach(disk -> ids.add(disk.id()));
    return context.read(tx ->
        disks.stream()
            .flatMap(disk -> poolOf(tx, disk).stream())
            .distinct()
            .flatMap(pool -> VmRow.ROWS.in(tx, pool.id()).list().stream())
            .filter(row ->
                row.disks().stream().anyMatch(disk -> disk.id() != null && ids.contains(disk.id())))
            .toList());
  }

  /// True if the row in the disk's own pool lists the disk.
  boolean has(UUID vm, UUID disk) {
    return context.read(tx ->
        tx.disk(disk)
            .flatMap(row -> VmRow.ROWS.in(tx, row.pool()).get(vm).filter(each -> lists(each, row)))
            .isPresent());
  }

  /// The IDs of the VMs for which [#has] is true with one of these disks.
  Set<UUID> listing(Collection<UUID> disks) {
    return context.read(tx -> {
      Set<UUID> vms = new HashSet<>();
      disks.stream()
          .flatMap(id -> tx.disk(id).stream())
          .collect(Collectors.groupingBy(DiskRow::pool))
          .forEach((pool, wanted) ->
              VmRow.ROWS.in(tx, pool).list().stream()
                  .filter(vm -> wanted.stream().anyMatch(disk -> lists(vm, disk)))
                  .forEach(vm -> vms.add(vm.id())));
      return vms;
    });
  }

  private static boolean lists(VmRow vm, DiskRow disk) {
    return vm.disks().stream()
        .anyMatch(
            its -> its.id() == null ? its.name().equals(disk.name()) : disk.id().equals(its.id()));
  }

  /// The pools of these disks in order; empty if one of them is not known here.
  Optional<List<PoolRow>> poolsOf(List<RecordedDisk> disks) {
    List<PoolRow> pools =
        context.read(tx -> disks.stream().flatMap(disk -> poolOf(tx, disk).stream()).toList());
    return pools.size() == disks.size() ? Optional.of(pools) : Optional.empty();
  }

  private static Optional<PoolRow> poolOf(CatalogTx tx, RecordedDisk disk) {
    String name = disk.pool();
    UUID id = disk.id();
    if (name != null) {
      return tx.pool(name);
    }
    return id == null ? Optional.empty() : tx.disk(id).flatMap(row -> tx.pool(row.pool()));
  }

  static VmRow.Pool reference(PoolRow pool) {
    return new VmRow.Pool(pool.id(), pool.name());
  }

  static UUID layout(List<RecordedDisk> disks) {
    String text =
        disks.stream()
            .map(disk -> Objects.toString(disk.id(), disk.address()))
            .collect(Collectors.joining(" "));
    return UUID.nameUUIDFromBytes(text.getBytes(StandardCharsets.UTF_8));
  }

  /// Replaces the disks of a VM, and keeps its stored schedule unless the connection has one.
  /// Returns the VM's pools.
  ///
  /// @param pools the pool of each disk
  List<VmRow.Pool> writeDisks(
      UUID id, VmConnection vm, List<RecordedDisk> disks, List<PoolRow> pools) {
    List<VmRow.Pool> references = pools.stream().distinct().map(VmRows::reference).toList();
    List<VmRow.Pool> known = new ArrayList<>(vm.pools());
    known.addAll(references);
    VmRecord before = read(id, known);

    for (VmRow.Pool pool : references) {
      List<VmRow.Disk> own = new ArrayList<>();
      for (int i = 0; i < disks.size(); i++) {
        RecordedDisk disk = disks.get(i);
        if (pools.get(i).id().equals(pool.id())) {
          String name = disk.address().substring(disk.address().indexOf('/') + 1);
          own.add(new VmRow.Disk(i, disk.id(), disk.pool() != null, name));
        }
      }
      context.step("vm-record", "write");
      context.write(tx -> {
        RowTable<VmRow> table = VmRow.ROWS.in(tx, pool.id());
        // Another process may have set a schedule since.
        VmRow newest =
            Stream.concat(Stream.ofNullable(before.newest()), table.get(id).stream())
                .max(Comparator.comparingLong(VmRow::revision))
                .orElse(null);
        table.put(
            new VmRow(
                id,
                newest == null ? 1 : newest.revision() + 1,
                newest == null || newest.removed() ? vm.name() : newest.name(),
                vm.identity(),
                newest == null || vm.schedule() != null ? vm.schedule() : newest.schedule(),
                layout(disks),
                references,
                own,
                false));
      });
    }

    Set<UUID> left = new HashSet<>(before.rows().keySet());
    references.forEach(pool -> left.remove(pool.id()));
    delete(id, vm.name(), left);
    return references;
  }

  /// Sets or clears the schedule in all rows of a VM, and advances the revision of the current
  /// ones.
  void writeSchedule(VmRecord record, @Nullable String schedule) {
    rewrite(record, Objects.requireNonNull(record.newest()).name(), schedule, record.isRemoved());
  }

  /// Also marks a removed VM as registered.
  void writeName(VmRecord record, String name) {
    rewrite(record, name, record.schedule(), false);
  }

  void writeRemoved(VmRecord record) {
    rewrite(record, Objects.requireNonNull(record.newest()).name(), record.schedule(), true);
  }

  private void rewrite(VmRecord record, String name, @Nullable String schedule, boolean removed) {
    VmRow newest = Objects.requireNonNull(record.newest());
    for (PoolRow pool : record.pools()) {
      context.step("vm-record", "write");
      context.write(tx -> {
        RowTable<VmRow> table = VmRow.ROWS.in(tx, pool.id());
        table
            .get(newest.id())
            .ifPresent(row ->
                table.put(
                    new VmRow(
                        row.id(),
                        // An outdated row must not become the newest.
                        row.layout().equals(newest.layout())
                            ? Math.max(row.revision(), newest.revision()) + 1
                            : row.revision(),
                        name,
                        row.identity(),
                        schedule,
                        row.layout(),
                        row.pools(),
                        row.disks(),
                        removed)));
      });
    }
  }

  /// Deletes a VM's rows. A pool that is offline keeps its row, which is reported.
  void delete(UUID id, String name, Collection<UUID> pools) {
    for (UUID each : pools) {
      PoolRow pool = context.read(tx -> tx.pool(each)).orElse(null);
      if (pool == null) {
        continue;
      }
      try {
        context.rows().requireResponding(new PoolDirectory(pool));
        new PoolDirectory(pool).requirePresent();
      } catch (IOException | VarveException e) {
        context.warn("pool '%s' still lists VM '%s'".formatted(pool.name(), name), e);
        continue;
      }
      context.step("vm-record", "delete");
      context.write(tx -> VmRow.ROWS.in(tx, each).delete(id));
    }
  }
}

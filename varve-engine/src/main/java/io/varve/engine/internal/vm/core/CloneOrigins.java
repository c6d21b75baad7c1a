// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.view.VmOrigin;
import java.io.IOException;
import java.time.Instant;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Writes and reads the [CloneRow]s of VMs.
record CloneOrigins(Context context, VmCatalog catalog) {

  /// New clones of one VM.
  ///
  /// @param disks of each clone, by its name
  /// @param linked they keep sharing their data
  /// @param temporary the disks of their preparation
  record Created(
      String template,
      Map<String, List<UUID>> disks,
      @Nullable Instant expires,
      @Nullable String identity,
      boolean linked,
      List<UUID> temporary) {}

  /// Gives those that are registered their rows, unless they have them.
  void record(Created clones) throws IOException {
    UUID template = catalog.id(clones.template).orElse(null);
    Map<DiskRow, UUID> owners = new LinkedHashMap<>();
    for (String clone : clones.disks.keySet()) {
      UUID id = catalog.id(clone).orElse(null);
      for (ResolvedDisk disk : id == null ? List.<ResolvedDisk>of() : disks(clone)) {
        if (clones.disks.getOrDefault(clone, List.of()).contains(disk.disk().id())) {
          owners.put(disk.disk(), id);
        }
      }
    }
    context.write(tx ->
        owners.forEach((disk, vm) -> {
          if (CloneRow.of(tx, disk, vm).isEmpty()) {
            List<CloneRow.Version> versions =
                Beneath.of(tx, disk).stream()
                    .filter(row -> clones.linked && !clones.temporary.contains(row.disk()))
                    .limit(1)
                    .map(row ->
                        new CloneRow.Version(
                            row.layer(), clones.temporary.isEmpty() ? row.layer() : null))
                    .toList();
            new CloneRow(disk.id(), vm, template, clones.expires, clones.identity, versions, false)
                .store(tx, disk);
          }
        }));
  }

  /// Makes a clone's own snapshot the start of the version that is being prepared.
  void recordStart(String vm, String snapshot) throws IOException {
    update(
        vm,
        (tx, row) -> {
          UUID start = tx.snapshot(row.disk(), snapshot).map(SnapshotRow::layer).orElse(null);
          return start == null || row.versions().isEmpty()
              ? row
              : row.with(new CloneRow.Version(row.versions().getLast().snapshot(), start));
        });
  }

  void update(String vm, BiFunction<CatalogTx, CloneRow, CloneRow> change) throws IOException {
    UUID id = catalog.id(vm).orElse(null);
    List<ResolvedDisk> disks = disks(vm);
    context.write(tx ->
        disks.forEach(each ->
            CloneRow.of(tx, each.disk(), id)
                .ifPresent(row -> change.apply(tx, row).store(tx, each.disk()))));
  }

  /// The rows of a VM, in the order of its disks.
  SequencedMap<ResolvedDisk, CloneRow> rows(String vm) throws IOException {
    UUID id = catalog.id(vm).orElse(null);
    SequencedMap<ResolvedDisk, CloneRow> rows = new LinkedHashMap<>();
    for (ResolvedDisk disk : id == null ? List.<ResolvedDisk>of() : disks(vm)) {
      context.read(tx -> CloneRow.of(tx, disk.disk(), id)).ifPresent(row -> rows.put(disk, row));
    }
    return rows;
  }

  /// The VM of this home that has a disk, or has it as a mirror.
  Optional<RegisteredVm> owner(UUID disk) throws IOException {
    List<RegisteredVm> users = catalog.having(List.of(disk));
    return users.isEmpty()
        ? catalog.all().stream()
            .filter(vm ->
                vm.isMirrored()
                    && vm.recordedDisks().stream().anyMatch(each -> disk.equals(each.id())))
            .findFirst()
        : Optional.of(users.getFirst());
  }

  private List<ResolvedDisk> disks(String vm) throws IOException {
    return find(catalog.disks(vm));
  }

  private List<ResolvedDisk> find(List<RecordedDisk> recorded) {
    return DisksById.find(
        context, recorded.stream().flatMap(disk -> Stream.ofNullable(disk.id())).toList());
  }

  /// See [io.varve.engine.CloneLifecycle#origins].
  SortedMap<String, VmOrigin> all() throws IOException {
    Map<UUID, List<RecordedDisk>> recorded = catalog.recordedDisks();
    Map<UUID, String> names = catalog.connected();
    Map<UUID, String> owners = new HashMap<>();
    names.forEach((id, name) ->
        recorded.getOrDefault(id, List.of()).forEach(disk -> owners.put(disk.id(), name)));
    SortedMap<String, VmOrigin> origins = new TreeMap<>();
    names.forEach((id, name) -> {
      List<DiskRow> disks =
          find(recorded.getOrDefault(id, List.of())).stream().map(ResolvedDisk::disk).toList();
      context
          .read(tx -> origin(tx, id, disks, names, owners))
          .filter(origin -> !name.equals(origin.template()))
          .ifPresent(origin -> origins.put(name, origin));
    });
    return origins;
  }

  /// @param names of the VMs, by their ids
  /// @param owners the same by the ids of their disks
  private static Optional<VmOrigin> origin(
      CatalogTx tx,
      UUID vm,
      List<DiskRow> disks,
      Map<UUID, String> names,
      Map<UUID, String> owners) {
    List<CloneRow> rows =
        disks.stream().flatMap(disk -> CloneRow.of(tx, disk, vm).stream()).toList();
    SnapshotRow version =
        disks.stream()
            // Release 0.4.0 wrote no rows.
            .flatMap(disk ->
                rows.isEmpty()
                    ? Beneath.of(tx, disk).stream()
                        .limit(1)
                        .filter(row -> isOlder(tx, row.disk(), disk))
                    : CloneRow.of(tx, disk, vm)
                        .filter(row -> !row.excluded())
                        .flatMap(row -> version(tx, row, disk))
                        .flatMap(each -> tx.snapshotOfLayer(each.snapshot()))
                        .stream())
            .filter(row -> owners.containsKey(row.disk()))
            .findFirst()
            .orElse(null);
    if (version != null) {
      return Optional.of(
          new VmOrigin(
              owners.get(version.disk()),
              version.name(),
              true,
              isNewest(tx, version),
              expiry(rows)));
    }
    return rows.stream()
        .findFirst()
        .map(row ->
            new VmOrigin(
                names.get(row.template()),
                null,
                !row.versions().isEmpty()
                    && disks.stream().anyMatch(disk -> tx.disksOfFamily(disk.family()).size() > 1),
                false,
                expiry(rows)));
  }

  /// See [CloneRow#current].
  static Optional<CloneRow.Version> version(CatalogTx tx, CloneRow row, DiskRow disk) {
    return tx.layer(disk.activeLayer())
        .flatMap(active -> row.current(tx, Layers.chain(tx, active)));
  }

  /// A disk whose clone was promoted is backed by that clone, and is no clone itself.
  private static boolean isOlder(CatalogTx tx, UUID other, DiskRow disk) {
    return tx.disk(other).filter(row -> row.createdMillis() <= disk.createdMillis()).isPresent();
  }

  /// The latest time counts, because a crash may have changed only the rows of one pool.
  static @Nullable Instant expiry(Collection<CloneRow> rows) {
    List<Instant> times = rows.stream().flatMap(row -> Stream.ofNullable(row.expires())).toList();
    return times.isEmpty() || times.size() < rows.size() ? null : Collections.max(times);
  }

  private static boolean isNewest(CatalogTx tx, SnapshotRow version) {
    DiskRow disk = Layers.requireDisk(tx, version.disk());
    return tx.snapshots(disk.id()).reversed().stream()
        .takeWhile(row -> !row.id().equals(version.id()))
        .allMatch(row -> {
          RemarkRow.Mark mark = RemarkRow.of(tx, disk, row.id()).mark();
          return mark.origin() != RemarkRow.Origin.USER && mark.name().equals(row.name());
        });
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.text.Names;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.qcow2.format.VarveIdentity.Role;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reconstructs disks and snapshots from the scanned layers. [MixedFiles] has left each disk at
/// most one active layer.
final class FoundDisks {
  private static final String RECOVERED = "recovered-";

  private final PoolScan scan;
  private final Context context;
  private final Map<UUID, FoundLayer> layers;
  private final List<Disk> disks = new ArrayList<>();
  private final Set<String> diskNames = new HashSet<>();

  /// Maps a tree's root to another root of the same family. A disk can have layers in two trees if
  /// files were restored from a backup after they had been merged.
  private final Map<UUID, UUID> joined = new HashMap<>();

  /// The existing family ID for each root layer. Jobs, locks and the chain index depend on it.
  private final Map<UUID, UUID> known = new HashMap<>();

  private FoundDisks(PoolScan scan, Context context) {
    this.scan = scan;
    this.context = context;
    this.layers = new LinkedHashMap<>(scan.layers());
  }

  /// @param taken disk names that are already in use
  static FoundDisks of(PoolScan scan, Context context, Set<String> taken) {
    FoundDisks found = new FoundDisks(scan, context);
    found.diskNames.addAll(taken);
    found.reportMissingBases();
    Map<UUID, List<FoundLayer>> byDisk = new LinkedHashMap<>();
    for (FoundLayer layer : scan.layers().values()) {
      byDisk.computeIfAbsent(layer.disk(), _ -> new ArrayList<>()).add(layer);
    }
    byDisk.values().forEach(found::join);
    found.keepFamilies();
    // A listed disk keeps its name if the files of a deleted namesake return.
    byDisk.keySet().stream()
        .sorted(Comparator.comparing(id -> context.read(tx -> tx.disk(id)).isEmpty()))
        .forEach(id -> found.addDisk(id, Objects.requireNonNull(byDisk.get(id))));
    return found;
  }

  /// A disk reconstructed from its files.
  record Disk(
      UUID id,
      UUID family,
      String name,
      long size,
      UUID active,
      long created,
      List<SnapshotRow> snapshots,
      List<InternalSnapshot> compute) {
    DiskRow row(UUID pool, @Nullable DiskRow known) {
      String marked = ComputeSnapshots.current(compute);
      String before = known == null ? null : known.computeParent();
      // The image never marks a snapshot that QEMU took as current, so keep the recorded one.
      boolean keeps =
          compute.stream()
              .anyMatch(s -> s.id().equals(before) && (marked == null || s.lineage() == null));
      String parent = keeps ? before : marked;
      // Its oldest layers may have been merged away, or have become another disk's.
      long made = known == null ? created : known.createdMillis();
      return new DiskRow(id, pool, family, name, size, active, parent, made, 0);
    }
  }

  List<Disk> disks() {
    return disks;
  }

  List<LayerRow> layers(UUID pool) {
    return layers.values().stream().map(layer -> layer.row(pool, familyId(layer))).toList();
  }

  /// The snapshots and disks that can be undeleted.
  List<DeletedRow> deleted() {
    return layers.values().stream()
        .filter(layer -> layer.role() == Role.DELETED)
        .map(layer -> {
          VarveIdentity own = layer.identity();
          if (layer.isUnfrozen()) {
            // The former active layer of a deleted disk.
            return new DeletedRow(layer.id(), layer.disk(), own.diskName(), own.deletedUntil());
          }
          return new DeletedRow(
              layer.id(),
              Objects.requireNonNullElseGet(own.snapshotId(), context::newId),
              Objects.requireNonNullElse(own.snapshotName(), "snapshot-" + shortId(layer.id())),
              own.deletedUntil());
        })
        .toList();
  }

  private void join(List<FoundLayer> disk) {
    // Ignore retired layers, which may have moved to a clone's new family.
    List<FoundLayer> own = disk.stream().filter(layer -> layer.role() != Role.RETIRED).toList();
    UUID one = own.isEmpty() ? null : family(own.getFirst());
    for (FoundLayer layer : own) {
      UUID other = family(layer);
      if (!other.equals(one)) {
        joined.put(other, one);
      }
    }
  }

  /// Keeps the existing family IDs. A tree that has split off gets the ID of its root layer.
  private void keepFamilies() {
    Set<UUID> taken = new HashSet<>();
    for (FoundLayer layer : layers.values()) {
      UUID lowest = family(layer);
      UUID before = context.read(tx -> tx.layer(lowest)).map(LayerRow::family).orElse(lowest);
      if (!known.containsKey(lowest)) {
        known.put(lowest, taken.add(before) ? before : lowest);
      }
    }
  }

  private UUID familyId(FoundLayer layer) {
    UUID lowest = family(layer);
    return known.getOrDefault(lowest, lowest);
  }

  /// The root layer that represents the layer's family.
  private UUID family(FoundLayer layer) {
    UUID family = lowest(layer);
    for (UUID next = joined.get(family); next != null; next = joined.get(family)) {
      family = next;
    }
    return family;
  }

  /// The id of the lowest layer that the file's ancestry names, present or not.
  private UUID lowest(FoundLayer layer) {
    UUID lowest = layer.id();
    UUID parent = layer.parent();
    for (int i = 0; parent != null && i <= layers.size(); i++) {
      lowest = parent;
      FoundLayer next = scan.layers().get(parent);
      parent = next == null ? null : next.parent();
    }
    return lowest;
  }

  private void reportMissingBases() {
    for (FoundLayer layer : layers.values()) {
      UUID parent = layer.parent();
      if (parent != null && scan.hasFile(layer.id()) && !scan.hasFile(parent)) {
        scan.found(
            layer.file(),
            "its backing file "
                + PoolDirectory.fileName(parent)
                + " is missing, so its data is incomplete",
            "Restore the backing file and rescan again. If it is lost, run: varve doctor "
                + scan.pool()
                + ".");
      }
    }
  }

  private void addDisk(UUID id, List<FoundLayer> own) {
    FoundLayer active = own.stream().filter(l -> l.role() == Role.ACTIVE).findFirst().orElse(null);
    List<FoundLayer> frozen =
        layers.values().stream()
            .filter(l -> l.disk().equals(id) && l.role() == Role.SNAPSHOT)
            .sorted(Comparator.comparingLong(l -> l.identity().frozenEpochMillis()))
            .toList();
    if (active == null && frozen.isEmpty()) {
      return;
    }
    FoundLayer newest = active == null ? frozen.getLast() : active;
    String name = freeName(newest);
    if (active == null) {
      scan.found(
          newest.file(),
          "disk '" + name + "' has snapshots but no active layer",
          "For the fix, run: varve doctor " + scan.pool() + ".");
    }
    disks.add(
        new Disk(
            id,
            familyId(newest),
            name,
            newest.size(),
            active == null ? context.newId() : active.id(),
            own.stream().mapToLong(l -> l.identity().createdEpochMillis()).min().orElse(0),
            names(id, frozen),
            active == null ? List.of() : active.compute()));
  }

  private String freeName(FoundLayer layer) {
    String wanted = scan.diskName(layer);
    String name = Names.isValid(wanted) ? wanted : "disk-" + shortId(layer.disk());
    for (int i = 2; !diskNames.add(name); i++) {
      name = wanted + "-" + i;
    }
    if (!name.equals(wanted)) {
      scan.found(
          layer.file(),
          "its disk is named '" + wanted + "', which is taken or not allowed",
          "It is listed as disk '" + name + "' instead.");
    }
    return name;
  }

  private List<SnapshotRow> names(UUID disk, List<FoundLayer> frozen) {
    List<SnapshotRow> rows = new ArrayList<>();
    Set<String> taken = new HashSet<>();
    List<FoundLayer> listedFirst =
        context.read(tx ->
            frozen.stream()
                .sorted(Comparator.comparing(layer -> tx.snapshotOfLayer(layer.id()).isEmpty()))
                .toList());
    for (FoundLayer layer : listedFirst) {
      VarveIdentity own = layer.identity();
      String name =
          Objects.requireNonNullElse(own.snapshotName(), "snapshot-" + shortId(layer.id()));
      String free = name;
      for (int i = 2; !taken.add(free); i++) {
        free = name + "-" + i;
      }
      UUID id = own.snapshotId();
      rows.add(
          Layers.name(
              id == null ? context.newId() : id,
              disk,
              free,
              layer.id(),
              isListedAsAutomatic(layer, free),
              own.frozenEpochMillis()));
    }
    return rows;
  }

  /// The files do not record who took a snapshot, so one that the metadata lacks is a user's.
  private boolean isListedAsAutomatic(FoundLayer layer, String name) {
    return context
        .read(tx -> tx.snapshotOfLayer(layer.id()))
        .filter(row -> row.automatic() && row.name().equals(name))
        .isPresent();
  }

  static String recoveredName(UUID layer) {
    return RECOVERED + shortId(layer);
  }

  private static String shortId(UUID id) {
    return id.toString().substring(0, 8);
  }
}

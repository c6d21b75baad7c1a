// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// The families that a rescan skips, because an interrupted operation cannot be recovered while a
/// VM has their layers open or does not respond. Only the journal records which layer the VM should
/// write to, so this must not be guessed from the files.
///
/// It also skips the families that [MixedFiles] refuses.
final class LeftAlone {
  private final PoolDirectory poolDir;

  private final Map<UUID, Family> families = new HashMap<>();

  /// The families that have files of different ages, and the names of their disks.
  private final Set<UUID> mixed = new HashSet<>();

  private final Set<String> mixedNames = new HashSet<>();

  private final Set<UUID> disks = new HashSet<>();
  private final Set<UUID> layers = new HashSet<>();

  /// @param disks the disk names
  /// @param why the recovery error
  private record Family(List<String> disks, VarveException why) {
    String words() {
      return disks.size() == 1
          ? "disk '" + disks.getFirst() + "' is"
          : "disks '" + String.join("', '", disks) + "' are";
    }

    String cure() {
      return (why.cure().isEmpty() ? "Shut the VM down." : why.cure()) + " Then rescan again.";
    }
  }

  LeftAlone(PoolDirectory poolDir) {
    this.poolDir = poolDir;
  }

  /// @throws VarveException the recovery error, if any family was skipped
  void requireNone() {
    for (Family family : families.values()) {
      throw family.why;
    }
  }

  boolean holds(UUID family) {
    return families.containsKey(family) || mixed.contains(family);
  }

  Set<UUID> families() {
    Set<UUID> all = new HashSet<>(mixed);
    all.addAll(families.keySet());
    return all;
  }

  Set<String> diskNames() {
    Set<String> names = new HashSet<>(mixedNames);
    families.values().forEach(each -> names.addAll(each.disks));
    return names;
  }

  /// Skips the families that a plan refuses, and removes their layers from the scan.
  void addRefused(MixedFiles plan, PoolScan scan) {
    for (UUID id : plan.skipped()) {
      DiskRow disk = plan.tree().disk(id);
      LayerRow layer = plan.tree().row(id);
      if (disk != null) {
        mixed.add(disk.family());
        mixedNames.add(disk.name());
      }
      if (layer != null) {
        mixed.add(layer.family());
      }
      scan.layers().remove(id);
    }
  }

  /// @param failure the recovery error
  void add(CatalogTx tx, IntentRow row, VarveException failure) {
    List<DiskRow> own = tx.disksOfFamily(row.family());
    own.stream().map(DiskRow::id).forEach(disks::add);
    List<String> names = own.stream().map(DiskRow::name).sorted().toList();
    families.putIfAbsent(row.family(), new Family(names, failure));
    tx.layersOfFamily(row.family()).stream().map(LayerRow::id).forEach(layers::add);
  }

  /// True if a VM writes to one of the operation's layers, or does not respond.
  static boolean isAlive(PoolDirectory poolDir, IntentRow row, Exception failure)
      throws IOException {
    for (Throwable each = failure; each != null; each = each.getCause()) {
      if (each instanceof VmException && !(each instanceof VmGoneException)) {
        return true;
      }
    }
    Args args = Args.decode(row.args());
    for (String key : List.of("layer", "old", "next")) {
      UUID layer = poolDir.virtual() ? args.idOrNull(key) : null;
      Path file = layer == null ? null : poolDir.file(PoolDirectory.fileName(layer));
      if (file != null && Files.exists(file) && ImageUse.of(file).written()) {
        return true;
      }
    }
    return false;
  }

  /// Removes the skipped layers from a scan, and reports the reason.
  void takeOutOf(PoolScan scan) {
    Map<UUID, FoundLayer> all = Map.copyOf(scan.layers());
    scan.layers().values().removeIf(layer -> isTheirs(layer, all));
    for (Family family : families.values()) {
      scan.found(
          poolDir.folder(),
          family.words()
              + " not rescanned because of an interrupted operation: "
              + family.why.reason(),
          family.cure());
    }
  }

  /// True if the layer or one of its ancestors belongs to a skipped family.
  private boolean isTheirs(FoundLayer layer, Map<UUID, FoundLayer> all) {
    FoundLayer at = layer;
    for (int i = 0; at != null && i <= all.size(); i++) {
      if (layers.contains(at.id()) || disks.contains(at.disk())) {
        return true;
      }
      UUID parent = at.parent();
      at = parent == null ? null : all.get(parent);
    }
    return false;
  }
}

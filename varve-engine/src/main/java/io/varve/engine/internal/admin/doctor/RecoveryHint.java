// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.view.Inspection.Removal;
import java.nio.file.Files;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Suggests the command to run when one of a disk's files is permanently lost.
final class RecoveryHint {
  private final CatalogTx tx;
  private final PoolDirectory poolDir;

  RecoveryHint(CatalogTx tx, PoolDirectory poolDir) {
    this.tx = tx;
    this.poolDir = poolDir;
  }

  /// If the lost layer is in the disk's chain, suggests a revert to an intact snapshot. Otherwise
  /// suggests the next step in removing what depends on it.
  ///
  /// @param owner the disk's ID
  Removal without(UUID lost, UUID owner) {
    DiskRow disk = poolDir.virtual() ? tx.disk(owner).orElse(null) : null;
    if (disk != null && reads(disk, lost)) {
      return leave(disk, lost);
    }
    if (!poolDir.virtual()) {
      return rescan();
    }
    List<LayerRow> branch = branch(lost);
    return removeFirst(branch, lost).orElseGet(() -> branch.size() > 1 ? collect() : rescan());
  }

  /// The layer and those that depend on it, children before parents.
  private List<LayerRow> branch(UUID lost) {
    List<LayerRow> branch = new ArrayList<>(tx.layer(lost).stream().toList());
    Deque<UUID> work = new ArrayDeque<>(List.of(lost));
    while (!work.isEmpty()) {
      for (LayerRow child : tx.children(work.remove())) {
        // A cycle in damaged metadata can only lead back to the first layer.
        if (!child.id().equals(lost)) {
          branch.add(child);
          work.add(child.id());
        }
      }
    }
    return branch.reversed();
  }

  /// Removes the first of these layers that is a disk's active layer or a snapshot.
  private Optional<Removal> removeFirst(List<LayerRow> layers, UUID lost) {
    for (LayerRow layer : layers) {
      DiskRow disk = tx.disk(layer.disk()).orElse(null);
      SnapshotRow name = tx.snapshotOfLayer(layer.id()).orElse(null);
      // The snapshots of a disk without an active layer cannot be deleted.
      if (disk != null
          && (disk.activeLayer().equals(layer.id()) || tx.layer(disk.activeLayer()).isEmpty())) {
        return Optional.of(leave(disk, lost));
      }
      if (disk != null && name != null) {
        return Optional.of(delete(Removal.Kind.DELETE_SNAPSHOT, address(disk) + "@" + name.name()));
      }
    }
    return Optional.empty();
  }

  private Removal leave(DiskRow disk, UUID lost) {
    SnapshotRow beneath = intactBelow(disk, parent(lost));
    SnapshotRow intact = beneath == null ? newestIntact(disk) : beneath;
    if (intact != null) {
      return revert(disk, intact);
    }
    // A disk cannot be deleted while its clones depend on a missing layer of it.
    boolean owns = tx.layer(lost).filter(row -> row.disk().equals(disk.id())).isPresent();
    List<LayerRow> clones =
        branch(lost).stream().filter(row -> owns && !row.disk().equals(disk.id())).toList();
    return removeFirst(clones, lost).orElse(delete(Removal.Kind.DELETE_DISK, address(disk)));
  }

  private Removal delete(Removal.Kind kind, String target) {
    return new Removal(kind, target, poolDir.row().undeleteMillis() > 0);
  }

  private Removal collect() {
    return new Removal(Removal.Kind.COLLECT, poolDir.row().name(), false);
  }

  /// The hint for a disk that has no active layer in the metadata. Null if no snapshot is intact.
  @Nullable String withoutActive(DiskRow disk) {
    SnapshotRow newest = newestIntact(disk);
    return newest == null ? null : revert(disk, newest).command();
  }

  /// The names of the disk's snapshots that depend on a layer, parents first.
  List<String> snapshotsOn(UUID layer, DiskRow disk) {
    return branch(layer).reversed().stream()
        .flatMap(each -> tx.snapshotOfLayer(each.id()).stream())
        .filter(each -> each.disk().equals(disk.id()))
        .map(SnapshotRow::name)
        .toList();
  }

  @Nullable SnapshotRow newestIntact(DiskRow disk) {
    return tx.snapshots(disk.id()).stream()
        .filter(each -> each.kind() == SnapshotKind.STORAGE)
        .filter(each -> each.equals(intactBelow(disk, each.layer())))
        .reduce((_, later) -> later)
        .orElse(null);
  }

  boolean reads(DiskRow disk, UUID wanted) {
    UUID at = disk.activeLayer();
    while (at != null && !at.equals(wanted)) {
      at = parent(at);
    }
    return at != null;
  }

  private @Nullable UUID parent(UUID layer) {
    return tx.layer(layer).map(LayerRow::parent).orElse(null);
  }

  /// The newest snapshot of the disk from `layer` down of which no file is missing.
  private @Nullable SnapshotRow intactBelow(DiskRow disk, @Nullable UUID layer) {
    SnapshotRow newest = null;
    for (UUID at = layer; at != null; at = parent(at)) {
      LayerRow row = tx.layer(at).orElse(null);
      if (row == null || !Files.exists(poolDir.file(row))) {
        newest = null;
      } else if (newest == null) {
        newest = tx.snapshotOfLayer(at).filter(each -> each.disk().equals(disk.id())).orElse(null);
      }
    }
    return newest;
  }

  private Removal revert(DiskRow disk, SnapshotRow snapshot) {
    return new Removal(Removal.Kind.REVERT, address(disk) + "@" + snapshot.name(), false);
  }

  private String address(DiskRow disk) {
    return poolDir.row().name() + "/" + disk.name();
  }

  private Removal rescan() {
    return new Removal(Removal.Kind.RESCAN, poolDir.row().name(), false);
  }
}

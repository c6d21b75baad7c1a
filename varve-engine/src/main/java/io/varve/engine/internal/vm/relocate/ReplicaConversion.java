// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.integrity.ChecksumTransfer;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Turns the files that a move would delete from the source pool into replicas of the moved disks.
/// It copies no data, so the pool needs no free space and never lacks a snapshot.
///
/// The moved disks keep their IDs. Those of the replicas are derived from them and from the
/// intent's seed, so that recovery computes the same ones. The first transfer adds the VM states.
///
/// Every method is idempotent, and runs after the move's commit point.
final class ReplicaConversion {
  private final Context context;
  private final Fence fence;
  private final PoolDirectory poolDir;
  private final UUID targetPool;
  private final MoveFamily.Replicas intent;
  private final Family tree;

  /// Only those with a snapshot.
  private final List<DiskRow> disks = new ArrayList<>();

  /// The layers that their snapshots read, parents first.
  private final Map<UUID, LayerRow> layers = new LinkedHashMap<>();

  /// By layer. The other layers become retired ones.
  private final Map<UUID, SnapshotRow> snapshots = new LinkedHashMap<>();

  ReplicaConversion(
      Context context, Fence fence, FamilyRows rows, UUID targetPool, MoveFamily.Replicas intent) {
    this.context = FamilyRows.only(context, fence.poolDir());
    this.fence = fence;
    this.poolDir = fence.poolDir();
    this.targetPool = targetPool;
    this.intent = intent;
    this.tree = Family.of(rows.layers());
    for (SnapshotRow snapshot : rows.snapshots()) {
      if (snapshot.kind() == SnapshotKind.STORAGE && intent.disks().contains(snapshot.disk())) {
        snapshots.put(snapshot.layer(), snapshot);
        tree.chain(snapshot.layer()).reversed().forEach(each -> layers.put(each.id(), each));
      }
    }
    rows.disks().stream().filter(disk -> !snapshotsOf(disk).isEmpty()).forEach(disks::add);
  }

  boolean keeps(LayerRow layer) {
    return layers.containsKey(layer.id());
  }

  private UUID id(UUID original) {
    return UUID.nameUUIDFromBytes(
        (intent.seed() + " " + original).getBytes(StandardCharsets.UTF_8));
  }

  private @Nullable UUID parentId(LayerRow layer) {
    UUID parent = layer.parent();
    return parent == null ? null : id(parent);
  }

  private Path file(UUID original) {
    return poolDir.file(PoolDirectory.fileName(id(original)));
  }

  private List<SnapshotRow> snapshotsOf(DiskRow disk) {
    return snapshots.values().stream().filter(each -> each.disk().equals(disk.id())).toList();
  }

  /// The snapshot that the disk is based on, or else its newest.
  private SnapshotRow current(DiskRow disk) {
    return tree.chain(disk.activeLayer()).stream()
        .map(layer -> snapshots.get(layer.id()))
        .filter(each -> each != null && each.disk().equals(disk.id()))
        .findFirst()
        .orElseGet(() -> snapshotsOf(disk).getLast());
  }

  /// Gives a layer that it [#keeps] its new identity, and then its new name.
  void convert(LayerRow layer) throws IOException {
    Path source = poolDir.file(layer);
    if (Files.exists(source)) {
      if (!LayerFiles.isLayer(source, id(layer.id()))) {
        UUID parent = parentId(layer);
        try (Qcow2Layer open = LayerFiles.openFilling(source)) {
          open.setBackingAndIdentity(
              parent == null ? null : Overlays.reference(PoolDirectory.fileName(parent)),
              identity(layer, LayerFiles.requireLayer(open, layer.id())));
        }
      }
      fence.move(source, file(layer.id()));
    }
    LayerFiles.protect(file(layer.id()));
  }

  private VarveIdentity identity(LayerRow layer, VarveIdentity old) {
    VarveIdentity own = old.undeleted().withHeld(false);
    VarveIdentity retired =
        new VarveIdentity(
            id(layer.id()),
            parentId(layer),
            id(layer.disk()),
            disks.stream()
                .filter(disk -> disk.id().equals(layer.disk()))
                .map(DiskRow::name)
                .findFirst()
                .orElse(own.diskName()),
            VarveIdentity.Role.RETIRED,
            null,
            null,
            own.createdEpochMillis(),
            own.frozenEpochMillis(),
            own.unknown());
    SnapshotRow snapshot = snapshots.get(layer.id());
    return snapshot == null
        ? retired
        : retired
            .asSnapshot(snapshot.name(), id(snapshot.id()), own.frozenEpochMillis())
            .withOrigin(snapshot.id());
  }

  /// Creates an empty active layer for each replica.
  void createOverlays() throws IOException {
    for (DiskRow disk : disks) {
      UUID base = current(disk).layer();
      VarveIdentity own =
          VarveIdentity.active(
              id(disk.activeLayer()), id(base), id(disk.id()), disk.name(), context.now());
      try (Qcow2Layer open = LayerFiles.openToInspect(file(base))) {
        LayerFiles.make(
            fence,
            file(disk.activeLayer()),
            Overlays.on(poolDir, open.info(), PoolDirectory.fileName(id(base)), own));
      }
    }
  }

  /// Returns the change that records the replicas, once the moved disks have freed their names. It
  /// reads their rows, so call it before they are deleted.
  Consumer<CatalogTx> prepareCommit() throws IOException {
    List<Consumer<CatalogTx>> changes = new ArrayList<>();
    List<LayerRow> active = new ArrayList<>();
    for (DiskRow disk : disks) {
      try (Qcow2Layer open = LayerFiles.openToInspect(file(disk.activeLayer()))) {
        long created = LayerFiles.requireLayer(open, id(disk.activeLayer())).createdEpochMillis();
        active.add(
            row(disk.activeLayer(), disk.family(), disk.id(), id(current(disk).layer()), created));
        DiskRow replica =
            new DiskRow(
                id(disk.id()),
                disk.pool(),
                id(disk.family()),
                disk.name(),
                open.size(),
                id(disk.activeLayer()),
                null,
                disk.createdMillis(),
                0);
        changes.add(tx -> tx.insert(replica));
      }
    }
    changes.add(tx -> {
      for (LayerRow layer : layers.values()) {
        NodeRole role = snapshots.containsKey(layer.id()) ? NodeRole.SNAPSHOT : NodeRole.RETIRED;
        tx.insert(
            row(layer.id(), layer.family(), layer.disk(), parentId(layer), layer.createdMillis())
                .withRole(role, layer.frozenMillis()));
      }
      active.forEach(tx::insert);
    });
    disks.forEach(disk -> changes.add(prepareSnapshots(disk)));
    changes.add(
        ChecksumTransfer.toReplica(context, fence, layers.values(), snapshots.values(), this::id));
    return tx -> changes.forEach(change -> change.accept(tx));
  }

  private LayerRow row(UUID layer, UUID family, UUID disk, @Nullable UUID parent, long created) {
    return new LayerRow(
        id(layer),
        poolDir.row().id(),
        id(family),
        id(disk),
        parent,
        NodeRole.ACTIVE,
        PoolDirectory.fileName(id(layer)),
        created,
        0,
        0);
  }

  /// Records the snapshots as a receiver would, in the order in which their schedule took them.
  private Consumer<CatalogTx> prepareSnapshots(DiskRow disk) {
    Map<UUID, RemarkRow> remarks = new LinkedHashMap<>();
    for (SnapshotRow each : snapshotsOf(disk)) {
      remarks.put(each.id(), context.read(tx -> RemarkRow.of(tx, disk, each.id())));
    }
    List<SnapshotRow> ordered = new ArrayList<>(snapshotsOf(disk));
    ordered.sort(
        Comparator.comparingLong(
            each -> Objects.requireNonNull(remarks.get(each.id())).mark().sequence()));
    return tx -> {
      DiskRow replica = Layers.requireDisk(tx, id(disk.id()));
      for (SnapshotRow each : ordered) {
        UUID snapshot = id(each.id());
        tx.insert(
            Layers.name(
                snapshot,
                replica.id(),
                each.name(),
                id(each.layer()),
                false,
                each.createdMillis()));
        RemarkRow remark = Objects.requireNonNull(remarks.get(each.id()));
        Instant taken =
            Objects.requireNonNullElse(
                remark.mark().taken(), Instant.ofEpochMilli(each.createdMillis()));
        String received =
            PendingRemark.copied(
                    remark.description(), remark.isAutomatic(each.name()) ? taken : null)
                .received(new SourceId(targetPool, disk.id()), null)
                .encode();
        PendingRemark.commit(tx, received, replica, snapshot, each.name());
      }
      ReplicaRow.update(
          tx,
          replica,
          row -> row.withBase(id(current(disk).id())).withVm(intent.vm(), intent.vmId()));
      String rule = intent.rule();
      if (rule != null) {
        ScheduleRow.ROWS.in(tx, replica.pool()).put(new ScheduleRow(replica.id(), rule));
        ScheduleRunRow.ROWS
            .in(tx, replica.pool())
            .put(new ScheduleRunRow(replica.id(), Instant.ofEpochMilli(context.now())));
      }
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.clone.ClonesImpl;
import io.varve.engine.internal.disk.core.DisksImpl;
import io.varve.engine.internal.disk.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.policy.Verb;
import io.varve.engine.view.VmTemplates;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Creates the layers between a snapshot and its prepared clones. Each is the snapshot of a
/// temporary fast clone. [CloneVm] deletes that disk, which retires the layer until its last reader
/// is gone.
public record PreparedLayers(
    Context context, ClonesImpl clones, DisksImpl disks, DiskSnapshots snapshots) {

  void requirePossible(ResolvedDisk disk) {
    if (!disk.poolDir().virtual()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' is on external storage, which has no shared layers".formatted(disk.address()),
          "Create an exact clone, and run virt-sysprep on it.");
    }
    Policy.require(context, disk.poolDir(), Verb.FAST_CLONE);
  }

  /// Returns the prepared snapshot of each disk.
  ///
  /// @param sources the snapshot of each original
  List<DiskAddress> create(
      CloneVm.Batch batch,
      List<ResolvedDisk> originals,
      List<DiskAddress> sources,
      VmTemplates.Preparation preparation)
      throws IOException {
    List<Path> frozen = new ArrayList<>();
    for (ResolvedDisk disk : originals) {
      frozen.add(snapshotFile(disk, sources.get(frozen.size())));
    }
    preparation.check(frozen);

    List<DiskView> temporary = new ArrayList<>();
    for (ResolvedDisk disk : originals) {
      UUID id = batch.temporaryDisks().get(temporary.size());
      DiskView made =
          clones
              .fast(sources.get(temporary.size()), List.of("sysprep-" + id), List.of(id))
              .getFirst()
              .disk();
      VmClones.ownerLike(context, disk).giveTo(made.file());
      temporary.add(made);
    }
    preparation.apply(temporary.stream().map(DiskView::file).toList());

    List<DiskAddress> prepared = new ArrayList<>();
    for (DiskView disk : temporary) {
      DiskAddress address = DiskAddress.parse(disk.address());
      prepared.add(
          disks
              .operations()
              .onDisk(
                  address,
                  found -> {
                    snapshots.take(found, batch.snapshot(), PendingRemark.NONE);
                    return address.at(batch.snapshot());
                  }));
    }
    return prepared;
  }

  private Path snapshotFile(ResolvedDisk disk, DiskAddress snapshot) throws IOException {
    SnapshotRow row = disks.resolver().storageSnapshot(disk.disk(), snapshot);
    if (row.kind() != SnapshotKind.STORAGE) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "'" + snapshot + "' is a compute snapshot, which cannot back a shared layer",
          "Clone a storage snapshot.");
    }
    LayerRow layer = context.read(tx -> Layers.require(tx, row.layer()));
    Standing.require(context, disk.poolDir(), layer);
    return disk.poolDir().file(layer);
  }

  /// Describes the disks of a clone again, after the temporary disks have been deleted.
  VmCloneOutcome refresh(VmCloneOutcome clone) {
    List<CloneOutcome> current =
        clone.disks().stream()
            .map(made ->
                new CloneOutcome(
                    disks.show(DiskAddress.parse(made.disk().address())),
                    made.snapshot(),
                    made.snapshotTaken(),
                    made.copiedBytes(),
                    made.sharedBytes(),
                    made.skippedBytes()))
            .toList();
    return new VmCloneOutcome(
        clone.name(),
        clone.address(),
        current,
        clone.files(),
        clone.left(),
        clone.changes(),
        clone.served(),
        clone.warnings(),
        clone.incomplete());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.CloseQuietly;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeleteOutcome.How;
import io.varve.image.qcow2.FreedSpace;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Creates, applies and deletes compute snapshots of an offline disk. The writes are ordered so
/// that a crash can only leak clusters.
///
/// Recovery repairs the image, which reclaims those clusters, and then reads its snapshot table. A
/// create is completed if the snapshot exists, an apply if the disk equals the snapshot, and a
/// delete is repeated.
public final class OfflineComputeSnapshot extends StepListOperation<OfflineComputeSnapshot.Change> {
  private static final String CREATE = "create";
  private static final String APPLY = "apply";
  private static final String DELETE = "delete";

  /// @param internal the snapshot's ID in the image; null for a create
  /// @param taken the snapshot's creation time; also null in the intent of an earlier release
  record Change(
      UUID disk,
      String operation,
      String name,
      @Nullable String internal,
      @Nullable String taken,
      long when,
      String file,
      UUID layer,
      @Nullable String remark) {
    private Optional<InternalSnapshot> in(List<InternalSnapshot> all) {
      return all.stream()
          .filter(s -> s.name().equals(name) && (internal == null || s.id().equals(internal)))
          .filter(s -> isOf(s, taken))
          .findFirst();
    }
  }

  /// True if the snapshot was taken at that time. The ID is not enough, because QEMU reuses the IDs
  /// of deleted snapshots.
  ///
  /// @param taken null if it was not recorded
  static boolean isOf(InternalSnapshot snapshot, @Nullable String taken) {
    return taken == null || taken.equals(snapshot.takenAt().toString());
  }

  /// The result of a change.
  ///
  /// @param punches whether freed clusters are returned to the file system
  private record Changed(FreedSpace freed, boolean punches) {}

  public OfflineComputeSnapshot(Context context, Journal journal) {
    super("snapshot-compute", Change.class, context, journal);
  }

  /// Takes a snapshot with an unused name. The caller holds the family's lock.
  public void create(ResolvedDisk found, String name, PendingRemark remark) throws IOException {
    change(found, CREATE, name, null, remark);
  }

  /// Reverts the disk to the snapshot. The caller holds the family's lock.
  public void apply(ResolvedDisk found, InternalSnapshot snapshot) throws IOException {
    change(found, APPLY, snapshot.name(), snapshot, PendingRemark.NONE);
  }

  /// Deletes the snapshot. The caller holds the family's lock.
  public DeleteOutcome delete(ResolvedDisk found, InternalSnapshot snapshot) throws IOException {
    Changed changed = change(found, DELETE, snapshot.name(), snapshot, PendingRemark.NONE);
    List<String> notes =
        changed.punches
            ? List.of()
            : List.of(
                "the storage cannot punch holes, so the freed clusters stay in the image for"
                    + " reuse");
    long punched = changed.freed.punchedBytes();
    return new DeleteOutcome(
        How.FREED_IN_FILE,
        punched,
        0,
        changed.freed.freedBytes(),
        punched,
        changed.punches,
        0,
        List.of(),
        notes);
  }

  private Changed change(
      ResolvedDisk found,
      String operation,
      String name,
      @Nullable InternalSnapshot snapshot,
      PendingRemark remark)
      throws IOException {
    LayerRow active = Layers.active(context, found.disk());
    PoolDirectory poolDir = found.poolDir();
    // A refusal because of a running VM or another image leaves nothing in the journal.
    LayerFiles.claim(poolDir.file(active)).close();
    if (operation.equals(APPLY)) {
      UnknownReaders.requireNoneOn(context, poolDir, active);
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(active))) {
      LayerFiles.requireLayer(layer, active.id());
    }
    Change it =
        new Change(
            found.disk().id(),
            operation,
            name,
            snapshot == null ? null : snapshot.id(),
            snapshot == null ? null : snapshot.takenAt().toString(),
            context.now(),
            active.file(),
            active.id(),
            remark.encode());
    List<Changed> changed = new ArrayList<>();
    run(
        poolDir,
        found.disk().family(),
        it,
        steps -> {
          if (!operation.equals(CREATE)) {
            steps.step(null, () -> context.rows().shareReserve(poolDir));
          }
          steps.step("change", () -> changed.add(change(poolDir, it)));
        });
    return changed.getFirst();
  }

  /// Changes the image. Idempotent.
  private static Changed change(PoolDirectory poolDir, Change it) throws IOException {
    return CloseQuietly.by(
        LayerFiles.openActive(poolDir.file(it.file), it.layer),
        layer -> {
          Optional<InternalSnapshot> existing = it.in(layer.snapshots().list());
          FreedSpace freed = new FreedSpace(0, 0);
          if (it.operation.equals(APPLY)) {
            layer.bitmaps().removeAll();
            layer.snapshots().apply(existing.orElseThrow());
          } else if (it.operation.equals(DELETE) && existing.isPresent()) {
            freed = layer.snapshots().delete(existing.get());
          } else if (it.operation.equals(CREATE) && existing.isEmpty()) {
            layer.snapshots().create(it.name, Instant.ofEpochMilli(it.when));
          }
          // The flush releases the clusters of the old snapshot table. It must precede the commit,
          // because only an intent triggers the repair of leaks.
          layer.flush();
          return new Changed(freed, layer.storage().capabilities().punch());
        });
  }

  @Override
  protected void list(Steps steps, Change it) {
    Path file = steps.poolDir().file(it.file);
    steps
        .beforeRecovery(() -> {
          if (steps.crashed() && !isReplaced(file, it)) {
            repair(file);
          }
        })
        .commitPoint(() -> !isReplaced(file, it) && shouldComplete(file, it, steps.crashed()));
    if (steps.recovering()) {
      steps.step(null, () -> change(steps.poolDir(), it));
    }
    steps.commit(() -> {
      NewImage image = NewImage.of(file);
      return switch (it.operation) {
        case CREATE -> ComputeRecords.created(it.disk, image, image.named(it.name), it.remark);
        case APPLY -> ComputeRecords.applied(it.disk, image, it.in(image.inside()).orElseThrow());
        default -> tx -> ComputeRecords.deleted(tx, it.disk, String.valueOf(it.internal), it.name);
      };
    });
  }

  /// True if the file has been replaced by another image, which the operation has not changed.
  private static boolean isReplaced(Path file, Change it) throws IOException {
    return Files.exists(file) && !LayerFiles.isLayer(file, it.layer);
  }

  private static boolean shouldComplete(Path file, Change it, boolean crashed) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      Optional<InternalSnapshot> existing = it.in(layer.snapshots().list());
      return switch (it.operation) {
        case CREATE -> existing.isPresent();
        // The revert is not repeated, because a VM may have written to the disk since.
        case APPLY -> existing.isPresent() && layer.snapshots().isDisk(existing.get());
        default -> crashed || existing.isEmpty();
      };
    }
  }

  /// Rebuilds the refcounts of an image after a crash.
  public static void repair(Path file) throws IOException {
    try (FileStorage storage = Fence.openForWriting(file, LockMode.WRITER)) {
      RedoLogs.local().replay(storage);
      Qcow2Check.repair(storage, RepairMode.ALL, CheckProgress.NONE);
    }
  }

  /// Finds the snapshot that an address names in an open image.
  public static InternalSnapshot named(Qcow2Layer layer, DiskAddress address) throws IOException {
    return ComputeSnapshots.find(layer, Resolver.snapshotName(address), address);
  }
}

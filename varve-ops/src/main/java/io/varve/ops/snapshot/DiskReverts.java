// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.api.snapshot.RevertDisk;
import io.varve.api.snapshot.RevertPreview;
import io.varve.api.snapshot.RevertedDisk;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.OwnJobs;
import io.varve.engine.view.Undo;
import io.varve.ops.Addresses;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.OperationContext;
import io.varve.ops.Stopwatch;
import io.varve.ops.disk.DiskResults;
import io.varve.ops.job.QueuedJobs;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reverts a disk to a snapshot.
public final class DiskReverts {
  private final RevertDisk request;
  private final Varve varve;
  private final DiskAddress address;
  private final DiskView before;
  private final SnapshotView target;
  private final @Nullable Instant keepUntil;
  private final boolean discards;

  private DiskReverts(RevertDisk request, OperationContext context) {
    this.request = request;
    this.varve = context.varve();
    this.keepUntil = Undos.keepUntil(context, request.keepAs(), request.discard());
    this.address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    // Recovering an interrupted operation may change what the revert loses.
    varve.disks().finish(address.diskOnly());
    this.before = varve.disks().show(address.diskOnly());
    this.target = varve.snapshots().show(address);

    this.discards = request.keepAs() == null && before.changedSince();
    if (discards) {
      varve.disks().requireUnused(address);
    }
  }

  public static RevertPreview preview(RevertDisk request, OperationContext context) {
    DiskReverts revert = new DiskReverts(request, context);
    revert.bitmaps().report(context);
    return revert.describe();
  }

  public static RevertedDisk revert(RevertDisk request, OperationContext context) {
    DiskReverts revert = new DiskReverts(request, context);
    BitmapWarnings bitmaps = revert.bitmaps();
    RevertedDisk reverted = revert.run();
    bitmaps.report(context);
    return reverted;
  }

  private BitmapWarnings bitmaps() {
    return BitmapWarnings.of("the revert invalidates", List.of(before));
  }

  private RevertPreview describe() {
    // With compute snapshots, the active layer also holds the data that they share with the disk.
    Long changed = target.kind() == SnapshotKind.STORAGE ? before.space().dataBytes() : null;
    String obstacle =
        keepUntil == null
            ? null
            : Internals.of(varve).diskRollbacks().previewUndo(address).obstacle();
    return new RevertPreview(
        before.address(),
        request.snapshot(),
        discards || obstacle != null,
        before.parent(),
        changed,
        Undos.recoverableSeconds(keepUntil, obstacle),
        obstacle,
        Internals.of(varve).vmDirectory().vmsOf(before.id()));
  }

  private RevertedDisk run() {
    Stopwatch time = Stopwatch.start();
    OwnJobs.Queued<Undo> queued =
        Internals.of(varve)
            .ownJobs()
            .collect(() ->
                Internals.of(varve).diskRollbacks().revert(address, request.keepAs(), keepUntil));
    Undo undo = queued.result();
    long micros = time.micros();
    DiskView after = varve.disks().show(address.diskOnly());
    Instant written = SnapshotQueries.written(target);
    List<DeletedSnapshot> recoverable = Undos.recoverable(varve, List.of(after.address()), undo);
    List<UUID> jobs = queued.jobs();
    return new RevertedDisk(
        DiskResults.disk(after),
        jobs,
        QueuedJobs.run(varve, jobs, request.background()),
        recoverable,
        undo.snapshot(),
        written,
        micros,
        null);
  }
}

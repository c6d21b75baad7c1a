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
import io.varve.ops.Addresses;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.OperationContext;
import io.varve.ops.Stopwatch;
import io.varve.ops.disk.DiskResults;
import io.varve.ops.job.QueuedJobs;
import java.time.Instant;
import java.util.List;
import java.util.UUID;

/// Reverts a disk to a snapshot.
final class DiskReverts {
  private final RevertDisk request;
  private final Varve varve;
  private final DiskAddress address;
  private final DiskView before;
  private final SnapshotView target;
  private final PreRevertState state;
  private final boolean discards;

  private DiskReverts(RevertDisk request, Varve varve) {
    this.request = request;
    this.varve = varve;
    this.address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    // Recovering an interrupted operation may change what the revert loses.
    varve.disks().finish(address.diskOnly());
    this.before = varve.disks().show(address.diskOnly());
    this.target = varve.snapshots().show(address);
    this.state = new PreRevertState(varve, List.of(before));
    this.discards = request.keepAs() == null && before.changedSince();
    if (discards) {
      varve.disks().requireUnused(address);
    }
  }

  static RevertPreview preview(RevertDisk request, OperationContext context) {
    DiskReverts revert = new DiskReverts(request, context.varve());
    revert.bitmaps().report(context);
    return revert.describe();
  }

  static RevertedDisk revert(RevertDisk request, OperationContext context) {
    DiskReverts revert = new DiskReverts(request, context.varve());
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
    return new RevertPreview(
        before.address(),
        request.snapshot(),
        discards,
        before.parent(),
        changed,
        target.kind() == SnapshotKind.STORAGE ? state.recoverableFor().toSeconds() : 0,
        Internals.of(varve).vmDirectory().vmsOf(before.id()));
  }

  private RevertedDisk run() {
    Stopwatch time = Stopwatch.start();
    OwnJobs.Queued<DiskView> queued =
        Internals.of(varve)
            .ownJobs()
            .collect(() -> varve.snapshots().revert(address, request.keepAs()));
    DiskView after = queued.result();
    long micros = time.micros();
    Instant written = SnapshotQueries.written(target);
    List<DeletedSnapshot> recoverable = state.recoverable();
    List<UUID> jobs = queued.jobs();
    return new RevertedDisk(
        DiskResults.disk(after),
        jobs,
        QueuedJobs.run(varve, jobs, request.background()),
        recoverable,
        written,
        micros);
  }
}

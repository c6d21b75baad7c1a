// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PendingWrites;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Moves the active layer of one disk to another pool, and switches its VM. The layer has moved
/// once its source file is gone; until then the source counts, unless the VM names the target.
///
/// The caller holds the family's lock in both pools.
final class ActiveLayerMove implements Closeable {
  private final Context context;
  private final VmConnector connector;
  private final Fence from;
  private final Fence to;
  private final Path source;
  private final Path target;
  private final UUID layer;
  private final @Nullable Handover handover;

  /// Keeps writers from the source between its copy and its deletion.
  private @Nullable FileStorage claim;

  private boolean mirroring;
  private Handover.Outcome found = Handover.Outcome.NOT_SWITCHED;

  ActiveLayerMove(
      Context context,
      VmConnector connector,
      Fence from,
      Fence to,
      UUID family,
      MoveFamily.Member member) {
    this.context = context;
    this.connector = connector;
    this.from = from;
    this.to = to;
    this.layer = member.layer();
    this.source = from.poolDir().file(PoolDirectory.fileName(layer));
    this.target = to.poolDir().file(PoolDirectory.fileName(layer));
    String vm = member.vm();
    this.handover =
        vm == null
            ? null
            : new Handover(
                context,
                from.poolDir(),
                family,
                new Handover.Device(
                    vm,
                    Objects.requireNonNull(member.device()),
                    Objects.requireNonNull(member.file()),
                    target));
  }

  /// For recovery: see [Handover#settle].
  void settle() throws IOException {
    if (handover != null) {
      found = handover.settle(connector);
    }
  }

  boolean hasMoved() throws IOException {
    return (found == Handover.Outcome.SWITCHED || Files.notExists(source))
        && LayerFiles.isLayer(target, layer);
  }

  /// Gives the target the content of the source, and keeps it so until [#complete].
  void prepare() throws IOException {
    if (claim != null || mirroring || hasMoved()) {
      return;
    }
    discard();
    if (handover != null && ImageUse.of(source).written()) {
      CopyTarget.create(to, target, layer, source, layer);
      try (VmSession session = connector.hypervisor(handover.vm())) {
        handover.copy(session, true);
      }
      mirroring = true;
    } else {
      claim = LayerFiles.claim(source);
      PendingWrites.replay(source, LockMode.NONE);
      LayerTransfer.bring(context, to, claim, target, true);
      Directories.flush(to.poolDir().folder());
    }
  }

  void complete() throws IOException {
    if (handover != null && found != Handover.Outcome.UNKNOWN && (claim != null || mirroring)) {
      try (VmSession session = connector.hypervisor(handover.vm())) {
        handover.complete(session, mirroring);
      }
    }
    context.step(MoveFamily.NAME, "leave");
    if (claim == null) {
      from.delete(source);
    } else {
      from.deleteClaimed(claim);
    }
    Directories.flush(from.poolDir().folder());
    close();
  }

  /// Deletes the target. It is set aside if the VM may have written to it.
  void discard() throws IOException {
    if (found.mayHaveWrittenTarget()
        && Files.exists(source)
        && Files.exists(target)
        && !Fence.isSameFile(source, target)) {
      new SetAside(to.poolDir()).take(target);
    }
    MoveFamily.deleteCopy(to, target, source);
  }

  @Override
  public void close() throws IOException {
    if (claim != null) {
      claim.close();
      claim = null;
    }
  }
}

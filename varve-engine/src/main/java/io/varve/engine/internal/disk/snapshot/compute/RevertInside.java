// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.access.open.OldLayer;
import io.varve.engine.internal.store.journal.IntentGroup;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.PartialRevert;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Atomically reverts several offline disks to compute snapshots. Copies of the VM's saved
/// auxiliary files are staged next to the current ones before the first image changes, and replace
/// them after the last one: see [ReturnFiles].
///
/// Recovery completes the revert once any image has changed. It leaves all images as they are if a
/// VM may have written to one of them since.
public final class RevertInside extends StepListOperation<RevertInside.Reverted> {
  /// @param stamp see [OldLayer#watch]
  record Reverted(
      UUID disk, UUID group, String file, UUID layer, String name, @Nullable String stamp) {}

  public RevertInside(Context context, Journal journal) {
    super("revert-inside", Reverted.class, context, journal);
  }

  /// Reverts the disks. The caller holds the locks of all families, and every image has a snapshot
  /// of that name.
  ///
  /// @param files the VM's auxiliary files, which are reverted with the disks
  public void revert(List<ResolvedDisk> disks, String name, ReturnFiles files) throws IOException {
    UUID group = context.newId();
    List<Journal.Part> parts = new ArrayList<>();
    for (ResolvedDisk found : disks) {
      LayerRow active = Layers.active(context, found.disk());
      // A refusal because of a running VM leaves nothing in the journal.
      LayerFiles.claim(found.poolDir().file(active)).close();
      UnknownReaders.requireNoneOn(context, found.poolDir(), active);
    }
    for (ResolvedDisk found : disks) {
      LayerRow active = Layers.active(context, found.disk());
      Path file = found.poolDir().file(active);
      boolean atSnapshot;
      try (Qcow2Layer layer = LayerFiles.openActive(file, active.id())) {
        // Dirty bitmaps cannot record a revert. Without them, the next backup is a full one.
        layer.bitmaps().removeAll();
        atSnapshot = ImageReturn.isAt(layer, name);
      }
      String stamp = disks.size() > 1 ? OldLayer.watch(file) : OldLayer.UNWATCHED;
      Reverted it = new Reverted(found.disk().id(), group, active.file(), active.id(), name, stamp);
      parts.add(part(found.poolDir(), found.disk().family(), it));
      parts.getLast().args().with(ImageReturn.AT_SNAPSHOT, atSnapshot);
      files.note(parts.getLast().args(), context.newId());
    }
    runAll(this, parts, first -> first.step("files", () -> files.prepare(parts)));
  }

  @Override
  public boolean recoversAllDisks() {
    return true;
  }

  @Override
  protected void list(Steps steps, Reverted it) {
    Path file = steps.poolDir().file(it.file);
    steps
        .onRollback(null, () -> ReturnFiles.undo(steps.args()))
        .commitPoint(() -> {
          boolean forward = steps.group().goesForward(RevertInside::anyHasChanged);
          boolean used = ImageReturn.of(file, steps.args()) == ImageReturn.WORKED_WITH;
          if (used && OldLayer.isWatched(it.stamp)) {
            PartialRevert.warn(context, it.disk);
          }
          return forward && !used;
        });
    if (steps.crashed()) {
      steps.step(null, () -> OfflineComputeSnapshot.repair(file));
    }
    steps
        .step(null, () -> context.rows().shareReserve(steps.poolDir()))
        .step("change", () -> apply(file, it))
        // Record the decision: a disk that already equalled the snapshot does not show that the
        // revert has started.
        .step(null, () -> steps.group().goesForward(_ -> true))
        .step(null, () -> ReturnFiles.finish(steps.args()))
        .commit(() -> {
          NewImage now = NewImage.of(file);
          return ComputeRecords.applied(it.disk, now, now.named(it.name));
        });
  }

  private static void apply(Path file, Reverted it) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openActive(file, it.layer)) {
      layer.snapshots().apply(NewImage.of(layer).named(it.name));
      layer.flush();
    }
  }

  private static boolean anyHasChanged(List<IntentGroup.Left> all) throws IOException {
    boolean any = false;
    for (IntentGroup.Left each : all) {
      ImageReturn reached =
          ImageReturn.of(each.poolDir().file(each.args().text("file")), each.args());
      if (reached == ImageReturn.WORKED_WITH) {
        return false;
      }
      any |= reached != ImageReturn.NOT_BEGUN;
    }
    return any;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeleteOutcome.How;
import io.varve.engine.model.SpaceView;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Deletes a compute snapshot from disks that a VM has open, by a request to the VM. Recovery waits
/// for that request to end, and deletes the snapshot if it still exists.
public final class DeleteInside extends StepListOperation<DeleteInside.Deleted> {
  /// @param internal the snapshot's ID in the image
  /// @param taken the snapshot's creation time; null in the intent of an earlier release
  record Deleted(
      UUID disk,
      String file,
      UUID layer,
      String name,
      String internal,
      @Nullable String taken,
      String vm) {}

  /// The space usage of an image before the deletion.
  private record Before(Path file, SpaceView held, long allocated) {}

  private final VmConnector connector;

  public DeleteInside(Context context, Journal journal, VmConnector connector) {
    super("snapshot-inside-delete", Deleted.class, context, journal);
    this.connector = connector;
  }

  /// Deletes the snapshot. The caller holds the family's lock.
  public DeleteOutcome delete(VmSession session, LiveDisk disk, InternalSnapshot snapshot)
      throws IOException {
    return delete(session, List.of(disk), List.of(snapshot)).getFirst();
  }

  /// Deletes a snapshot from several disks of a VM. The caller holds the locks of all families.
  ///
  /// @param snapshots one for each disk, all with the same name
  public List<DeleteOutcome> delete(
      VmSession session, List<LiveDisk> disks, List<InternalSnapshot> snapshots)
      throws IOException {
    // A refusal leaves nothing in the journal.
    InsideSnapshots inside = session.vm().inside();
    List<Journal.Part> parts = new ArrayList<>();
    List<Before> before = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      ResolvedDisk found = disks.get(i).found();
      InternalSnapshot snapshot = snapshots.get(i);
      LayerRow active = Layers.active(context, found.disk());
      Path file = found.poolDir().file(active);
      try (Qcow2Layer opened = LayerFiles.openToInspect(file)) {
        before.add(
            new Before(
                file,
                FileFacts.space(opened, snapshot),
                Qcow2Space.allocatedBytes(opened.storage())));
      }
      parts.add(
          part(
              found.poolDir(),
              found.disk().family(),
              new Deleted(
                  found.disk().id(),
                  active.file(),
                  active.id(),
                  snapshot.name(),
                  snapshot.id(),
                  snapshot.takenAt().toString(),
                  session.name())));
    }
    int requests = inside.deletesFromAll() ? 1 : disks.size();
    runAll(
        this,
        parts,
        first ->
            first
                .onFailure(session::close)
                .step(
                    "change",
                    () -> {
                      for (LiveDisk disk : disks) {
                        context.rows().shareReserve(disk.found().poolDir());
                      }
                      for (int i = 0; i < requests; i++) {
                        InternalSnapshot snapshot = snapshots.get(i);
                        inside.delete(disks.get(i).open(), snapshot.name(), snapshot.id());
                      }
                    }));
    List<DeleteOutcome> outcomes = new ArrayList<>();
    for (Before each : before) {
      outcomes.add(outcome(each));
    }
    return outcomes;
  }

  /// The guest keeps writing, so the decrease of the file's allocation is capped at the snapshot's
  /// size.
  private static DeleteOutcome outcome(Before before) throws IOException {
    long freed = before.held.allocatedBytes() + before.held.indexBytes();
    long punched;
    try (Qcow2Layer opened = LayerFiles.openToInspect(before.file)) {
      punched =
          Math.clamp(before.allocated - Qcow2Space.allocatedBytes(opened.storage()), 0, freed);
    }
    List<String> notes =
        punched > 0 || freed == 0
            ? List.of()
            : List.of("the VM keeps the freed clusters inside the file for reuse");
    return new DeleteOutcome(
        How.FREED_IN_FILE, punched, 0, freed, punched, punched > 0, 0, List.of(), notes);
  }

  @Override
  protected void list(Steps steps, Deleted it) {
    ImageOwner image = new ImageOwner(connector, steps.poolDir(), steps.args());
    steps
        .beforeRecovery(() -> image.settle(steps.crashed()))
        .commitPoint(() -> steps.crashed() || remaining(image, it).isEmpty());
    if (steps.recovering()) {
      steps.step(
          null,
          () -> {
            Optional<InternalSnapshot> remaining = remaining(image, it);
            if (remaining.isPresent()) {
              image.delete(remaining.get());
            }
            image.forget();
          });
    }
    steps.commit(tx -> ComputeRecords.deleted(tx, it.disk, it.internal, it.name));
  }

  private static Optional<InternalSnapshot> remaining(ImageOwner image, Deleted it)
      throws IOException {
    return image
        .find(it.name)
        .filter(entry -> entry.id().equals(it.internal))
        .filter(entry -> OfflineComputeSnapshot.isOf(entry, it.taken));
  }
}

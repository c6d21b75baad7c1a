// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.access.open.OpenChain;
import io.varve.engine.internal.disk.snapshot.compute.OfflineComputeSnapshot;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.SnapshotRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Stores received data as a compute snapshot. The data is written to new clusters of the image,
/// and one header write then adds the snapshot. The disk's own contents never change.
///
/// Recovery frees leaked clusters, and commits if the snapshot table has the new entry.
public final class ReceiveInside extends StepListOperation<ReceiveInside.Received> {
  /// @param origin the sender's snapshot ID
  record Received(UUID disk, String file, @Nullable UUID origin, long when) {}

  public ReceiveInside(Context context, Journal journal) {
    super("snapshot-receive-inside", Received.class, context, journal);
  }

  /// Creates the snapshot. The caller holds the family's lock and has checked the name.
  ///
  /// @param base the disk's snapshot that the changes apply to
  /// @param request the name and origin
  /// @param content writes the changes to a chain that presents the new state
  public InternalSnapshot receive(
      ResolvedDisk found,
      InternalSnapshot base,
      long size,
      SnapshotRequest request,
      ReceiveSnapshot.Content content)
      throws IOException {
    PoolDirectory poolDir = found.poolDir();
    LayerRow active = Layers.active(context, found.disk());
    List<InternalSnapshot> made = new ArrayList<>();
    run(
        poolDir,
        found.disk().family(),
        new Received(
            found.disk().id(), active.file(), request.origin(), request.when().toEpochMilli()),
        steps ->
            steps.step(
                "fill",
                () -> {
                  try (Chain chain =
                      new OpenChain(context, poolDir, active)
                          .open(true, UnaryOperator.identity())) {
                    Qcow2Layer image = (Qcow2Layer) chain.top();
                    made.add(
                        image.snapshots().receive(base, size, request, () -> content.fill(chain)));
                    // This flush releases the clusters of the old snapshot table.
                    image.flush();
                  }
                }));
    return made.getFirst();
  }

  @Override
  protected void list(Steps steps, Received it) {
    Path file = steps.poolDir().file(it.file);
    steps
        .beforeRecovery(() -> {
          if (steps.crashed()) {
            OfflineComputeSnapshot.repair(file);
          }
        })
        .commitPoint(() -> isMade(NewImage.of(file), it))
        .commit(() -> {
          List<InternalSnapshot> inside = NewImage.of(file).inside();
          return tx -> ComputeSnapshots.align(tx, Layers.requireDisk(tx, it.disk), inside);
        });
  }

  private static boolean isMade(NewImage image, Received it) {
    Instant when = Instant.ofEpochMilli(it.when);
    return image.inside().stream()
        .filter(s -> s.takenAt().equals(when))
        .anyMatch(s -> it.origin != null && ComputeSnapshots.isCopyOf(s, it.origin));
  }
}

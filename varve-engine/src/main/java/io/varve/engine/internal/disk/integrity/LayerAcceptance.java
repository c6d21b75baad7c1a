// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.SnapshotKind;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Gives a damaged or changed layer the checksums of its present data. The snapshots that show the
/// difference get an [AcceptedChange] first, so that an interruption cannot hide it.
final class LayerAcceptance {
  /// Beyond the end of any disk, and small enough to be rounded up.
  private static final RangeSet EVERYTHING = RangeSet.of(0, 1L << 61);

  private final Context context;
  private final PoolDirectory poolDir;
  private final Pace pace;
  private final LayerVerifier verifier;

  LayerAcceptance(Context context, PoolDirectory poolDir, Pace pace) {
    this.context = context;
    this.poolDir = poolDir;
    this.pace = pace;
    this.verifier = new LayerVerifier(context);
  }

  /// Records as damaged the blocks that newer layers share with the changed ones.
  ///
  /// @param fence that of [ChecksumCleanup#LOCK]
  void run(Fence fence, LayerRow layer) throws IOException {
    RangeSet changed =
        verifier
            .locked(
                poolDir, layer.id(), (family, row, reader) -> replace(fence, family, row, reader))
            .orElse(null);
    if (changed == null) {
      return;
    }
    LayerFiles.reseal(poolDir.file(layer));
    verifier.verify(poolDir, layer.id(), RangeSet.ALL, pace);
    verifyAbove(layer, changed);
  }

  /// Verifies the changed blocks of a layer in the layers that it backs.
  void verifyAbove(LayerRow layer, RangeSet changed) throws IOException {
    for (LayerRow above : changed.isEmpty() ? List.<LayerRow>of() : above(layer)) {
      verifier.verify(poolDir, above.id(), changed, pace);
    }
  }

  /// The layers with checksums that a layer backs, parents first.
  List<LayerRow> above(LayerRow layer) {
    Set<UUID> branch = verifier.familyOf(layer.id()).branch(layer.id());
    return context.read(tx ->
        ChecksumBuilder.frozen(tx, poolDir).stream()
            .filter(each -> branch.contains(each.id()) && !each.id().equals(layer.id()))
            .filter(each -> ChecksumRow.of(tx, each).isPresent())
            .toList());
  }

  /// Returns the blocks that got other checksums, or all if the earlier ones are unreadable.
  private RangeSet replace(Fence fence, Family family, LayerRow layer, LayerReader reader)
      throws IOException {
    ChecksumFiles files = new ChecksumFiles(poolDir);
    RangeSet recorded;
    try {
      recorded = files.recorded(layer);
    } catch (ChecksumFiles.Invalid _) {
      recorded = RangeSet.NONE;
    }
    BlockChecksums fresh =
        ChecksumBuilder.compute(reader, files, family, layer, recorded, false, null, pace)
            .checksums();
    RangeSet changed;
    boolean resized;
    try {
      long before = files.load(layer.id()).header().size();
      long size = fresh.header().size();
      resized = size != before;
      changed =
          difference(files, layer, fresh)
              .plus(RangeSet.of(Math.min(before, size), Math.max(before, size)))
              .roundedOut(Blocks.SIZE);
    } catch (ChecksumFiles.Invalid _) {
      // Any block may have changed, also one that the layer no longer maps, and so may its size.
      changed = EVERYTHING;
      resized = true;
    }
    record(family, layer, changed, resized);
    files.write(fence, fresh);
    return changed;
  }

  private static RangeSet difference(ChecksumFiles files, LayerRow layer, BlockChecksums fresh)
      throws IOException {
    RangeSet.Builder changed = new RangeSet.Builder();
    RangeSet blocks = fresh.recorded();
    for (int i = 0; i < blocks.count(); i++) {
      for (long at = blocks.start(i), end; at < blocks.end(i); at = end) {
        BlockChecksums.Entry now = fresh.at(at);
        ChecksumFiles.Expected before = files.expected(layer.id(), at);
        end = Math.min(now.end(), before.end());
        if (!Integer.valueOf(before.checksum()).equals(now.checksum())) {
          changed.add(at, end);
        }
      }
    }
    return changed.build();
  }

  private void record(Family family, LayerRow layer, RangeSet changed, boolean resized)
      throws IOException {
    boolean altered = context.read(tx -> ChecksumRow.of(tx, layer)).orElseThrow().altered();
    Map<LayerRow, RangeSet> reached = DamageReach.of(poolDir, family, layer, changed, altered);
    record(layer, reached, resized);
  }

  /// Gives an [AcceptedChange] to the snapshots among the readers of a layer.
  void record(LayerRow layer, Map<LayerRow, RangeSet> reached, boolean resized) {
    context.write(tx -> {
      Map<UUID, UUID> snapshots = snapshotsByLayer(tx, layer);
      reached.forEach((each, ranges) -> {
        UUID snapshot = snapshots.get(each.id());
        if (snapshot != null) {
          new AcceptedChange(snapshot, ranges, resized && each.id().equals(layer.id()))
              .add(tx, layer.pool());
        }
      });
    });
  }

  /// Includes those that can be undeleted.
  private static Map<UUID, UUID> snapshotsByLayer(CatalogTx tx, LayerRow member) {
    Map<UUID, UUID> snapshots = new HashMap<>();
    tx.deletedSnapshots(member.pool()).forEach(row -> snapshots.put(row.layer(), row.snapshot()));
    for (SnapshotRow row : tx.snapshotsOfFamily(member.family())) {
      if (row.kind() == SnapshotKind.STORAGE) {
        snapshots.put(row.layer(), row.id());
      }
    }
    return snapshots;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.ReadVerifier;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.op.Progress;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Verifies what a copy of a snapshot or a disk is about to read, because the copy would turn
/// damage into good data. Call it without a lock on the family.
///
/// The newest layer with checksums describes all that it shows. A disk, or a snapshot that has none
/// yet, is therefore verified wherever it still shows that layer's data.
public final class CopyVerifier implements ReadVerifier {
  private final Context context;
  private final PoolDirectory poolDir;
  private final KnownDamage known;

  /// Null if nothing can have checksums.
  private final @Nullable UUID top;

  /// Null until it is needed, and after a mismatch.
  private @Nullable View view;

  private boolean invalidChecksums;

  /// @param uncovered the layers without checksums at the top of the chain
  /// @param covered the newest layer that has some, or null
  /// @param damaged what was recorded when the view was opened
  private record View(
      Family family,
      LayerReader reader,
      ChecksumFiles files,
      List<LayerRow> uncovered,
      @Nullable LayerRow covered,
      RangeSet damaged) {}

  public CopyVerifier(Context context, ResolvedDisk disk, DiskAddress source) {
    this(context, disk.poolDir(), topOf(context, disk, source.snapshot()));
  }

  /// @param top the layer that is copied; for a compute snapshot, its backing layer or null
  public CopyVerifier(Context context, PoolDirectory poolDir, @Nullable UUID top) {
    this.context = context;
    this.poolDir = poolDir;
    this.known = new KnownDamage(context);
    this.top = poolDir.virtual() ? top : null;
  }

  /// A compute snapshot has its own index, so it may show any block of the backing layers.
  private static @Nullable UUID topOf(Context context, ResolvedDisk disk, @Nullable String name) {
    if (name == null) {
      return disk.disk().activeLayer();
    }
    return context
        .read(tx -> tx.snapshot(disk.disk().id(), name))
        .filter(row -> row.kind() == SnapshotKind.STORAGE)
        .map(SnapshotRow::layer)
        .orElseGet(() -> Layers.active(context, disk.disk()).parent());
  }

  /// Verifies all of a disk or a snapshot.
  ///
  /// @throws DamagedException if it is damaged
  public static void verifyAll(Context context, ResolvedDisk disk, DiskAddress source)
      throws IOException {
    new KnownDamage(context).requireNone(disk, source, RangeSet.ALL);
    try (CopyVerifier verifier = new CopyVerifier(context, disk, source)) {
      verifier.verify(RangeSet.ALL, context.progress("verify"));
    }
  }

  /// Verifies a difference. That includes the blocks in which the checksums of the two chains
  /// differ, because a damaged index may omit them.
  ///
  /// @param ranges those that the indexes report
  /// @param layers those that only one of the two chains has
  public synchronized void verifyChanges(RangeSet ranges, List<UUID> layers) throws IOException {
    if (top == null) {
      return;
    }
    View open = view(top);
    RangeSet blocks = ranges;
    for (UUID id : layers) {
      LayerRow layer = open.family.layer(id);
      try {
        if (layer != null && hasChecksums(layer)) {
          blocks = blocks.plus(open.files.recorded(layer));
        }
      } catch (ChecksumFiles.Invalid e) {
        context.warn("the index of layer " + id + " is not verified", e);
      }
    }
    verify(blocks, context.progress("verify"));
  }

  @Override
  public void verify(long offset, long length) throws IOException {
    verify(RangeSet.of(offset, offset + length), (_, _) -> {});
  }

  private synchronized void verify(RangeSet ranges, Progress progress) throws IOException {
    UUID layer = top;
    if (layer == null) {
      return;
    }
    if (!view(layer).damaged.within(ranges).isEmpty()) {
      known.requireNone(poolDir, layer, ranges);
    }
    RangeSet suspects;
    try {
      suspects = mismatches(view(layer), ranges, progress);
    } catch (ChecksumFiles.Invalid _) {
      // They may just have been combined.
      suspects = ranges;
    }
    if (!suspects.isEmpty()) {
      // A merge may have changed the layers since they were opened.
      close();
      try {
        refuse(layer, mismatches(view(layer), suspects, progress), ranges);
      } catch (ChecksumFiles.Invalid e) {
        context.warn("layer " + layer + " is read without verification", e);
        invalidChecksums = true;
      }
    }
  }

  private RangeSet mismatches(View open, RangeSet ranges, Progress progress) throws IOException {
    LayerRow covered = open.covered;
    if (covered == null || invalidChecksums) {
      return RangeSet.NONE;
    }
    long size = open.files.load(covered.id()).header().size();
    if (covered.role() != NodeRole.RETIRED && open.reader.layer(covered).size() != size) {
      throw damaged(poolDir.file(covered) + " does not have its recorded size");
    }
    RangeSet shown = ranges.within(RangeSet.of(0, size));
    for (LayerRow layer : open.uncovered) {
      shown = shown.within(RangeSet.of(0, open.reader.layer(layer).size()));
      shown = shown.without(open.reader.held(layer, shown, new RangeSet.Builder()));
    }
    long total = shown.bytes();
    long[] done = {0};
    Pace pace =
        bytes -> {
          Waits.requireWanted();
          done[0] += bytes;
          progress.advance(Math.min(done[0], total), total);
        };
    RangeSet found =
        new BlockScan(open.reader, open.files, covered, pace)
            .mismatches(shown.roundedOut(Blocks.SIZE));
    return new LayerVerifier(context).reached(poolDir, open.family, covered, found);
  }

  /// Records the damage in these blocks, and throws if there are any.
  private void refuse(UUID layer, RangeSet blocks, RangeSet ranges) throws IOException {
    if (blocks.isEmpty()) {
      return;
    }
    DamagedException mismatch =
        damaged(
            "the block at offset %d of %s does not match its checksum"
                .formatted(blocks.start(0), poolDir.file(PoolDirectory.fileName(layer))));
    new ChainChecksums(context, poolDir).recordDamage(layer, blocks, mismatch);
    // This refusal names the damaged layer and the affected snapshots.
    known.requireNone(poolDir, layer, ranges);
    throw mismatch;
  }

  private DamagedException damaged(String reason) {
    return new DamagedException(
        ProblemCode.CORRUPT_IMAGE, reason, Damage.cure(poolDir.row().name()));
  }

  private View view(UUID layer) throws IOException {
    View open = view;
    if (open == null) {
      Family family = new LayerVerifier(context).familyOf(layer);
      List<LayerRow> chain = family.layer(layer) == null ? List.of() : family.chain(layer);
      List<LayerRow> uncovered = chain.stream().takeWhile(row -> !hasChecksums(row)).toList();
      open =
          new View(
              family,
              new LayerReader(poolDir, family, LockMode.NONE),
              new ChecksumFiles(poolDir),
              uncovered,
              uncovered.size() < chain.size() ? chain.get(uncovered.size()) : null,
              known.in(poolDir, layer));
      view = open;
    }
    return open;
  }

  private boolean hasChecksums(LayerRow layer) {
    return context.read(tx -> ChecksumRow.of(tx, layer)).isPresent();
  }

  @Override
  public synchronized void close() throws IOException {
    View open = view;
    view = null;
    if (open != null) {
      open.reader.close();
    }
  }
}

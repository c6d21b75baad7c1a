// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Family;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.UnreplayedWritesException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// What checksums show a rescan: who reads blocks of a retired layer that a compaction or a merge
/// has changed. Those jobs change only what no disk or snapshot reads, so such a reader's file is
/// of another age.
public record ChecksumEvidence(Context context, PoolDirectory poolDir) {

  /// The changed blocks that each disk or snapshot reads, by its layer. Damage that is recorded
  /// already is left out. Empty if there is no evidence, because checksums or files are unusable.
  ///
  /// @param tree the layers as their headers describe them
  /// @param whole read all data. Otherwise the index shows the freed blocks, and all data is read
  ///   only if a merge has begun
  public Optional<Map<UUID, RangeSet>> changedBlocks(Family tree, LayerRow retired, boolean whole)
      throws IOException {
    if (tree.chain(retired.id()).getLast().parent() != null) {
      return Optional.empty();
    }
    Optional<ChecksumRow> row = context.read(tx -> ChecksumRow.of(tx, retired));
    boolean mayMerge = tree.children(retired.id()).size() == 1;
    boolean merging = mayMerge && row.map(ChecksumRow::altered).orElse(true);
    ChecksumFiles files = new ChecksumFiles(poolDir);
    try (LayerReader reader = new LayerReader(poolDir, tree, LockMode.NONE)) {
      BlockScan scan = new BlockScan(reader, files, retired, _ -> Waits.requireWanted());
      RangeSet recorded = files.recorded(retired);
      RangeSet zeros = zeros(reader.layer(retired));
      RangeSet touched = zeros.roundedOut(Blocks.SIZE);
      RangeSet held = reader.held(retired, recorded, new RangeSet.Builder());
      // A freed cluster is a zero entry, or none after a merge.
      RangeSet freed =
          recorded
              .without(held.roundedOut(Blocks.SIZE))
              .plus(zeros.without(touched.without(zeros).roundedOut(Blocks.SIZE)));
      RangeSet known = row.map(ChecksumRow::damaged).orElse(RangeSet.NONE);
      RangeSet exact = whole ? scan.scope() : merging ? RangeSet.NONE : freed;
      // A job may have changed the hidden part of these, so only a reader of a whole block counts.
      RangeSet coarse = merging ? scan.scope() : touched;
      Map<LayerRow, RangeSet> reached =
          DamageReach.of(poolDir, tree, retired, exact.without(known), false);
      DamageReach.of(poolDir, tree, retired, coarse.without(known), true)
          .forEach((layer, blocks) -> reached.merge(layer, blocks, RangeSet::plus));
      RangeSet changed = scan.mismatches(DamageReach.blocks(reached.values()));
      Map<UUID, RangeSet> readers = new HashMap<>();
      for (Map.Entry<LayerRow, RangeSet> each : reached.entrySet()) {
        RangeSet blocks = each.getValue().within(changed).roundedOut(Blocks.SIZE);
        if (!blocks.isEmpty()) {
          // A layer that cannot be opened appears to hide nothing.
          for (LayerRow layer : tree.chain(each.getKey().id())) {
            reader.layer(layer);
          }
          readers.put(each.getKey().id(), blocks);
        }
      }
      return Optional.of(readers);
    } catch (ChecksumFiles.Invalid | UnreplayedWritesException _) {
      return Optional.empty();
    } catch (IOException e) {
      // The doctor and scrubs report damaged files.
      LayerReader.requireDamage(e);
      return Optional.empty();
    }
  }

  /// The blocks of [FreedRanges] that each disk or snapshot reads, by its layer. Empty if the
  /// record or files are unusable; see [#areDamaged].
  public Map<UUID, RangeSet> freedBlocks(Family tree, LayerRow retired) throws IOException {
    try (LayerReader reader = new LayerReader(poolDir, tree, LockMode.NONE)) {
      RangeSet freed = new FreedRanges(context, poolDir).read(retired.id());
      Map<UUID, RangeSet> readers = new HashMap<>();
      if (!freed.isEmpty()) {
        // The punch may have been interrupted, or the file restored from before it.
        freed = freed.without(FreedRanges.withData(reader.layer(retired), freed));
      }
      for (Map.Entry<LayerRow, RangeSet> each :
          DamageReach.of(poolDir, tree, retired, freed, false).entrySet()) {
        // A layer that cannot be opened appears to hide nothing.
        for (LayerRow layer : tree.chain(each.getKey().id())) {
          reader.layer(layer);
        }
        readers.put(each.getKey().id(), each.getValue().roundedOut(Blocks.SIZE));
      }
      return readers;
    } catch (ChecksumFiles.Invalid | UnreplayedWritesException _) {
      return Map.of();
    } catch (IOException e) {
      // The doctor and scrubs report damaged files.
      LayerReader.requireDamage(e);
      return Map.of();
    }
  }

  /// True if a layer's [FreedRanges] are unreadable, or it has had checksums, and they or those
  /// that they build on are.
  public boolean areDamaged(LayerRow layer) throws IOException {
    ChecksumFiles files = new ChecksumFiles(poolDir);
    try {
      RangeSet _ = new FreedRanges(context, poolDir).read(layer.id());
      if (!Files.exists(files.file(layer.id()))
          && context.read(tx -> ChecksumRow.of(tx, layer)).isEmpty()) {
        return false;
      }
      Set<UUID> seen = new HashSet<>();
      UUID next = layer.id();
      while (next != null && seen.add(next)) {
        next = files.load(next).header().base();
      }
      return next != null;
    } catch (ChecksumFiles.Invalid _) {
      // That is the result; a scrub names the file.
      return true;
    }
  }

  /// The disks and snapshots that read zero entries of a retired layer. Without checksums, those
  /// may be what a compaction has left.
  public Set<UUID> readersOfZeros(Family tree, LayerRow retired) throws IOException {
    try (LayerReader reader = new LayerReader(poolDir, tree, LockMode.NONE)) {
      return DamageReach.of(poolDir, tree, retired, zeros(reader.layer(retired)), false)
          .keySet()
          .stream()
          .map(LayerRow::id)
          .collect(Collectors.toSet());
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return tree.branch(retired.id());
    }
  }

  private static RangeSet zeros(Qcow2Layer layer) throws IOException {
    RangeSet.Builder zeros = new RangeSet.Builder();
    for (long at = 0; at < layer.size(); ) {
      LayerExtent extent = layer.lookup(GuestOffset.of(at), layer.size() - at);
      if (extent.kind().readsAsZeroHere()) {
        zeros.add(at, extent.end());
      }
      at = extent.end();
    }
    return zeros.build();
  }

  /// Accepts blocks of a layer. If it has checksums, they count as damaged, so that a scrub reports
  /// and repairs them.
  public void recordDamage(UUID layer, RangeSet blocks) throws IOException {
    if (Files.exists(new ChecksumFiles(poolDir).file(layer))) {
      context.write(tx -> {
        var rows = ChecksumRow.ROWS.in(tx, poolDir.row().id());
        ChecksumRow row = rows.get(layer).orElseGet(() -> new ChecksumRow(layer, false, 0));
        rows.put(row.withDamage(row.damaged().plus(blocks), row.problem()));
      });
    }
    new FreedRanges(context, poolDir).update(layer, freed -> freed.without(blocks));
  }

  /// Deletes the [FreedRanges] of layers that were restored from before they were retired. Their
  /// next holes may be elsewhere.
  public void forgetFreed(Fence fence, Collection<UUID> layers) throws IOException {
    for (UUID layer : layers) {
      Path file = new FreedRanges(context, poolDir).file(layer);
      if (Files.exists(file)) {
        fence.delete(file);
      }
    }
  }

  /// Deletes the checksums of layers that were restored from before they were frozen. They would
  /// not match after the next snapshot.
  public void forget(Fence fence, Collection<UUID> layers) throws IOException {
    ChecksumFiles files = new ChecksumFiles(poolDir);
    Map<UUID, ChecksumRow> rows = context.read(tx -> ChecksumRow.all(tx, poolDir));
    List<UUID> stale =
        layers.stream().filter(id -> rows.containsKey(id) || Files.exists(files.file(id))).toList();
    if (stale.isEmpty()) {
      return;
    }
    context.write(tx -> stale.forEach(ChecksumRow.ROWS.in(tx, poolDir.row().id())::delete));
    for (UUID layer : stale) {
      fence.delete(files.file(layer));
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.RepairSource;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// Finds the content of a layer's blocks by their checksums. For one thread.
final class GoodBlocks {
  private static final int MAX_CANDIDATES = 32;

  private final LayerReader reader;
  private final ChecksumFiles files;
  private final LayerRow layer;
  private final @Nullable LayerRow parent;
  private final RepairSource source;
  private final long size;

  /// Snapshots that may show the layer's blocks. The last one that did comes first.
  private final List<UUID> candidates = new ArrayList<>();

  GoodBlocks(
      Context context,
      PoolDirectory poolDir,
      Family family,
      LayerRow layer,
      LayerReader reader,
      RepairSource source)
      throws IOException {
    this.reader = reader;
    this.files = new ChecksumFiles(poolDir);
    this.layer = layer;
    this.parent = family.layer(layer.parent());
    this.source = source;
    this.size = files.load(layer.id()).header().size();
    Deque<LayerRow> nearestFirst = new ArrayDeque<>(List.of(layer));
    while (!nearestFirst.isEmpty()) {
      LayerRow each = nearestFirst.remove();
      nearestFirst.addAll(family.children(each.id()));
      SnapshotRow snapshot = family.name(each.id());
      if (snapshot != null) {
        candidates.add(snapshot.id());
        try {
          reader.layer(each).identity().map(VarveIdentity::origin).ifPresent(candidates::add);
        } catch (IOException e) {
          LayerReader.requireDamage(e);
        }
        context
            .read(tx -> OriginRow.of(tx, each.pool(), snapshot.id()))
            .filter(origin -> !candidates.contains(origin))
            .ifPresent(candidates::add);
      }
    }
  }

  long size() {
    return size;
  }

  ChecksumFiles files() {
    return files;
  }

  /// Fills a buffer of one block with data that matches its checksum. Returns false if no source
  /// has it.
  boolean read(long offset, ByteBuffer block) throws IOException {
    int expected = files.expected(layer.id(), offset).checksum();
    // Zeros, and the backing layer, are what a damaged index may have hidden.
    for (LayerRow from : Arrays.asList(layer, parent, null)) {
      if (readLocal(from, offset, block) && Blocks.checksum(block) == expected) {
        return true;
      }
    }
    int length = (int) Math.min(Blocks.SIZE, size - offset);
    int[] tried = {0};
    BooleanSupplier matches =
        () -> {
          tried[0]++;
          return Blocks.checksum(block) == expected;
        };
    Zeros.fill(block.duplicate());
    for (int i = 0; i < candidates.size() && tried[0] < MAX_CANDIDATES; i++) {
      if (source.read(candidates.get(i), offset, block.slice(0, length), matches)) {
        candidates.addFirst(candidates.remove(i));
        return true;
      }
    }
    return false;
  }

  /// Reads what a layer shows, without comparing it. Returns false if it is unreadable.
  boolean readLocal(@Nullable LayerRow from, long offset, ByteBuffer block) throws IOException {
    try {
      reader.read(from, offset, block);
      return true;
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return false;
    }
  }
}

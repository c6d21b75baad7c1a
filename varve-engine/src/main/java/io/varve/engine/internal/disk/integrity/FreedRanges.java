// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.zip.CRC32C;

/// Records the data that was punched out of a retired layer before it had checksums. It shows a
/// rescan what checksums would, without a read of the layer's chain: an older file that is restored
/// later would read the holes. The format is in `docs/format/checksums.md`.
record FreedRanges(Context context, PoolDirectory poolDir) {
  static final String SUFFIX = ".freed";

  /// "VARVFRE1"
  private static final long MAGIC = 0x5641_5256_4652_4531L;

  private static final String NOT_RECORDED = "the freed ranges of a layer were not recorded";

  Path file(UUID layer) {
    return ChecksumFiles.folder(poolDir).resolve(layer + SUFFIX);
  }

  /// @throws ChecksumFiles.Invalid if the file is damaged
  RangeSet read(UUID layer) throws IOException {
    ByteBuffer bytes;
    try {
      bytes = ByteBuffer.wrap(Files.readAllBytes(file(layer)));
    } catch (NoSuchFileException _) {
      return RangeSet.NONE;
    }
    int end = bytes.limit() - Integer.BYTES;
    if (end % (2 * Long.BYTES) != Long.BYTES
        || bytes.getLong() != MAGIC
        || bytes.getInt(end) != checksum(bytes, end)) {
      throw new ChecksumFiles.Invalid(layer, file(layer), "damaged");
    }
    RangeSet.Builder ranges = new RangeSet.Builder();
    while (bytes.position() < end) {
      ranges.add(bytes.getLong(), bytes.getLong());
    }
    return ranges.build();
  }

  /// Changes a record atomically and durably. A damaged one is left for
  /// [ChecksumEvidence#areDamaged]. A full file system is only a warning, because the job frees
  /// space.
  void update(UUID layer, UnaryOperator<RangeSet> change) throws IOException {
    try {
      RangeSet before = read(layer);
      RangeSet ranges = change.apply(before);
      if (!ranges.equals(before)) {
        context
            .locks()
            .withAnyFence(
                poolDir,
                fence -> new ChecksumFiles(poolDir).write(fence, file(layer), encode(ranges)));
      }
    } catch (ChecksumFiles.Invalid | NoSpaceException e) {
      context.warn(NOT_RECORDED, e);
    }
  }

  private static byte[] encode(RangeSet ranges) {
    int end = Long.BYTES * (1 + 2 * ranges.count());
    ByteBuffer bytes = ByteBuffer.allocate(end + Integer.BYTES).putLong(MAGIC);
    for (int i = 0; i < ranges.count(); i++) {
      bytes.putLong(ranges.start(i)).putLong(ranges.end(i));
    }
    return bytes.putInt(checksum(bytes, end)).array();
  }

  private static int checksum(ByteBuffer bytes, int length) {
    CRC32C crc = new CRC32C();
    crc.update(bytes.slice(0, length));
    return (int) crc.getValue();
  }

  /// Gives the top layer of a merge the ranges that it inherits from the others.
  ///
  /// @param rows the top layer first
  void inherit(Family family, List<LayerRow> rows) throws IOException {
    RangeSet freed = RangeSet.NONE;
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE)) {
      for (LayerRow row : rows.reversed()) {
        if (!freed.isEmpty()) {
          freed = freed.without(reader.held(row, freed, new RangeSet.Builder()));
        }
        freed = freed.plus(read(row.id()));
      }
    } catch (ChecksumFiles.Invalid e) {
      context.warn(NOT_RECORDED, e);
      return;
    }
    update(rows.getFirst().id(), freed::plus);
  }

  /// The parts of these ranges for which a layer stores data.
  static RangeSet withData(Qcow2Layer layer, RangeSet ranges) throws IOException {
    RangeSet.Builder data = new RangeSet.Builder();
    for (int i = 0; i < ranges.count(); i++) {
      long end = Math.min(ranges.end(i), layer.size());
      for (long at = ranges.start(i); at < end; ) {
        LayerExtent extent = layer.lookup(GuestOffset.of(at), end - at);
        if (extent.kind() != ExtentKind.NONE && !extent.kind().readsAsZeroHere()) {
          data.add(at, extent.end());
        }
        at = extent.end();
      }
    }
    return data.build();
  }
}

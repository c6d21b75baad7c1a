// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;

/// The checksum files of a pool, with a cache. For one thread and one short task.
///
/// Each file names a base. Following the bases yields the checksum of any block, whether or not
/// those layers have been merged since.
final class ChecksumFiles {
  /// A checksum file is missing or damaged.
  static final class Invalid extends IOException {
    private static final long serialVersionUID = 1L;
    final UUID layer;

    Invalid(UUID layer, Path file, String state) {
      super("the checksum file " + file + " is " + state);
      this.layer = layer;
    }
  }

  private final PoolDirectory poolDir;
  private final Map<UUID, BlockChecksums> loaded = new HashMap<>();

  ChecksumFiles(PoolDirectory poolDir) {
    this.poolDir = poolDir;
  }

  static Path folder(PoolDirectory poolDir) {
    return poolDir.root().resolve(PoolDirectory.CHECKSUMS);
  }

  Path file(UUID layer) {
    return folder(poolDir).resolve(layer.toString());
  }

  BlockChecksums load(UUID layer) throws IOException {
    BlockChecksums known = loaded.get(layer);
    if (known == null) {
      known = read(layer, BlockChecksums.MAX_BYTES, BlockChecksums::decode);
      loaded.put(layer, known);
    }
    return known;
  }

  BlockChecksums.Header header(UUID layer) throws IOException {
    return read(layer, BlockChecksums.HEADER, BlockChecksums::decodeHeader);
  }

  private <T> T read(UUID layer, int limit, Function<ByteBuffer, T> decoder) throws IOException {
    Path file = file(layer);
    try (InputStream in = Files.newInputStream(file)) {
      ByteBuffer bytes = ByteBuffer.wrap(in.readNBytes(limit));
      if (!BlockChecksums.decodeHeader(bytes).layer().equals(layer)) {
        throw new Invalid(layer, file, "that of another layer");
      }
      return decoder.apply(bytes);
    } catch (NoSuchFileException _) {
      throw new Invalid(layer, file, "missing");
    } catch (IllegalArgumentException _) {
      throw new Invalid(layer, file, "damaged");
    }
  }

  /// The checksums of a layer, followed by those of the layers that were merged into it.
  List<BlockChecksums> own(LayerRow layer) throws IOException {
    List<BlockChecksums> own = new ArrayList<>();
    for (UUID at = layer.id(); at != null && !at.equals(layer.parent()); ) {
      requireDepth(at, own.size());
      own.add(load(at));
      at = own.getLast().header().base();
    }
    return own;
  }

  /// The blocks that [#own] describes.
  RangeSet recorded(LayerRow layer) throws IOException {
    long size = Blocks.roundUp(load(layer.id()).header().size());
    RangeSet all = RangeSet.NONE;
    for (BlockChecksums each : own(layer)) {
      all = all.plus(each.recorded()).plus(RangeSet.of(Blocks.roundUp(each.header().size()), size));
    }
    return all.within(RangeSet.of(0, size));
  }

  /// @param end how far the checksum applies; beyond the block only for zeros
  record Expected(int checksum, long end) {}

  /// The checksum of a block as a layer shows it.
  Expected expected(UUID layer, long offset) throws IOException {
    long end = Long.MAX_VALUE;
    int depth = 0;
    for (UUID at = layer; at != null; ) {
      requireDepth(at, depth++);
      BlockChecksums checksums = load(at);
      BlockChecksums.Entry entry = checksums.at(offset);
      end = Math.min(end, entry.end());
      if (entry.checksum() != null) {
        return new Expected(entry.checksum(), end);
      }
      at = checksums.header().base();
    }
    return new Expected(Blocks.ZERO_CHECKSUM, end);
  }

  private void requireDepth(UUID layer, int depth) throws Invalid {
    if (depth > Layers.MAX_DEPTH) {
      throw new Invalid(layer, file(layer), "part of a cycle");
    }
  }

  /// [#own] as one set, whose base is the layer's parent.
  BlockChecksums combined(LayerRow layer) throws IOException {
    RangeSet recorded = recorded(layer);
    BlockChecksums.Builder builder = new BlockChecksums.Builder();
    for (int i = 0; i < recorded.count(); i++) {
      for (long at = recorded.start(i); at < recorded.end(i); ) {
        Expected expected = expected(layer.id(), at);
        long end = Math.min(expected.end(), recorded.end(i));
        builder.add(at, end, expected.checksum());
        at = end;
      }
    }
    return builder.build(
        new BlockChecksums.Header(layer.id(), layer.parent(), load(layer.id()).header().size()));
  }

  /// Creates or replaces a file atomically and durably.
  void write(Fence fence, BlockChecksums checksums) throws IOException {
    write(fence, file(checksums.header().layer()), checksums.encode());
    loaded.put(checksums.header().layer(), checksums);
  }

  /// The same for any file of the folder.
  void write(Fence fence, Path file, byte[] content) throws IOException {
    if (!Files.isDirectory(folder(poolDir))) {
      try {
        Ownership.createFolder(folder(poolDir), poolDir.folder());
      } catch (FileAlreadyExistsException _) {
        // Another process has just created it.
      }
      Directories.flush(poolDir.root());
    }
    fence.write(file, content, PoolAccess.of(poolDir)::grant);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.Storage;
import io.varve.image.storage.Storage.DataRange;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// The content of an empty layer, laid out once in memory and written for any number of layers that
/// differ only in their identity. An unpublished file needs no flushes between its parts.
public final class EmptyLayer {
  /// The smallest unit that file systems allocate.
  private static final int BLOCK = 4096;

  private static final byte[] ZEROS = new byte[BLOCK];

  private static final int MOST_SHAPES = 32;

  /// Cached layouts of overlays, by [#shape].
  private static final Map<List<Object>, EmptyLayer> OVERLAYS = new ConcurrentHashMap<>();

  /// A non-zero range of the file.
  private record Piece(long position, ByteBuffer bytes) {}

  private final HeaderArea header;
  private final List<Piece> tables;
  private final long length;

  private EmptyLayer(HeaderArea header, List<Piece> tables, long length) {
    this.header = header;
    this.tables = tables;
    this.length = length;
  }

  public static EmptyLayer of(Qcow2CreateOptions options) throws IOException {
    BackingReference backing = options.backing();
    VarveIdentity own = options.identity();
    if (backing == null
        || own == null
        || options.encryption() != null
        || options.dataFile() != null) {
      return layOut(options);
    }
    List<Object> shape = shape(options);
    EmptyLayer like = OVERLAYS.get(shape);
    if (like == null) {
      like = layOut(options);
      if (OVERLAYS.size() >= MOST_SHAPES) {
        OVERLAYS.clear();
      }
      OVERLAYS.put(shape, like);
    }
    HeaderArea header = like.header.withBacking(backing.name(), backing.format()).withIdentity(own);
    return new EmptyLayer(header, like.tables, like.length);
  }

  /// All options of a plain overlay except its backing file and identity.
  private static List<Object> shape(Qcow2CreateOptions o) {
    return List.of(
        o.size(),
        o.version(),
        o.clusterBits(),
        o.refcountOrder(),
        o.extendedL2(),
        o.lazyRefcounts(),
        o.compression(),
        o.preallocation(),
        o.qemuLayout(),
        o.tables());
  }

  private static EmptyLayer layOut(Qcow2CreateOptions options) throws IOException {
    MemoryStorage image = new MemoryStorage("new layer");
    Qcow2Create.create(image, options);
    ByteBuffer first = ByteBuffer.allocate(1 << options.clusterBits());
    image.read(0, first);
    List<Piece> tables = new ArrayList<>();
    for (DataRange data = image.nextData(first.capacity());
        data != null;
        data = image.nextData(data.position() + data.length())) {
      byte[] bytes = new byte[Math.toIntExact(data.length())];
      image.read(data.position(), ByteBuffer.wrap(bytes));
      addFilled(tables, data.position(), bytes);
    }
    return new EmptyLayer(HeaderArea.parse(first.flip()), tables, image.size());
  }

  /// The bytes that each file allocates, with one block for the header.
  public long bytes() {
    return BLOCK + tables.stream().mapToLong(piece -> piece.bytes.remaining()).sum();
  }

  /// Writes the layer into an empty file, without a flush.
  ///
  /// @param own the identity, or null for that of the options
  public void write(Storage storage, @Nullable VarveIdentity own) throws IOException {
    List<Piece> pieces = new ArrayList<>(tables.size() + 1);
    addFilled(pieces, 0, (own == null ? header : header.withIdentity(own)).encode());
    pieces.addAll(tables);
    storage.truncate(length);
    for (Piece piece : pieces) {
      storage.write(piece.position, piece.bytes.duplicate());
    }
  }

  /// Adds the non-zero blocks. The tables of an empty layer have few entries, and the rest stays
  /// sparse.
  private static void addFilled(List<Piece> pieces, long position, byte[] bytes) {
    for (int end = 0; end < bytes.length; ) {
      int start = end;
      while (start < bytes.length && isZero(bytes, start)) {
        start += BLOCK;
      }
      end = start;
      while (end < bytes.length && !isZero(bytes, end)) {
        end += BLOCK;
      }
      if (start < bytes.length) {
        int count = Math.min(end, bytes.length) - start;
        pieces.add(
            new Piece(
                position + start,
                ByteBuffer.wrap(Arrays.copyOfRange(bytes, start, start + count))));
      }
    }
  }

  private static boolean isZero(byte[] bytes, int start) {
    int end = Math.min(start + BLOCK, bytes.length);
    return Arrays.equals(bytes, start, end, ZEROS, 0, end - start);
  }
}

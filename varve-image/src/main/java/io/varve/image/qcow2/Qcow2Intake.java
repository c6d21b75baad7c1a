// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.format.L2Entry;
import io.varve.image.qcow2.io.ActiveTree;
import io.varve.image.qcow2.io.ClusterState;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.OptionalLong;

/// Imports clusters from other layers of a chain during a merge: data by reflink or in-kernel copy,
/// and compressed clusters without recompressing. The caller must preserve the guest-visible
/// content. Dirty bitmaps are not updated.
///
/// Every method may be called from any thread; changes are durable after the layer's next flush.
public final class Qcow2Intake {
  /// Tables take at most the virtual size divided by this. The worst case is 512-byte clusters.
  private static final int MOST_TABLES = 32;

  private static final long SPARE = 64L << 20;

  private final Qcow2Layer layer;

  /// @param layer open for writing
  public Qcow2Intake(Qcow2Layer layer) {
    this.layer = layer;
  }

  /// True if data can be copied verbatim to and from this layer: it has no encryption and no
  /// external data file.
  public static boolean isPlain(Qcow2Layer layer) {
    return layer.mappedStorage() == layer.storage();
  }

  /// Imports clusters whose data is contiguous in the other layer's file. Returns the number of
  /// bytes that were reflinked rather than copied.
  ///
  /// @param at cluster aligned
  /// @param length bytes; the last cluster is taken whole, so a partial one must come from a layer
  ///   whose clusters are at least as large
  /// @param host offset in the other layer's file
  public long take(GuestOffset at, long length, Qcow2Layer from, long host) throws IOException {
    return placement().claim(at.bytes(), length, () -> copy(at.bytes(), length, from, host));
  }

  /// Like [#take], for a layer that a guest may be writing to. Returns empty, with no effect, if
  /// any part of the range is already allocated.
  public OptionalLong takeIfMissing(GuestOffset at, long length, Qcow2Layer from, long host)
      throws IOException {
    return placement()
        .claim(
            at.bytes(),
            length,
            () ->
                holdsAny(at.bytes(), at.bytes() + length)
                    ? OptionalLong.empty()
                    : OptionalLong.of(copy(at.bytes(), length, from, host)));
  }

  private boolean holdsAny(long from, long end) throws IOException {
    for (long at = from; at < end; ) {
      LayerExtent own = layer.lookup(GuestOffset.of(at), end - at);
      if (own.kind() != ExtentKind.NONE) {
        return true;
      }
      at = own.end();
    }
    return false;
  }

  private long copy(long at, long length, Qcow2Layer from, long host) throws IOException {
    long whole = Math.ceilDiv(length, layer.clusterSize()) * layer.clusterSize();
    long[] shared = {0};
    for (long done = 0; done < whole; ) {
      long source = host + done;
      done +=
          placement()
              .place(
                  at + done,
                  whole - done,
                  reservation ->
                      shared[0] +=
                          reservation.copy(from.storage(), source) ? reservation.length() : 0);
    }
    return shared[0];
  }

  private Placement placement() throws IOException {
    return layer.changes().placement();
  }

  /// Overwrites a range with data that was durable elsewhere, so the data is flushed before the
  /// index refers to it. The unallocated rest of a partly written subcluster becomes zero.
  public void put(GuestOffset at, ByteBuffer data) throws IOException {
    long position = at.bytes();
    while (data.hasRemaining()) {
      // One cluster at a time, because a write may end the epoch and so reset keepOrder.
      int cluster = layer.clusterSize();
      int length = (int) Math.min(data.remaining(), cluster - position % cluster);
      ByteBuffer piece = data.slice(data.position(), length);
      long start = position;
      change(tree -> {
        tree.order().keepOrder();
        tree.writer().write(start, piece, Below.NOTHING);
        return true;
      });
      data.position(data.position() + length);
      position += length;
    }
  }

  /// Imports one compressed cluster, and returns its compressed length.
  ///
  /// @param at cluster aligned; compressed in `from`, with the same method and cluster size
  public int takeCompressed(GuestOffset at, Qcow2Layer from) throws IOException {
    byte[] packed = packed(at, from);
    return change(tree -> {
      tree.compressed().replace(at.bytes(), ByteBuffer.wrap(packed));
      return packed.length;
    });
  }

  /// Deallocates whole clusters, which exposes the backing file.
  ///
  /// @param at cluster aligned
  /// @param length a multiple of the cluster size
  public void drop(GuestOffset at, long length) throws IOException {
    change(tree -> {
      tree.zeros().drop(at.bytes(), at.bytes() + length);
      return true;
    });
  }

  /// Extends the file with a hole for this much data and its tables, so that a QEMU that opens it
  /// later sees a length that covers the whole merge. [#cutTail] removes the unused part.
  public void makeRoom(long dataBytes) throws IOException {
    Storage file = layer.storage();
    if (!file.capabilities().fixedSize()) {
      file.truncate(file.size() + dataBytes + layer.size() / MOST_TABLES + SPARE);
    }
  }

  /// Truncates the file after the last cluster in use.
  public void cutTail() throws IOException {
    change(_ -> {
      layer.parts().flushOrder().commit();
      // The refcounts of freed clusters must be durable before the file is truncated below them.
      layer.parts().flushOrder().commitCounts();
      layer.parts().cutTail();
      return true;
    });
  }

  /// Allocates the L2 table for this offset in advance, so that compressed clusters are packed
  /// densely.
  public void prepareTable(GuestOffset at) throws IOException {
    change(tree -> {
      tree.tables().ensureWritable(at.bytes());
      return true;
    });
  }

  /// Writes backing data into the unallocated parts of a range, and returns the bytes written.
  /// Unlike a guest write, this data was already durable, so after a crash it is readable either
  /// here or from its source.
  ///
  /// @param below the backing chain, for the rest of units that `src` covers only in part
  public long fill(GuestOffset at, ByteBuffer src, Below below) throws IOException {
    return placement().claim(at.bytes(), src.remaining(), () -> fillGaps(at.bytes(), src, below));
  }

  private long fillGaps(long from, ByteBuffer src, Below below) throws IOException {
    long filled = 0;
    for (long at = from; src.hasRemaining(); ) {
      long position = at;
      // The last cluster may extend beyond the end of the disk.
      LayerExtent own = layer.lock().shared(() -> layer.map().extent(position, src.remaining()));
      long length = own.length();
      if (own.kind() == ExtentKind.NONE) {
        length =
            placement()
                .place(
                    at,
                    length,
                    reservation ->
                        reservation.fill(
                            src.slice(src.position(), (int) reservation.length()), below));
        filled += length;
      }
      src.position(src.position() + (int) length);
      at += length;
    }
    return filled;
  }

  /// The action that [#alone] runs.
  @FunctionalInterface
  public interface Step<T> {
    T run() throws IOException;
  }

  /// Runs a check-and-modify step under the layer's exclusive lock, which blocks all reads and
  /// writes. The step may read from backing layers.
  public <T> T alone(Step<T> step) throws IOException {
    return layer.lock().alone(step::run);
  }

  private static byte[] packed(GuestOffset at, Qcow2Layer from) throws IOException {
    long entry = compressedEntry(at, from);
    int bits = Integer.numberOfTrailingZeros(from.clusterSize());
    byte[] bytes = new byte[L2Entry.compressedLength(entry, bits)];
    from.storage().read(L2Entry.compressedOffset(entry, bits), ByteBuffer.wrap(bytes));
    return bytes;
  }

  /// The length that a layer's L2 entry records for the compressed cluster at this guest offset.
  public static int compressedBytes(GuestOffset at, Qcow2Layer layer) throws IOException {
    return L2Entry.compressedLength(
        compressedEntry(at, layer), Integer.numberOfTrailingZeros(layer.clusterSize()));
  }

  private static long compressedEntry(GuestOffset at, Qcow2Layer layer) throws IOException {
    return layer
        .lock()
        .shared(() -> {
          ClusterState state = layer.map().state(at.bytes());
          if (!state.compressed()) {
            throw new IllegalStateException(
                layer.name() + ": the cluster at guest offset " + at + " is not compressed");
          }
          return state.entry();
        });
  }

  /// Guest bytes that one L2 table of a layer maps.
  public static long bytesPerTable(Qcow2Layer layer) {
    return layer.area().header().geometry().bytesPerL2Table();
  }

  /// True if a layer has an L2 table for this guest offset.
  public static boolean hasTable(GuestOffset at, Qcow2Layer layer) throws IOException {
    return layer
        .lock()
        .shared(() -> {
          return layer.map().l2Table(at.bytes()) != 0;
        });
  }

  /// Host offset of the entry of the L1 table that leads to this guest offset.
  public static long indexEntry(GuestOffset at, Qcow2Layer layer) {
    return layer.area().header().l1Offset() + at.bytes() / bytesPerTable(layer) * Long.BYTES;
  }

  private interface Change<T> {
    T on(ActiveTree tree) throws IOException;
  }

  private <T> T change(Change<T> change) throws IOException {
    return layer
        .lock()
        .alone(() -> {
          layer.parts().flushOrder().requireIntact();
          layer.parts().prepare();
          return change.on(layer.tree());
        });
  }
}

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

/// Takes over clusters that other layers hold, as they are: data by sharing or by the kernel's
/// copy, compressed clusters as compressed bytes. For merging layers of one chain; what the guest
/// reads is the caller's to keep right, and dirty bitmaps hear nothing of it.
///
/// Every method may be called from any thread; changes are durable after the layer's next flush.
public final class Qcow2Intake {
  /// Index bytes for so many of the disk, at most: clusters of 512 bytes need the most.
  private static final int MOST_TABLES = 32;

  private static final long SPARE = 64L << 20;

  private final Qcow2Layer layer;

  /// @param layer open for writing
  public Qcow2Intake(Qcow2Layer layer) {
    this.layer = layer;
  }

  /// True if clusters can go from one of these layers to the other as they are: both keep them
  /// plain, of one size, and in their own files. Either may have subclusters.
  public static boolean compatible(Qcow2Layer one, Qcow2Layer other) {
    return isPlain(one) && isPlain(other) && one.clusterSize() == other.clusterSize();
  }

  private static boolean isPlain(Qcow2Layer layer) {
    return layer.mappedStorage() == layer.storage();
  }

  /// Takes data clusters that lie side by side in the other layer's file. Returns how many bytes
  /// share their blocks with it now, so that no data moved.
  ///
  /// @param at cluster aligned
  /// @param length bytes; the last cluster is taken whole
  /// @param host offset in the other layer's file
  public long take(GuestOffset at, long length, Qcow2Layer from, long host) throws IOException {
    return placement().claim(at.bytes(), length, () -> copy(at.bytes(), length, from, host));
  }

  /// As [#take], where a guest may write to this layer. Empty, having taken nothing, if the layer
  /// holds a part of the range by now.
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
                  room -> shared[0] += room.copy(from.storage(), source) ? room.length() : 0);
    }
    return shared[0];
  }

  private Placement placement() throws IOException {
    return layer.changes().placement();
  }

  /// Writes data that was durable elsewhere in the place of what this layer holds: it is durable
  /// here before the index points to it. What the layer holds nothing for around it becomes zero,
  /// if no subcluster ends there.
  public void put(GuestOffset at, ByteBuffer data) throws IOException {
    long position = at.bytes();
    while (data.hasRemaining()) {
      // One cluster at a time: a change may end the epoch, and with it what was said of its order.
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

  /// Takes one compressed cluster. Returns its compressed bytes.
  ///
  /// @param at cluster aligned; compressed in `from`, by the same method as here
  public int takeCompressed(GuestOffset at, Qcow2Layer from) throws IOException {
    byte[] packed = packed(at, from);
    return change(tree -> {
      tree.compressed().replace(at.bytes(), ByteBuffer.wrap(packed));
      return packed.length;
    });
  }

  /// Gives up whole clusters, so that the layer holds nothing there and what lies beneath shows.
  ///
  /// @param at cluster aligned
  /// @param length a multiple of the cluster size
  public void drop(GuestOffset at, long length) throws IOException {
    change(tree -> {
      tree.zeros().drop(at.bytes(), at.bytes() + length);
      return true;
    });
  }

  /// Makes the file longer by so many bytes of data and their tables, as a hole: a program that
  /// opens it from now on knows of a place for all that may be taken in. [#cutTail] gives back what
  /// is not used.
  public void makeRoom(long dataBytes) throws IOException {
    Storage file = layer.storage();
    if (!file.capabilities().fixedSize()) {
      file.truncate(file.size() + dataBytes + layer.size() / MOST_TABLES + SPARE);
    }
  }

  /// Cuts off what lies behind the last cluster in use.
  public void cutTail() throws IOException {
    change(_ -> {
      layer.parts().flushOrder().commit();
      // What the commit freed is counted down durably before the file ends in front of it.
      layer.parts().flushOrder().commitCounts();
      layer.parts().cutTail();
      return true;
    });
  }

  /// Makes the index table for this place ahead, so that compressed clusters are packed densely.
  public void prepareTable(GuestOffset at) throws IOException {
    change(tree -> {
      tree.tables().ensureWritable(at.bytes());
      return true;
    });
  }

  /// Writes what the disk shows here already, read from a layer beneath, wherever this layer holds
  /// nothing; what it holds by now stays. Unlike what a guest writes, such data was durable before:
  /// a crash leaves it here or where it was. Returns the bytes written.
  ///
  /// @param below what shows where this layer holds nothing, for the rest of units that `src` does
  ///   not cover
  public long fill(GuestOffset at, ByteBuffer src, Below below) throws IOException {
    return placement().claim(at.bytes(), src.remaining(), () -> fillGaps(at.bytes(), src, below));
  }

  private long fillGaps(long from, ByteBuffer src, Below below) throws IOException {
    long filled = 0;
    for (long at = from; src.hasRemaining(); ) {
      long position = at;
      // The last cluster may reach behind the end of the disk.
      LayerExtent own = layer.lock().shared(() -> layer.map().extent(position, src.remaining()));
      long length = own.length();
      if (own.kind() == ExtentKind.NONE) {
        length =
            placement()
                .place(
                    at,
                    length,
                    room -> room.fill(src.slice(src.position(), (int) room.length()), below));
        filled += length;
      }
      src.position(src.position() + (int) length);
      at += length;
    }
    return filled;
  }

  /// What [#alone] runs.
  @FunctionalInterface
  public interface Step<T> {
    T run() throws IOException;
  }

  /// Runs a step that looks at this layer and then changes it. No other change comes in between:
  /// all of them wait, and so do reads. The step may read layers beneath this one.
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

  /// Bytes that the index of a layer gives to the compressed cluster at this guest offset.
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

  /// Guest bytes that one index table of a layer maps.
  public static long bytesPerTable(Qcow2Layer layer) {
    return layer.area().header().geometry().bytesPerL2Table();
  }

  /// True if a layer has an index table for this guest offset.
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

// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.BitmapException;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.image.qcow2.bitmap.LostBitmapsException;
import io.varve.image.qcow2.bitmap.internal.BitmapStore;
import io.varve.image.qcow2.format.BitmapDirectoryEntry;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The persistent dirty bitmaps of one image: which parts of the disk changed since a bitmap was
/// added or cleared. A backup program copies those parts alone.
///
/// ```java
/// layer.bitmaps().add("since-monday", DirtyBitmaps.defaultGranularity(layer.clusterSize()), true);
/// // ... the guest writes ...
/// for (DirtyRange r = bitmaps.next("since-monday", 0); r != null; r = bitmaps.next(name, r.end())) {
///   copy(r.start(), r.length());
/// }
/// ```
///
/// Every method is safe to call from any thread. Changes need a layer that is open for writing,
/// take its exclusive lock and are durable on return, except that an enabled bitmap is *in use* on
/// disk from the next change of the disk until it is stored: by the next operation here, or when
/// the layer is closed.
public final class DirtyBitmaps {
  private static final int CHUNK = 4096;

  private final Qcow2Layer layer;
  private final BitmapStore store;

  /// A range that a bitmap marks as changed.
  ///
  /// @param start guest offset in bytes
  /// @param length bytes, above zero
  public record DirtyRange(long start, long length) {
    public long end() {
      return start + length;
    }
  }

  DirtyBitmaps(Qcow2Layer layer, BitmapStore store) {
    this.layer = layer;
    this.store = store;
  }

  /// QEMU's default granularity: the cluster size, clamped to between 4 and 64 KiB.
  public static long defaultGranularity(int clusterSize) {
    return Math.clamp(clusterSize, 4096, 65536);
  }

  /// All bitmaps, in the order of the image.
  public List<BitmapState> list() {
    return store.list();
  }

  /// True if the image can have bitmaps at all: version 2 cannot.
  public boolean supported() {
    return layer.area().header().version() >= 3;
  }

  /// The space that these bitmaps need when fully allocated in an image with this cluster size.
  public long sizeIn(int clusterSize) {
    long directory = 0;
    long bytes = 0;
    for (BitmapState bitmap : store.list()) {
      long bits = Math.ceilDiv(layer.size(), bitmap.granularity());
      long clusters = Math.ceilDiv(Math.ceilDiv(bits, Byte.SIZE), (long) clusterSize);
      bytes += clusters * clusterSize + whole(clusters * Long.BYTES, clusterSize);
      int name = bitmap.name().getBytes(StandardCharsets.UTF_8).length;
      directory += BitmapDirectoryEntry.lengthFor(name);
    }
    return bytes + whole(directory, clusterSize);
  }

  private static long whole(long bytes, int clusterSize) {
    return Math.ceilDiv(bytes, (long) clusterSize) * clusterSize;
  }

  /// The first dirty range at or after `from`, or null.
  ///
  /// @throws BitmapException if there is no such bitmap, or it is inconsistent
  public @Nullable DirtyRange next(String name, long from) throws IOException {
    return layer
        .lock()
        .shared(() -> {
          long start = store.next(name, from, true);
          if (start < 0) {
            return null;
          }
          long end = store.next(name, start, false);
          return new DirtyRange(start, (end < 0 ? layer.size() : end) - start);
        });
  }

  /// Adds an empty bitmap.
  ///
  /// @param granularity bytes for each bit, a power of two from 512 to 2 GiB
  /// @param enabled let it record changes from now on
  /// @throws BitmapException if the name is taken, or a limit of the format or of QEMU would be
  ///   exceeded
  public void add(String name, long granularity, boolean enabled) throws IOException {
    add(name, granularity, enabled, Integer.MAX_VALUE);
  }

  /// Like [#add(String, long, boolean)], at a position in the list.
  ///
  /// @param position its index, clamped to the end of the list
  public void add(String name, long granularity, boolean enabled, int position) throws IOException {
    if (name.isEmpty()) {
      throw new BitmapException(layer.name(), "Bitmap name cannot be empty");
    }
    int bits = Long.numberOfTrailingZeros(granularity);
    if (Long.bitCount(granularity) != 1
        || bits < BitmapDirectoryEntry.MIN_GRANULARITY_BITS
        || bits > BitmapDirectoryEntry.MAX_GRANULARITY_BITS) {
      throw new BitmapException(layer.name(), "Granularity must be power of 2 and at least 512");
    }
    change(() -> store.add(name, bits, enabled, position));
  }

  /// Removes a bitmap, an inconsistent one too.
  public void remove(String name) throws IOException {
    change(() -> store.remove(name));
  }

  /// Clears all bits of a bitmap.
  public void clear(String name) throws IOException {
    change(() -> store.clear(name));
  }

  /// Lets a bitmap record changes.
  public void enable(String name) throws IOException {
    change(() -> store.enable(name, true));
  }

  /// Stops a bitmap from recording changes.
  public void disable(String name) throws IOException {
    change(() -> store.enable(name, false));
  }

  /// Marks a range as dirty in every enabled bitmap without writing it, as QEMU does after a failed
  /// write.
  public void touch(long start, long length) throws IOException {
    change(() -> store.record(start, length));
  }

  /// Why closing the layer lost the bitmaps, or null. Only set in QEMU layout mode, in which that
  /// does not fail the close.
  public @Nullable LostBitmapsException lost() {
    return store.lost();
  }

  /// Refuses a bitmap that is missing.
  public void requirePresent(String name) throws BitmapException {
    store.requirePresent(name);
  }

  /// Merges another bitmap of this image into `target`.
  public void merge(String target, String source) throws IOException {
    change(() -> store.merge(target, source));
  }

  /// Merges a bitmap of another image into `target`. The granularities may differ, the sizes of the
  /// disks may not.
  public void merge(String target, DirtyBitmaps from, String source) throws IOException {
    if (from.layer == layer) {
      merge(target, source);
      return;
    }
    from.requirePresent(source);
    change(() -> store.requireSound(target));
    List<DirtyRange> ranges = from.ranges(source, 0);
    change(() -> store.requireSize(from.layer.size()));
    while (!ranges.isEmpty()) {
      List<DirtyRange> part = ranges;
      change(() -> {
        for (DirtyRange range : part) {
          store.set(target, range.start(), range.end());
        }
      });
      ranges = from.ranges(source, part.getLast().end());
    }
    change(store::storeChanges);
  }

  /// Updates this layer's bitmaps so that it can replace adjacent layers of a chain: as the result
  /// of their merge, or as a new overlay of one layer. A QEMU may be reading the chain meanwhile.
  ///
  /// The layer gets each bitmap of the top layer, with the changes that all layers recorded under
  /// that name. If the record is incomplete, the bitmap is inconsistent or marks the whole disk as
  /// changed; a new overlay does not get an inconsistent one. A bitmap that the top layer lacks is
  /// removed if that is the active layer of a Varve disk, and otherwise becomes inconsistent.
  ///
  /// @param topFirst may include this layer; nothing may write to the others during the call
  public void inherit(List<Qcow2Layer> topFirst) throws IOException {
    Qcow2Layer top = topFirst.getFirst();
    if (store.isEmpty() && top.bitmaps().store.isEmpty()) {
      return;
    }
    // No VM runs on an active layer that is being merged into a lower one.
    boolean unused =
        top != layer
            && top.identity().filter(own -> own.role() == VarveIdentity.Role.ACTIVE).isPresent();
    List<BitmapStore> stores = topFirst.stream().map(each -> each.bitmaps().store).toList();
    change(() -> store.inherit(stores, !unused));
  }

  /// Stops recording until the layer is closed, so that the bitmaps stay exact and survive a crash.
  /// Use this only for changes that no reader of the disk can see, such as a merge.
  public void suspend() {
    store.suspend();
  }

  /// Removes all bitmaps, so that the next backup is a full one. Call this before a change that
  /// bitmaps cannot record, such as applying an internal snapshot.
  public void removeAll() throws IOException {
    if (!store.isEmpty()) {
      change(store::removeAll);
    }
  }

  private List<DirtyRange> ranges(String name, long from) throws IOException {
    List<DirtyRange> ranges = new ArrayList<>();
    DirtyRange range = next(name, from);
    while (range != null && ranges.size() < CHUNK) {
      ranges.add(range);
      range = next(name, range.end());
    }
    return ranges;
  }

  private interface Change {
    void run() throws IOException;
  }

  private void change(Change change) throws IOException {
    if (!layer.writable()) {
      throw new ReadOnlyImageException(
          layer.name() + ": the layer is open read-only; open it for writing to change bitmaps");
    }
    layer.lock().change(change::run);
  }
}

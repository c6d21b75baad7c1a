// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.bitmap.internal;

import io.varve.image.BitmapException;
import io.varve.image.ImageException;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.image.qcow2.bitmap.LostBitmapsException;
import io.varve.image.qcow2.format.BitmapDirectoryEntry;
import io.varve.image.qcow2.format.BitmapsExtension;
import io.varve.image.qcow2.format.Bytes;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.Limits;
import io.varve.image.qcow2.format.Qcow2FormatException;
import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// The bitmaps of one open image, in memory and on disk (see the package).
///
/// **Threads.** Every method takes this object's monitor. [#record] and reading may be called under
/// the layer's shared lock, all else needs the exclusive one.
public final class BitmapStore {
  private final Storage storage;
  private final Geometry geometry;
  private final @Nullable ImageParts parts;
  private final HeaderChange headerChange;
  private List<KeptBitmap> bitmaps = new ArrayList<>();
  private long diskSize;
  private @Nullable BitmapsExtension extension;

  /// Bitmaps that were removed in memory, but are still in the on-disk directory.
  private final List<KeptBitmap> removed = new ArrayList<>();

  private @Nullable LostBitmapsException lost;

  /// True while no bitmap is recording.
  private volatile boolean idle = true;

  private volatile boolean suspended;

  /// True if the directory must stay at its offset: see [#inherit].
  private boolean directoryPinned;

  /// Changes the first cluster of the image, durably.
  @FunctionalInterface
  public interface HeaderChange {
    void apply(UnaryOperator<HeaderArea> change) throws IOException;
  }

  /// The loaded bitmaps still have to be rewritten once, as QEMU does.
  private boolean again;

  private BitmapStore(
      Storage storage,
      Geometry geometry,
      long diskSize,
      @Nullable ImageParts parts,
      HeaderChange headerChange) {
    this.storage = storage;
    this.geometry = geometry;
    this.diskSize = diskSize;
    this.parts = parts;
    this.headerChange = headerChange;
  }

  /// Loads the image's bitmaps.
  ///
  /// @param area its header, whose autoclear bit shows whether the bitmaps are current
  /// @param diskSize the layer's virtual size
  /// @param parts null for an image that is open read-only
  /// @throws Qcow2FormatException CORRUPT if the bitmaps break the format's rules
  public static BitmapStore load(
      Storage storage,
      HeaderArea area,
      long diskSize,
      @Nullable ImageParts parts,
      HeaderChange change)
      throws IOException {
    Geometry geometry = area.header().geometry();
    BitmapStore store = new BitmapStore(storage, geometry, diskSize, parts, change);
    BitmapsExtension extension = area.bitmaps().orElse(null);
    if (extension != null) {
      store.extension = extension;
      store.bitmaps = new BitmapLoader(storage, geometry, diskSize).load(extension);
      store.requireRewritable();
      store.again = parts != null && parts.rules().qemuLayout();
      store.claimClusters();
      store.refreshIdle();
    }
    return store;
  }

  /// Varve sets flags in place, but QEMU rewrites the directory, and refuses if its length would
  /// change, as it does if a name contains NUL. This refuses the same images.
  private void requireRewritable() throws Qcow2FormatException {
    BitmapsExtension now = extension;
    if (parts == null || now == null || bitmaps.stream().allMatch(KeptBitmap::inconsistent)) {
      return;
    }
    long length = 0;
    for (KeptBitmap bitmap : bitmaps) {
      length += BitmapDirectoryEntry.lengthFor(bitmap.name.length());
    }
    if (length != now.directorySize()) {
      throw Qcow2FormatException.corrupt(
          "bitmap directory",
          now.directoryOffset(),
          "Can't update bitmap directory: Invalid argument",
          length + " bytes",
          now.directorySize() + " bytes");
    }
  }

  /// Registers the directory and the tables as metadata, for the overlap check.
  private void claimClusters() {
    BitmapsExtension now = extension;
    if (parts == null || now == null) {
      return;
    }
    claim(now.directoryOffset(), now.directorySize());
    for (KeptBitmap bitmap : bitmaps) {
      BitmapDirectoryEntry entry = bitmap.entry;
      if (entry != null) {
        claim(entry.tableOffset(), (long) entry.tableEntries() * Long.BYTES);
      }
    }
  }

  private void claim(long offset, long length) {
    if (parts != null) {
      parts.metadata().add(geometry.hostCluster(offset), geometry.clustersFor(length));
    }
  }

  private void refreshIdle() {
    idle = bitmaps.stream().noneMatch(KeptBitmap::recording);
  }

  /// All bitmaps, in the order of the directory.
  public synchronized List<BitmapState> list() {
    List<BitmapState> states = new ArrayList<>();
    for (KeptBitmap bitmap : bitmaps) {
      states.add(
          new BitmapState(
              bitmap.name.asText(),
              1L << bitmap.granularityBits,
              bitmap.enabled,
              bitmap.marked,
              bitmap.inconsistent()));
    }
    return states;
  }

  /// The directory of what was loaded.
  public synchronized List<BitmapDirectoryEntry> directory() {
    List<BitmapDirectoryEntry> entries = new ArrayList<>();
    for (KeptBitmap bitmap : bitmaps) {
      if (bitmap.entry != null) {
        entries.add(bitmap.entry);
      }
    }
    return entries;
  }

  public boolean isEmpty() {
    synchronized (this) {
      return bitmaps.isEmpty();
    }
  }

  /// Records that this range of the disk is about to change. On return the bits are set and the *in
  /// use* flags are durable.
  public void record(long at, long length) throws IOException {
    if (idle || length <= 0 || suspended) {
      return;
    }
    synchronized (this) {
      mark(false);
      for (KeptBitmap bitmap : bitmaps) {
        BitmapData data = bitmap.data;
        if (bitmap.enabled && data != null) {
          data.set(at, Math.min(at + length, diskSize));
        }
      }
    }
  }

  /// Stops recording until the image is closed.
  public void suspend() {
    suspended = true;
  }

  /// Sets the *in use* flag on disk for the bitmaps that are about to change. Each is a 4-byte
  /// write within one sector.
  private void mark(boolean all) throws IOException {
    BitmapsExtension now = extension;
    if (now == null) {
      return;
    }
    List<KeptBitmap> fresh = new ArrayList<>();
    for (KeptBitmap bitmap : bitmaps) {
      BitmapDirectoryEntry entry = bitmap.entry;
      if (!bitmap.marked && entry != null && (all || bitmap.recording())) {
        ByteBuffer flags = ByteBuffer.allocate(Integer.BYTES);
        flags.putInt(0, entry.flags() | BitmapDirectoryEntry.IN_USE);
        long at = now.directoryOffset() + bitmap.entryAt + BitmapDirectoryEntry.FLAGS_AT;
        storage.write(at, flags);
        fresh.add(bitmap);
      }
    }
    if (!fresh.isEmpty()) {
      requireParts().flushOrder().barrier();
      fresh.forEach(bitmap -> bitmap.marked = true);
    }
  }

  private ImageParts requireParts() {
    return java.util.Objects.requireNonNull(parts);
  }

  /// The first byte at or after `from` that is dirty, or clean, in this bitmap; -1 if there is
  /// none.
  public synchronized long next(String name, long from, boolean dirty) throws IOException {
    return requireData(find(name)).next(from, dirty);
  }

  private KeptBitmap find(String name) throws BitmapException {
    Bytes bytes = Bytes.utf8(name);
    for (KeptBitmap bitmap : bitmaps) {
      if (bitmap.name.equals(bytes)) {
        return bitmap;
      }
    }
    throw BitmapException.notFound(storage.name(), name);
  }

  private BitmapData requireData(KeptBitmap bitmap) throws BitmapException {
    BitmapData data = bitmap.data;
    if (data == null) {
      throw BitmapException.inconsistent(storage.name(), bitmap.name.asText());
    }
    return data;
  }

  /// Adds an empty bitmap.
  ///
  /// @param position its index in the list
  public synchronized void add(String name, int granularityBits, boolean enabled, int position)
      throws IOException {
    Bytes bytes = Bytes.utf8(name);
    if (bitmaps.stream().anyMatch(bitmap -> bitmap.name.equals(bytes))) {
      throw new BitmapException(storage.name(), "Bitmap already exists: " + name);
    }
    requireCapacity(name, bytes, granularityBits);
    KeptBitmap bitmap = new KeptBitmap(bytes, granularityBits, enabled, emptyData(granularityBits));
    bitmaps.add(Math.min(position, bitmaps.size()), bitmap);
    storeOrUndo(() -> bitmaps.remove(bitmap));
  }

  private void requireCapacity(String name, Bytes bytes, int granularityBits)
      throws BitmapException {
    long directory = BitmapDirectoryEntry.lengthFor(bytes.length());
    for (KeptBitmap bitmap : bitmaps) {
      directory += BitmapDirectoryEntry.lengthFor(bitmap.name.length());
    }
    long pieces = BitmapData.piecesFor(diskSize, granularityBits, geometry);
    if (requireParts().version() < 3) {
      throw cannot(name, "Cannot store dirty bitmaps in qcow2 v2 files");
    }
    if (bytes.length() > Limits.MAX_BITMAP_NAME) {
      throw cannot(name, "Name length exceeds maximum (" + Limits.MAX_BITMAP_NAME + " characters)");
    }
    if (pieces > mostPieces()) {
      throw cannot(name, "Too much space will be occupied by the bitmap. Use larger granularity");
    }
    if (bitmaps.size() >= Limits.MAX_BITMAPS) {
      throw cannot(name, "Maximum number of persistent bitmaps is already reached");
    }
    if (directory > Limits.MAX_BITMAP_DIRECTORY_BYTES) {
      throw cannot(name, "Not enough space in the bitmap directory");
    }
    if (pieces == 0) {
      throw cannot(name, "The disk has no size");
    }
  }

  private BitmapException cannot(String name, String why) {
    return BitmapException.notPersistent(storage.name(), name, why);
  }

  /// Removes a bitmap, an inconsistent one too.
  public synchronized void remove(String name) throws IOException {
    KeptBitmap bitmap = find(name);
    int index = bitmaps.indexOf(bitmap);
    bitmaps.remove(index);
    removed.add(bitmap);
    storeOrUndo(() -> {
      bitmaps.add(index, bitmap);
      removed.remove(bitmap);
    });
  }

  /// Clears all bits of a bitmap.
  public synchronized void clear(String name) throws IOException {
    KeptBitmap bitmap = find(name);
    BitmapData before = requireData(bitmap);
    bitmap.data = before.cleared();
    storeOrUndo(() -> bitmap.data = before);
  }

  /// Lets a bitmap record changes, or not.
  public synchronized void enable(String name, boolean enabled) throws IOException {
    KeptBitmap bitmap = find(name);
    requireData(bitmap);
    boolean before = bitmap.enabled;
    bitmap.enabled = enabled;
    storeOrUndo(() -> bitmap.enabled = before);
  }

  /// Merges another bitmap of this image into a bitmap.
  public synchronized void merge(String name, String source) throws IOException {
    KeptBitmap from = find(source);
    BitmapData target = requireData(find(name));
    BitmapData bits = requireData(from);
    if (bits != target) {
      addTo(target, from);
      storeChanges();
    }
  }

  /// Sets the bits of one of this image's bitmaps in `target`, up to the end of the smaller disk.
  synchronized void addTo(BitmapData target, KeptBitmap source) throws IOException {
    BitmapData bits = requireData(source);
    for (long at = bits.next(0, true); at >= 0; ) {
      long end = bits.next(at, false);
      target.set(at, Math.min(end < 0 ? diskSize : end, target.diskSize()));
      at = end < 0 ? -1 : bits.next(end, true);
    }
  }

  /// Stores the [BitmapUnion] of adjacent layers.
  ///
  /// @param topFirst may include this store; the others must not change during the call
  /// @param shared true if a QEMU may have the image open read-only. It reads the directory again
  ///   for each query, at the offset and with the length that it first saw. The directory then
  ///   stays in place and only grows, and stale bitmaps become inconsistent instead of being
  ///   removed
  public synchronized void inherit(List<BitmapStore> topFirst, boolean shared) throws IOException {
    directoryPinned |= shared;
    BitmapUnion union = new BitmapUnion(this, topFirst);
    List<KeptBitmap> added = union.update();
    List<KeptBitmap> stale = union.stale();
    if (shared) {
      stale.forEach(bitmap -> bitmap.data = null);
    }
    replace(shared ? List.of() : stale, added);
  }

  /// Atomically removes all bitmaps.
  public synchronized void removeAll() throws IOException {
    replace(List.copyOf(bitmaps), List.of());
  }

  private void replace(List<KeptBitmap> gone, List<KeptBitmap> added) throws IOException {
    List<KeptBitmap> before = new ArrayList<>(bitmaps);
    bitmaps.removeAll(gone);
    bitmaps.addAll(added);
    removed.addAll(gone);
    storeOrUndo(() -> {
      bitmaps = before;
      removed.removeAll(gone);
    });
  }

  synchronized List<KeptBitmap> bitmaps() {
    return List.copyOf(bitmaps);
  }

  synchronized BitmapData emptyData(int granularityBits) {
    return BitmapData.empty(storage, geometry, granularityBits, diskSize);
  }

  /// Refuses a bitmap that is missing.
  public synchronized void requirePresent(String name) throws BitmapException {
    find(name);
  }

  /// Refuses a bitmap that is missing or inconsistent.
  public synchronized void requireSound(String name) throws BitmapException {
    requireData(find(name));
  }

  /// Refuses to merge a bitmap for a disk of another size.
  public synchronized void requireSize(long sourceSize) throws BitmapException {
    if (sourceSize != diskSize) {
      throw new BitmapException(
          storage.name(),
          "Bitmaps are of different sizes (destination size is %d, source size is %d) and can't be merged"
              .formatted(diskSize, sourceSize));
    }
  }

  /// Sets the bits of a range; [#store] writes them.
  public synchronized void set(String name, long from, long to) throws IOException {
    requireData(find(name)).set(from, Math.min(to, diskSize));
  }

  private void storeOrUndo(Runnable takeBack) throws IOException {
    try {
      storeChanges();
    } catch (IOException e) {
      takeBack.run();
      refreshIdle();
      throw e;
    }
  }

  /// Refuses a resize if any bitmap is inconsistent.
  public synchronized void requireResizable() throws BitmapException {
    for (KeptBitmap bitmap : bitmaps) {
      requireData(bitmap);
    }
  }

  /// Call before the virtual size changes on disk, because a stored table is valid for only one
  /// size.
  public synchronized void beforeResize() throws IOException {
    mark(true);
  }

  /// Call with the size that the header now has. [#store] then writes matching tables.
  public synchronized void resized(long newSize) throws IOException {
    if (newSize == diskSize) {
      return;
    }
    diskSize = newSize;
    for (KeptBitmap bitmap : bitmaps) {
      BitmapData data = bitmap.data;
      long pieces = BitmapData.piecesFor(newSize, bitmap.granularityBits, geometry);
      bitmap.data = null;
      if (data != null && pieces > 0 && pieces <= mostPieces()) {
        data.resize(newSize);
        bitmap.data = data;
      }
    }
    refreshIdle();
  }

  private long mostPieces() {
    return BitmapDirectoryEntry.MAX_BITMAP_BYTES >>> geometry.clusterBits();
  }

  /// Stores changes immediately, except in QEMU layout mode, which defers that until the image is
  /// closed.
  public synchronized void storeChanges() throws IOException {
    refreshIdle();
    if (parts == null || !parts.rules().qemuLayout()) {
      store();
    }
  }

  /// Stores all bitmaps durably. A failure leaves the stored ones unchanged.
  public synchronized void store() throws IOException {
    refreshIdle();
    touchAsQemu();
    if (parts == null || removed.isEmpty() && bitmaps.stream().noneMatch(KeptBitmap::unsaved)) {
      return;
    }
    parts.prepare();
    BitmapWriter writer =
        new BitmapWriter(parts, directoryPinned && removed.isEmpty() ? extension : null);
    BitmapsExtension next;
    try {
      next = writer.write(bitmaps);
      parts.flushOrder().commitCounts();
    } catch (IOException e) {
      writer.undo(e);
      throw parts.rules().qemuLayout()
          ? new LostBitmapsException(storage.name(), writer.step(), e)
          : e;
    } catch (RuntimeException e) {
      writer.undo(e);
      throw e;
    }
    try {
      writer.overwriteDirectory();
      headerChange.apply(area -> area.withBitmaps(next));
    } catch (ImageException e) {
      if (writer.isInPlace()) {
        parts.flushOrder().breakOff(e);
      } else {
        writer.undo(e);
      }
      throw e;
    } catch (IOException e) {
      // Whether the header names the old directory or the new one is unknown.
      parts.flushOrder().breakOff(e);
      throw e;
    }
    writer.finish(bitmaps, removed, extension);
    extension = next;
    removed.clear();
    parts.flushOrder().commit();
  }

  /// Like [#store], before the image is closed. In QEMU layout mode, a failure to write the bitmaps
  /// is reported by [#lost] instead of being thrown.
  public synchronized void storeLast() throws IOException {
    try {
      store();
    } catch (LostBitmapsException e) {
      lost = e;
      mark(true);
    }
  }

  /// Why the bitmaps were lost when the image was closed, null if they were not.
  public synchronized @Nullable LostBitmapsException lost() {
    return lost;
  }

  /// QEMU rewrites all bitmaps of an image that it opened for writing, even unchanged ones.
  private void touchAsQemu() throws IOException {
    if (!again) {
      return;
    }
    again = false;
    for (KeptBitmap bitmap : bitmaps) {
      if (bitmap.data != null) {
        bitmap.data.touch();
      }
    }
  }
}

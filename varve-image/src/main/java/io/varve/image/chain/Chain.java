// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.ffi.IoVector;
import io.varve.image.BackingChainException;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.Preallocation;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.WritableLayer;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.io.ChainIo;
import io.varve.image.chain.map.PageSource;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/// A virtual disk: an active layer and its backing chain. Only the chain reads across layers; a
/// layer has no access to its backing file.
///
/// ```java
/// try (Chain disk = Chain.open(path, LayerFormat.QCOW2, ChainOptions.readWrite(gate))) {
///   disk.write(GuestOffset.of(4096), bytes);
///   disk.flush();
/// }
/// ```
///
/// The backing layers are frozen, and must not be modified while they are in a chain. Reads locate
/// their data in the merged chain map ([io.varve.image.chain.map]), so they cost the same at any
/// depth. [ChainOptions] limits the map's memory and the number of open files.
///
/// **Threads.** Thread-safe. A read sees every write that returned before it began. Concurrent
/// overlapping writes may be interleaved by sector.
///
/// **Durability.** Changes are durable after the next [#flush()]; see [WritableLayer]. Closing
/// flushes.
public final class Chain implements Closeable {
  private static final long AT_ONCE = 1L << 30;

  /// Held shared to modify the active layer, and exclusively to add an overlay or close the chain.
  /// Acquired before any layer's lock.
  private final ReentrantReadWriteLock gate = new ReentrantReadWriteLock();

  private final ChainLayers layers;
  private final LayersBelow disk;
  private final LayersBelow beneath;
  private final ChainDataPath io;

  /// Set under the gate, so that no change begins after.
  private volatile boolean closed;

  private Chain(ChainLayers layers) {
    this.layers = layers;
    this.disk = new LayersBelow(layers, false);
    this.beneath = new LayersBelow(layers, true);
    this.io = new ChainDataPath(this, gate, layers, disk);
  }

  /// Opens an image with its backing chain.
  ///
  /// **Locks.** QEMU's image locks are held on the active layer and on every open backing layer.
  /// Like QEMU, this locks all layers if there are at most [ChainOptions#openLayers()] and no chain
  /// index was used.
  ///
  /// A layer is opened lazily if it came from the chain index or was evicted. It is then compared
  /// with the file that the map was built from: a modified file causes the map to be rebuilt, and a
  /// different layer is an error. The caller must keep other writers away from unlocked layers. In
  /// a pool, frozen files are read-only and merges lock the family.
  ///
  /// @param top the active layer
  /// @param format its format, as the caller declares it; the file is never probed
  /// @throws io.varve.image.BackingChainException if a backing file is missing, refused by the
  ///   gate, names no format, is of another format, or the chain loops or is too deep
  /// @throws io.varve.image.ImageInUseException if another process holds a file of the chain
  public static Chain open(Path top, LayerFormat format, ChainOptions options) throws IOException {
    ChainLayers layers = ChainOpener.open(top, format, options);
    Chain chain = new Chain(layers);
    if (!chain.writable() && chain.mapped()) {
      layers.mapActive(layers.opening().slot(chain.top(), null, top, top));
    }
    return chain;
  }

  /// Creates a chain from open layers, and takes ownership of them. Backing layers must no longer
  /// be modified unless they are open for writing, in which case the chain uses no map.
  ///
  /// @param topFirst at least one layer, the active one first
  public static Chain of(List<Layer> topFirst) {
    if (topFirst.isEmpty()) {
      throw new IllegalArgumentException("a chain has at least one layer");
    }
    LayerOpening opening = new LayerOpening(ChainOptions.readOnly(OpenGate.closed()));
    List<LayerSlot> slots =
        topFirst.stream()
            .skip(1)
            .map(layer -> LayerSlot.fixed(layer, layer.writable(), opening.pool()))
            .toList();
    Layer top = topFirst.getFirst();
    int unitBits = ChainLayers.unitBitsFor(topFirst.get(Math.min(1, slots.size())));
    ChainLayers layers = ChainLayers.of(top, null, slots, unitBits, PageSource.NONE, opening);
    Chain chain = new Chain(layers);
    if (!top.writable() && chain.mapped()) {
      layers.mapActive(LayerSlot.fixed(top, false, opening.pool()));
    }
    return chain;
  }

  /// Returns the layers, the active one first. This opens all of them and pins them for as long as
  /// they are in the chain, so prefer [#read] and [#where] for access to data.
  public List<Layer> layers() throws IOException {
    return layers(Integer.MAX_VALUE);
  }

  /// Like [#layers()], but opens and returns only the newest `most` layers.
  public List<Layer> layers(int most) throws IOException {
    ChainState now = layers.now();
    List<Layer> open = new ArrayList<>();
    if (!now.whole() && most > 0) {
      open.add(top());
    }
    for (LayerSlot slot : now.frozen().slots()) {
      if (open.size() >= most) {
        break;
      }
      open.add(slot.pin());
    }
    return open;
  }

  /// The layer at a depth, 0 for the active one. It stays open as long as it is part of the chain.
  public Layer layer(int depth) throws IOException {
    FrozenPath path = layers.now().frozen();
    return depth < path.firstDepth() ? top() : path.slot(depth - path.firstDepth()).pin();
  }

  /// True if [#where] uses the chain map, and so costs the same at any depth. False if it searches
  /// layer by layer, because the layers are few or may change.
  public boolean mapped() {
    return layers.map().serves(layers.now().frozen());
  }

  /// Number of layers, the active one included. Opens none.
  public int depth() {
    FrozenPath path = layers.now().frozen();
    return path.firstDepth() + path.length();
  }

  /// The active layer.
  public Layer top() {
    return Objects.requireNonNull(layers.now().top());
  }

  /// The backing chain of the active layer.
  public Below below() {
    return from(1);
  }

  /// The layers at and below a depth; the whole chain for 0.
  LayersBelow from(int depth) {
    if (depth == 0) {
      return disk;
    }
    int first = layers.now().frozen().firstDepth();
    return depth == first ? beneath : new LayersBelow(layers.from(depth - first), false);
  }

  /// Size of the disk, bytes.
  public long size() {
    return top().size();
  }

  public boolean writable() {
    return top().writable();
  }

  /// Fills `dst`; the range must be inside the disk.
  public void read(GuestOffset at, ByteBuffer dst) throws IOException {
    requireInside(at, dst.remaining());
    disk.read(at, dst);
  }

  /// Writes all of `src`; the range must be inside the disk.
  public void write(GuestOffset at, ByteBuffer src) throws IOException {
    requireInside(at, src.remaining());
    change(at.bytes(), src.remaining(), () -> active().write(at, src, beneath));
  }

  /// Fills the buffers in order with consecutive bytes of the disk. Direct buffers need one system
  /// call for each contiguous range of a file.
  public void read(GuestOffset at, ByteBuffer[] targets) throws IOException {
    IoVector target = IoVector.of(targets);
    io.read(at.bytes(), target);
    target.consume();
  }

  /// Writes the remaining bytes of the buffers consecutively, like [#read(GuestOffset,
  /// ByteBuffer[])]. After a failure, any part of them may have been written.
  public void write(GuestOffset at, ByteBuffer[] sources) throws IOException {
    IoVector source = IoVector.of(sources);
    change(
        at.bytes(),
        source.length(),
        () -> {
          requireInside(at, source.length());
          ChainDataPath.write(active(), at.bytes(), source, beneath);
        });
    source.consume();
  }

  /// True if the active layer bypasses the page cache; see [ChainOptions#withDirectIo].
  public boolean directIo() {
    return io.isDirect();
  }

  /// Internal to this library.
  @SuppressWarnings("exports")
  public ChainIo io() {
    return io;
  }

  private void change(long offset, long length, Step step) throws IOException {
    try {
      admitted(step);
    } finally {
      io.changed(offset, length);
    }
  }

  private interface Step {
    void run() throws IOException;
  }

  /// Runs a step under the shared gate, so that no overlay is added and the chain is not closed
  /// meanwhile.
  private void admitted(Step step) throws IOException {
    gate.readLock().lock();
    try {
      requireOpen();
      step.run();
    } finally {
      gate.readLock().unlock();
    }
  }

  private interface RangeChange {
    void on(WritableLayer active, GuestOffset from, long length) throws IOException;
  }

  /// Modifies a long range in parts, so that it does not delay adding an overlay.
  private void changeRange(GuestOffset at, long length, RangeChange change) throws IOException {
    requireInside(at, length);
    long end = at.bytes() + length;
    long next = at.bytes();
    do {
      long from = next;
      long to = Math.min(end, (from / AT_ONCE + 1) * AT_ONCE);
      change(from, to - from, () -> change.on(active(), GuestOffset.of(from), to - from));
      next = to;
    } while (next < end);
  }

  /// Copy-on-read: copies the backing data of a range into the active layer, in whole clusters or
  /// subclusters. Skips zeros and ranges that the active layer holds, so a concurrent write is
  /// never lost. Returns the bytes copied, which is 0 unless the active layer is qcow2.
  public long keep(GuestOffset at, long length) throws IOException {
    requireInside(at, length);
    gate.readLock().lock();
    try {
      return active() instanceof Qcow2Layer layer
          ? new CopyUp(layer, beneath).copy(at.bytes(), length)
          : 0;
    } finally {
      gate.readLock().unlock();
    }
  }

  /// Makes the range read as zero.
  public void zero(GuestOffset at, long length, ZeroMode mode) throws IOException {
    changeRange(at, length, (active, from, part) -> active.zero(from, part, mode, beneath));
  }

  /// Discards a range; see [WritableLayer#discard].
  public void discard(GuestOffset at, long length) throws IOException {
    changeRange(at, length, (active, from, part) -> active.discard(from, part, beneath));
  }

  /// Makes all changes durable that returned before this call, including those in layers that have
  /// since been frozen.
  public void flush() throws IOException {
    WritableLayer active = active();
    for (WritableLayer layer : layers.settling()) {
      flush(layer);
    }
    flush(active);
  }

  /// Ignores the failure of a layer that was frozen concurrently, because it is already durable.
  private void flush(WritableLayer layer) throws IOException {
    try {
      layer.flush();
    } catch (IOException e) {
      if (layer == top() || layers.settling().contains(layer)) {
        throw e;
      }
    }
  }

  /// Sets the virtual size, a multiple of 512 bytes. An added range reads as zeros. Backing layers
  /// are not resized.
  public void resize(long newSize) throws IOException {
    resize(newSize, Preallocation.OFF);
  }

  /// Like [#resize(long)], and preallocates the added range.
  public void resize(long newSize, Preallocation ahead) throws IOException {
    change(0, Long.MAX_VALUE, () -> active().resize(newSize, beneath, ahead));
  }

  /// Returns the extent at the start of a range, with the layer and host offset that hold it.
  ///
  /// If the chain is longer than [ChainOptions#openLayers()], the returned layer may be closed at
  /// any time. Use its name, but do not read from it.
  ///
  /// @param maxLength bytes, above zero; the result may cover less
  public ChainExtent where(GuestOffset at, long maxLength) throws IOException {
    if (maxLength <= 0) {
      throw new IllegalArgumentException("a range has at least one byte");
    }
    requireInside(at, 1);
    long length = Math.min(maxLength, size() - at.bytes());
    return disk.where(at.bytes(), length);
  }

  /// True if the range reads as zero by the indexes alone.
  public boolean readsAsZero(GuestOffset at, long length) throws IOException {
    requireInside(at, length);
    return disk.readsAsZero(at, length);
  }

  /// Freezes the active layer, and switches to an existing empty overlay of it. Writes wait only
  /// for a reference to be swapped, and reads do not wait. The old layer is then flushed, and its
  /// image lock is downgraded to a reader's.
  ///
  /// On return, all earlier writes are durable in the old layer. If that file could not be closed
  /// cleanly, a notice is sent ([ChainOptions#withNotices]); it may have leaked clusters or lost
  /// its dirty bitmaps.
  ///
  /// After an exception, [#top()] shows whether the switch happened. It did if flushing the old
  /// layer failed. The disk then uses the overlay, all later flushes fail, and the old layer keeps
  /// its write lock.
  ///
  /// @param overlay a qcow2 file that is backed by the current active layer
  /// @throws BackingChainException if it has another backing file, or this chain was created by
  ///   [#of]
  public void addOverlay(Path overlay) throws IOException {
    try (NextLayer next = openNext(overlay)) {
      next.putOnTop();
      next.settle();
    }
  }

  /// Opens and validates an overlay, as the first phase of [#addOverlay(Path)]. Separate phases let
  /// several disks switch atomically.
  public NextLayer openNext(Path overlay) throws IOException {
    Path old = layers.now().topPath();
    if (old == null) {
      throw new BackingChainException(
          top().name() + ": the chain was made of open layers: give it an open overlay");
    }
    return new NextLayer(this, layers, old, overlay);
  }

  /// Like [#addOverlay(Path)], for a chain of open layers. The old layer stays open as it is; it
  /// must no longer be modified.
  public void addOverlay(Layer overlay) throws IOException {
    settle(putOnTop(overlay, null, null).openLayer());
  }

  /// Makes `next` the active layer. Blocks writes briefly, and does no I/O.
  LayerSlot putOnTop(Layer next, @Nullable Path base, @Nullable Path path) throws IOException {
    gate.writeLock().lock();
    try {
      requireOpen();
      Path active = layers.now().topPath();
      if (base != null && !base.equals(active)) {
        throw new BackingChainException(
            "%s: its backing file is %s, but the active layer is now %s"
                .formatted(next.name(), base, active));
      }
      return layers.putOnTop(next, path);
    } finally {
      gate.writeLock().unlock();
    }
  }

  /// Makes a newly frozen layer durable, without blocking writes.
  void settle(Layer layer) throws IOException {
    if (layer instanceof WritableLayer written && layers.settling().contains(written)) {
      written.flushLast();
      layers.settling().remove(written);
    }
  }

  /// Notifies the chain that the frozen layers `gone` have been merged, up or down, into the
  /// adjacent layer `into`. The disk's content is unchanged. They are removed atomically, because
  /// the merged file is valid only on the backing file of the lowest one. Map entries for these
  /// layers are rebuilt lazily, page by page; all others are kept.
  ///
  /// On return, the old descriptors are closed, so `gone` can be deleted, and reads in flight have
  /// completed or will be retried. `into` may be the active layer. If that is writable, the merge
  /// must have used this chain's instance of it.
  ///
  /// If this throws, the chain keeps reading from the files that it has open.
  ///
  /// @param gone layers that are no longer in this chain are ignored
  /// @param into is reopened. If `gone` is empty, it is a backing file that a copy has replaced
  /// @throws IllegalArgumentException if they and `into` are not adjacent in this chain
  public synchronized void layersReplaced(Collection<Path> gone, Path into) throws IOException {
    admitted(() -> closeLayers(layers.merge(gone, into)));
  }

  /// Notifies the chain that a layer has been flattened: it holds all its data, and has no backing
  /// file. The layers below it are closed on return, as by [#layersReplaced].
  ///
  /// @throws IllegalArgumentException if it is not a layer of this chain
  public synchronized void standsAlone(Path file) throws IOException {
    admitted(() -> closeLayers(layers.endAt(file)));
  }

  /// Runs outside the lock of [ChainLayers], because closing waits for reads that may need it.
  private void closeLayers(List<? extends Closeable> gone) throws IOException {
    ChainOpener.closeAll(gone);
    layers.shareCaches();
  }

  /// Opens and pins those of these files that are backing layers, so that reads continue while the
  /// last step of a merge renames or unlinks them. Follow it with [#layersReplaced] or [#letClose].
  public void keepOpen(Collection<Path> files) throws IOException {
    admitted(() -> layers.keepOpen(files));
  }

  /// Undoes [#keepOpen] if the files were not replaced.
  public void letClose(Collection<Path> files) {
    layers.letClose(files);
  }

  private void requireOpen() throws ClosedChannelException {
    if (closed) {
      throw new ClosedChannelException();
    }
  }

  private WritableLayer active() throws IOException {
    requireOpen();
    Layer seen = top();
    if (seen instanceof WritableLayer layer && layer.writable()) {
      return layer;
    }
    if (seen != top()) {
      return active();
    }
    throw new ReadOnlyImageException(seen.name() + ": the disk is open read-only");
  }

  void requireInside(GuestOffset at, long length) throws ClosedChannelException {
    requireOpen();
    if (length < 0 || at.bytes() > size() || length > size() - at.bytes()) {
      throw new IllegalArgumentException(
          "%s: range of %d bytes at %#x is outside the disk of %d bytes"
              .formatted(top().name(), length, at.bytes(), size()));
    }
  }

  /// Flushes the active layer and closes every file. All are closed even if one fails. Every call
  /// that comes later is refused.
  @Override
  public void close() throws IOException {
    gate.writeLock().lock();
    try {
      closed = true;
    } finally {
      gate.writeLock().unlock();
    }
    io.changed(0, Long.MAX_VALUE);
    ChainOpener.close(top(), layers.now().frozen().slots(), layers.map().source());
  }
}

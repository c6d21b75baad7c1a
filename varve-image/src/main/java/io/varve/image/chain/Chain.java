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

/// A disk as a guest sees it: an active layer over its bases. Only the chain reads through layers;
/// a layer does not know what lies beneath it.
///
/// ```java
/// try (Chain disk = Chain.open(path, LayerFormat.QCOW2, ChainOptions.readWrite(gate))) {
///   disk.write(GuestOffset.of(4096), bytes);
///   disk.flush();
/// }
/// ```
///
/// The layers beneath the active one are frozen: nobody changes them while they are in a chain.
/// They are read through one map ([io.varve.image.chain.map]), so that a read costs the same at any
/// depth; [ChainOptions] bounds its memory and the number of files that are open at a time.
///
/// **Threads.** Any thread, at the same time. A read sees every write that returned before it
/// began. Ranges that are written at the same time end as a mix of both, sector by sector.
///
/// **Durability.** As [WritableLayer] says: durable after the next [#flush()]. Closing flushes.
public final class Chain implements Closeable {
  private static final long AT_ONCE = 1L << 30;

  /// Changes of the active layer share it; the caller that puts another layer on top has it alone.
  /// Taken before the lock of any layer.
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

  /// Opens an image with all its bases.
  ///
  /// **Locks.** QEMU's image locks are held on the active layer, and on every base that is open. A
  /// chain no longer than [ChainOptions#openLayers()] that was walked holds them all, as QEMU does.
  /// A base that is opened late, because a side file knew the chain or because it was closed to
  /// make room, is compared with what the map was made from; a map that does not fit is made anew,
  /// and a file that is not the layer any more is an error. With fewer locks the caller keeps
  /// foreign writers away: in a pool, frozen files are read-only and merges lock the family.
  ///
  /// @param top the active layer
  /// @param format its format, as the caller knows it; the file is never probed
  /// @throws io.varve.image.BackingChainException if a base is missing, refused by the gate, names
  ///   no format, is of another format, or the chain loops or is too deep
  /// @throws io.varve.image.ImageInUseException if another process holds a file of the chain
  public static Chain open(Path top, LayerFormat format, ChainOptions options) throws IOException {
    ChainLayers layers = ChainOpener.open(top, format, options);
    Chain chain = new Chain(layers);
    if (!chain.writable() && chain.mapped()) {
      layers.mapActive(layers.opening().slot(chain.top(), null, top, top));
    }
    return chain;
  }

  /// A chain of layers that are open already; closing the chain closes them. Those beneath the
  /// first are not to be changed by anybody else from now on, unless they are open for writing:
  /// such a chain goes without a map.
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

  /// The layers, the active one first. Opens every one of them, and keeps it open as long as it is
  /// part of the chain: a caller that reads or asks for a range needs [#read] and [#where] alone.
  public List<Layer> layers() throws IOException {
    return layers(Integer.MAX_VALUE);
  }

  /// As [#layers()], but at most so many of them, the newest; opens no other.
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

  /// True if [#where] costs the same at any depth; false if it asks one layer after the other,
  /// because they are few or may change.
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

  /// What lies beneath the active layer.
  public Below below() {
    return from(1);
  }

  /// The layers from a depth on down, the whole chain for 0.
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

  /// Fills `dst`; the range must lie inside the disk.
  public void read(GuestOffset at, ByteBuffer dst) throws IOException {
    requireInside(at, dst.remaining());
    disk.read(at, dst);
  }

  /// Writes all of `src`; the range must lie inside the disk.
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

  /// No other layer gets on top meanwhile, and the chain is not closed.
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

  /// Changes a long range in parts, so that another layer may get on top in between.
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

  /// Copies what shows in this range from layers beneath into the active one, in whole units of
  /// that (clusters, or subclusters), so that it is read there from now on: copy on read. What the
  /// active layer holds by then stays; a write at the same time is never lost. Data alone is
  /// copied, no zeros. Returns the bytes copied; none if the active layer is not qcow2.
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

  /// Says that the guest no longer needs the range; see [WritableLayer#discard].
  public void discard(GuestOffset at, long length) throws IOException {
    changeRange(at, length, (active, from, part) -> active.discard(from, part, beneath));
  }

  /// Makes all changes durable that returned before this call, those in layers frozen since, too.
  public void flush() throws IOException {
    WritableLayer active = active();
    for (WritableLayer layer : layers.settling()) {
      flush(layer);
    }
    flush(active);
  }

  /// A layer that has frozen meanwhile is durable, and may refuse.
  private void flush(WritableLayer layer) throws IOException {
    try {
      layer.flush();
    } catch (IOException e) {
      if (layer == top() || layers.settling().contains(layer)) {
        throw e;
      }
    }
  }

  /// Sets the size of the disk, a multiple of 512 bytes; growth reads as zero. The bases keep
  /// theirs.
  public void resize(long newSize) throws IOException {
    resize(newSize, Preallocation.OFF);
  }

  /// As [#resize(long)], and sets something aside for the data to come in what the disk grows by.
  public void resize(long newSize, Preallocation ahead) throws IOException {
    change(0, Long.MAX_VALUE, () -> active().resize(newSize, beneath, ahead));
  }

  /// The layer that answers for the beginning of the range, and where it lies.
  ///
  /// The layer in the answer may be closed again to make room for others, if the chain has more of
  /// them than [ChainOptions#openLayers()]: ask it for its name, not for data.
  ///
  /// @param maxLength bytes, above zero; the answer may cover less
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

  /// Freezes the active layer and goes on with an empty overlay of it, which is on disk already.
  /// Changes wait while one reference is swapped, and reads for nothing. Then the old layer is
  /// flushed, and its image lock becomes that of a reader.
  ///
  /// If this returns, all that was written before lies durably in the old layer. Should that file
  /// not be left in order, the options' notices hear of it: it may hold clusters for nothing, or
  /// lose its dirty bitmaps.
  ///
  /// If it throws, [#top()] tells whether the overlay is a part of the disk. It is where the old
  /// layer could not be flushed: the disk goes on in it, no flush of the disk succeeds any more,
  /// and the old layer keeps its writer's lock.
  ///
  /// @param overlay a qcow2 file whose header names the present active file as its base
  /// @throws BackingChainException if it names another, or this chain was made of open layers
  public void addOverlay(Path overlay) throws IOException {
    try (NextLayer next = openNext(overlay)) {
      next.putOnTop();
      next.settle();
    }
  }

  /// Opens the overlay for an [#addOverlay(Path)] in steps, so that several disks can go on in new
  /// layers together, or none of them: what can be wrong with the file is found here.
  public NextLayer openNext(Path overlay) throws IOException {
    Path old = layers.now().topPath();
    if (old == null) {
      throw new BackingChainException(
          top().name() + ": the chain was made of open layers: give it an open overlay");
    }
    return new NextLayer(this, layers, old, overlay);
  }

  /// As [#addOverlay(Path)], for a chain of open layers. The old layer stays open as it is; nobody
  /// may change it any more.
  public void addOverlay(Layer overlay) throws IOException {
    settle(putOnTop(overlay, null, null).openLayer());
  }

  /// Puts a layer on top. Changes wait for it, and it waits for nothing.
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

  /// Makes a frozen layer durable, for which no change waits.
  void settle(Layer layer) throws IOException {
    if (layer instanceof WritableLayer written && layers.settling().contains(written)) {
      written.flushLast();
      layers.settling().remove(written);
    }
  }

  /// Says that the frozen layer `gone` has been merged into its neighbour `into`, in either
  /// direction: what it held lies in the other file now, and the disk reads the same. What the map
  /// knows of the two is asked anew, page by page, when it is next used; the rest stays.
  ///
  /// Both files are closed when this returns, so that the one can go; reads that were under way
  /// have ended or begin anew. `into` may be the active layer. Where that is written to, it must
  /// have taken the data as this chain has it open.
  ///
  /// If this throws, the chain reads on in the files that it has.
  ///
  /// @throws IllegalArgumentException if they are not neighbours in this chain
  public void layerReplaced(Path gone, Path into) throws IOException {
    layersReplaced(List.of(gone), into);
  }

  /// As [#layerReplaced], for several layers that became one with `into` in one merge. They leave
  /// together: what the merged file holds is right over what lay beneath all of them, and not over
  /// one of them.
  ///
  /// @param gone those that this chain has let go already are passed over
  /// @throws IllegalArgumentException if they and `into` do not lie one on the other in this chain
  public synchronized void layersReplaced(Collection<Path> gone, Path into) throws IOException {
    admitted(() -> letGo(layers.merge(gone, into)));
  }

  /// Says that the layer in this file stands alone: it holds all that showed through it, and its
  /// header names no base. The files beneath it are closed when this returns, as by
  /// [#layerReplaced].
  ///
  /// @throws IllegalArgumentException if it is no layer of this chain
  public synchronized void standsAlone(Path file) throws IOException {
    admitted(() -> letGo(layers.endAt(file)));
  }

  /// Outside the lock of the layers: closing waits for reads, which may need that lock.
  private void letGo(List<? extends Closeable> gone) throws IOException {
    ChainOpener.closeAll(gone);
    layers.shareCaches();
  }

  /// Opens those of these files that are layers beneath the active one, and keeps them open: they
  /// may then lose their names or get others, as in the last step of a merge, and every read goes
  /// on. Ends with [#layerReplaced] or [#letClose].
  public void keepOpen(Collection<Path> files) throws IOException {
    admitted(() -> layers.keepOpen(files));
  }

  /// Ends [#keepOpen] where the files have stayed in their places.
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

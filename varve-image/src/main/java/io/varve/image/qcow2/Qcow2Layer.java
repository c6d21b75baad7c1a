// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.Preallocation;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.WritableLayer;
import io.varve.image.qcow2.bitmap.internal.BitmapStore;
import io.varve.image.qcow2.compress.ClusterDecoder;
import io.varve.image.qcow2.compress.ClusterEncoder;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.RedoExtension;
import io.varve.image.qcow2.format.SnapshotTable;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.qcow2.io.ActiveTree;
import io.varve.image.qcow2.io.ClusterMap;
import io.varve.image.qcow2.io.ClusterReader;
import io.varve.image.qcow2.io.DataArea;
import io.varve.image.qcow2.io.DataPath;
import io.varve.image.qcow2.io.Emptier;
import io.varve.image.qcow2.io.FileEnd;
import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.qcow2.io.Preallocator;
import io.varve.image.qcow2.io.Resizer;
import io.varve.image.qcow2.io.WriteProtocol;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.FlushOrder;
import io.varve.image.qcow2.metadata.ImageDamage;
import io.varve.image.qcow2.metadata.MetadataCache;
import io.varve.image.qcow2.snapshot.SnapshotStore;
import io.varve.image.qcow2.steps.ProtocolChoice;
import io.varve.image.qcow2.steps.QemuEmptier;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// One qcow2 file, version 2 or 3.
///
/// **Threads.** Thread-safe; [LayerLock] lists what runs concurrently. Index changes are exclusive,
/// but an allocating write locks the index only briefly, to reserve and to publish. A thread that
/// holds a layer's lock may read its backing layers, but never an overlay
/// (docs/internals/lock-order.md).
///
/// **Durability.** See [WritableLayer]; [FlushOrder] arranges the order of disk writes.
public final class Qcow2Layer implements WritableLayer {
  private final Storage storage;
  private final DataArea data;
  private final ImageDamage damage;
  private final LayerLock lock;
  private final ClusterReader reader;
  private final MetadataCache cache;
  private final @Nullable ImageParts parts;
  private final @Nullable ActiveTree tree;
  private final @Nullable SnapshotStore store;
  private final @Nullable LayerFlushes flushes;
  private final @Nullable GuestChanges changes;
  private final BitmapStore bitmaps;
  private final ClusterMap map;
  private final FileEnd end;
  private final PreallocationGuess guess;
  private final LayerLog log;
  private final DataPath dataPath;
  private HeaderArea area;
  private volatile long size;
  private boolean closed;
  private volatile boolean frozen;

  Qcow2Layer(RedoRecovery.Result recovered, HeaderArea area, DataArea data, Qcow2Options options)
      throws IOException {
    Header header = area.header();
    this.storage = recovered.storage();
    this.log = new LayerLog(this, recovered);
    this.data = data;
    this.area = area;
    this.size = header.size() & -512L;
    WriteProtocol protocol = ProtocolChoice.of(storage);
    this.lock = new LayerLock(protocol.standstill());
    this.cache = protocol.cache(header.clusterSize(), options.cacheBytes());
    ClusterDecoder decoder = ClusterDecoder.of(header.compressionType(), storage.name());
    this.reader = protocol.reader(data, header.geometry(), decoder);
    EntryTable l1 = Qcow2Opener.activeL1(storage, header);
    this.end = new FileEnd(storage, header.geometry(), options.requireWhole());
    end.requireInFile("L1 table", header.l1Offset(), (long) header.l1Size() * Long.BYTES);
    this.guess = new PreallocationGuess(!options.writable());
    this.damage = new ImageDamage(storage.name(), options.notices());
    this.map = mapOf(l1);
    SnapshotTable.Loaded loaded = Qcow2Opener.snapshots(storage, header, options);
    if (options.writable()) {
      this.parts =
          Qcow2Opener.parts(protocol, storage, data, header, cache, l1, loaded, options, damage);
      Qcow2Opener.guardLuks(parts, area);
      end.attach(parts.allocator());
      this.tree = ActiveTree.of(parts, map, reader);
      this.store = new SnapshotStore(parts, tree, loaded);
      parts.overlaps().attachSnapshots(store::entries, store::tableBytes);
    } else {
      this.parts = null;
      this.tree = null;
      this.store = null;
    }
    this.bitmaps = Qcow2Opener.bitmaps(storage, area, parts, this::changeArea);
    this.flushes = parts == null ? null : new LayerFlushes(lock, parts);
    this.changes = flushes == null ? null : new GuestChanges(this, lock, bitmaps, flushes);
    this.dataPath = new LayerDataPath(this, log, bitmaps, parts);
  }

  /// Opens an image and takes ownership of `storage`: the layer closes it, also when opening fails.
  ///
  /// @throws io.varve.image.WrongFormatException if it is not qcow2
  /// @throws io.varve.image.UnsupportedImageException if it needs a feature that Varve lacks
  /// @throws io.varve.image.CorruptImageException if its header breaks the format's rules
  /// @throws ReadOnlyImageException if it is marked corrupt and `options` ask for writing
  /// @throws io.varve.image.UnreplayedWritesException see [RedoLogs]
  public static Qcow2Layer open(Storage storage, Qcow2Options options) throws IOException {
    DataArea data = null;
    try {
      RedoRecovery.Result recovered = RedoRecovery.run(storage, options);
      HeaderArea area = Qcow2Opener.prepare(recovered.storage(), recovered.area(), options);
      data = DataAreas.open(recovered.storage(), area, options);
      Qcow2Layer layer = new Qcow2Layer(recovered, area, data, options);
      layer.log.start(options);
      return layer;
    } catch (IOException | RuntimeException e) {
      try (storage) {
        if (data != null) {
          data.close();
        }
      } catch (IOException again) {
        e.addSuppressed(again);
      }
      throw e;
    }
  }

  ClusterMap mapOf(EntryTable l1) {
    return new ClusterMap(area.header(), cache, l1, end, damage);
  }

  @Override
  public String name() {
    return storage.name();
  }

  @Override
  public LayerFormat format() {
    return LayerFormat.QCOW2;
  }

  @Override
  public long size() {
    return size;
  }

  @Override
  public Optional<BackingReference> backing() {
    return lock.shared(() ->
        Optional.ofNullable(area.backingName())
            .filter(name -> !name.isEmpty())
            .map(name -> new BackingReference(name, area.backingFormat())));
  }

  @Override
  public boolean writable() {
    return parts != null && !frozen;
  }

  @Override
  public Storage storage() {
    return storage;
  }

  @Override
  public LayerExtent lookup(GuestOffset at, long maxLength) throws IOException {
    return lock.shared(() -> {
      damage.requireAlive();
      log.requireReadable();
      return map.extentWithin(size, at, maxLength);
    });
  }

  @Override
  public @Nullable LayerExtent peek(GuestOffset at, long maxLength) throws IOException {
    log.requireReadable();
    return lock.shared(() -> map.peek(at.bytes(), Math.min(maxLength, size - at.bytes())));
  }

  @Override
  public long readHeld(GuestOffset at, ByteBuffer dst) throws IOException {
    return lock.inData(() -> {
      requireInside(at.bytes(), dst.remaining());
      damage.requireAlive();
      log.requireReadable();
      return reader.readHeld(map, at.bytes(), dst);
    });
  }

  @Override
  public void write(GuestOffset at, ByteBuffer src, Below below) throws IOException {
    changes().write(at, src, below);
  }

  /// Replaces one whole guest cluster with compressed data, from an encoder that matches the
  /// image's compression type.
  ///
  /// @param at cluster aligned
  /// @param packed the compressed bytes, fewer than a cluster has
  public void writeCompressed(GuestOffset at, ByteBuffer packed) throws IOException {
    changes().writeCompressed(at, packed);
  }

  @Override
  public int clusterSize() {
    return area.header().clusterSize();
  }

  @Override
  public int subclusterSize() {
    return area.header().geometry().subclusterSize();
  }

  @Override
  public @Nullable Storage mappedStorage() {
    return data.encrypted() ? null : data.external() ? data.dataFile() : storage;
  }

  @Override
  public boolean seemsPreallocated() throws IOException {
    return lock.shared(
        () -> guess.isLikely(storage, HeaderFile.read(storage).header(), cache, damage));
  }

  /// An encoder for [#writeCompressed], for one thread; the caller closes it.
  public ClusterEncoder newEncoder() {
    return ClusterEncoder.of(area.header().compressionType());
  }

  @Override
  public void zero(GuestOffset at, long length, ZeroMode mode, Below below) throws IOException {
    changes().zero(at, length, mode, below);
  }

  @Override
  public void discard(GuestOffset at, long length, Below below) throws IOException {
    changes().discard(at, length, below);
  }

  private interface Change {
    void on(ActiveTree tree) throws IOException;
  }

  @Override
  public void flush() throws IOException {
    if (!frozen) {
      requireWritable();
      flushes().flush();
    }
  }

  @Override
  public void flushLast() throws IOException {
    if (!frozen) {
      requireWritable();
      // Nothing refers to the preallocated clusters, so the same flush can write their lowered
      // refcounts.
      releasePreallocated(() -> {});
      flush();
    }
  }

  @Override
  public void freeze() throws IOException {
    requireWritable();
    flushLast();
    releasePreallocated(bitmaps::storeLast);
    flushes()
        .stop(() -> {
          end.attach(null);
          damage.attachHeader(null);
          frozen = true;
          log.finish();
        });
  }

  private void releasePreallocated(LayerLock.Change last) throws IOException {
    lock.settle(() -> {
      last.run();
      parts().fresh().giveBack();
      return true;
    });
  }

  /// Grows the L1 table for this virtual size, as [#resize] does first, without changing the size.
  public void makeRoom(long newSize) throws IOException {
    bitmaps.requireResizable();
    exclusively(_ -> resizer().growTable(newSize));
  }

  @Override
  public void resize(long newSize, Below below) throws IOException {
    resize(newSize, below, Preallocation.OFF);
  }

  @Override
  public void resize(long newSize, Below below, Preallocation ahead) throws IOException {
    requireWritable();
    flushes().ahead();
    lock.change(() -> {
      Resizer resizer = resizer();
      resizer.requirePossible(newSize);
      if (newSize == size) {
        return;
      }
      bitmaps.requireResizable();
      resizer.growTable(newSize);
      bitmaps.beforeResize();
      try {
        resizer.change(size, newSize, below, ahead);
      } finally {
        size = parts().header().now().size() & -512L;
        bitmaps.resized(size);
      }
      bitmaps.storeChanges();
    });
  }

  /// Allocates a host cluster for every unallocated guest cluster.
  public void preallocate(Preallocation mode) throws IOException {
    exclusively(active -> {
      new Preallocator(parts(), active, mode).allocate(0, size);
      order().commit();
    });
  }

  /// Durably deallocates all guest clusters, which exposes the backing file. Internal snapshots
  /// keep their data.
  public void empty() throws IOException {
    exclusively(active -> {
      parts().fresh().giveBack();
      order().commit();
      if (!new QemuEmptier(parts(), active).empty(size, !bitmaps.isEmpty())) {
        new Emptier(parts(), active).empty();
      }
    });
  }

  private Resizer resizer() {
    return parts().protocol().resizer(parts(), tree());
  }

  private void exclusively(Change change) throws IOException {
    ActiveTree active = requireWritable();
    lock.change(() -> {
      order().requireIntact();
      change.on(active);
    });
  }

  /// The current header fields.
  public Qcow2Info info() throws IOException {
    return lock.shared(() -> Qcow2Info.of(HeaderFile.read(storage).header(), size, backing()));
  }

  /// How guest data is encrypted; empty if it is not. Needs no passphrase.
  public Optional<Qcow2Encryption> encryption() throws IOException {
    return lock.shared(() -> Qcow2Encryption.of(storage, area));
  }

  /// Varve's header extension; empty for an image created by another program.
  public Optional<VarveIdentity> identity() throws IOException {
    return lock.shared(() -> FormatErrors.identity(name(), area));
  }

  /// True if another program has opened this frozen layer for writing since it was frozen.
  public boolean isWorkedWith() throws IOException {
    return lock.shared(area::isWorkedWith);
  }

  /// Writes Varve's header extension durably. This layer's earlier changes become durable before
  /// it, and other processes' writes to the file together with it.
  public void setIdentity(VarveIdentity identity) throws IOException {
    requireWritable();
    UnaryOperator<HeaderArea> change = area -> area.withIdentity(identity);
    if (flushes().isUntouched()) {
      lock.change(() -> changeArea(change));
    } else {
      changeHeader(change);
    }
  }

  /// Durably clears the evidence that [#isWorkedWith] reports.
  public void reseal() throws IOException {
    changeHeader(HeaderArea::resealed);
  }

  /// Removes Varve's header extension durably.
  public void removeIdentity() throws IOException {
    changeHeader(area -> area.without(VarveIdentity.MAGIC));
  }

  /// Changes the backing file name durably (an unsafe rebase). This can change what the guest
  /// reads, so the caller is responsible for the content.
  public void setBacking(@Nullable BackingReference backing) throws IOException {
    String base = backing == null ? null : backing.name();
    String format = backing == null ? null : backing.format();
    changeHeader(area -> area.withBacking(base, format));
  }

  /// Changes the backing file name and Varve's extension atomically with respect to crashes.
  public void setBackingAndIdentity(@Nullable BackingReference backing, VarveIdentity identity)
      throws IOException {
    String base = backing == null ? null : backing.name();
    String format = backing == null ? null : backing.format();
    changeHeader(area -> area.withIdentity(identity).withBacking(base, format));
  }

  private void changeHeader(UnaryOperator<HeaderArea> change) throws IOException {
    requireWritable();
    flushes().ahead();
    lock.change(() -> {
      order().commit();
      changeArea(change);
    });
  }

  void changeArea(UnaryOperator<HeaderArea> change) throws IOException {
    area =
        parts().rules().qemuLayout()
            ? HeaderFile.change(storage, change, area)
            : HeaderFile.change(storage, old -> change.apply(RedoExtension.withoutStale(old)));
    parts().header().adoptFeatures(area.header());
  }

  /// The persistent dirty bitmaps of this image.
  public DirtyBitmaps bitmaps() {
    return new DirtyBitmaps(this, bitmaps);
  }

  public RedoStatus redoStatus() {
    return log.status();
  }

  /// The snapshots inside this image.
  public InternalSnapshots snapshots() {
    return new InternalSnapshots(this);
  }

  /// The saved VM state, which is stored beyond the virtual size.
  public VmState vmState() {
    return new VmState(this);
  }

  /// Index and data of the active state, counted by walking the tables. A writable layer is flushed
  /// first.
  public LayerUsage usage() throws IOException {
    flushIfWritable();
    return lock.shared(() -> UsageCounter.of(this));
  }

  /// Refcounts are exact only when no freed cluster is waiting for a flush.
  void flushIfWritable() throws IOException {
    if (writable()) {
      flush();
    }
  }

  @Override
  public void close() throws IOException {
    lock.change(() -> {
      if (closed) {
        return;
      }
      closed = true;
      try (storage;
          data;
          log) {
        closeParts();
      }
    });
  }

  private void closeParts() throws IOException {
    if (parts == null || frozen || damage.dead()) {
      return;
    }
    try {
      bitmaps.storeLast();
    } finally {
      parts.finish();
    }
    log.finish();
  }

  /// Internal to this library.
  @SuppressWarnings("exports")
  public DataPath dataPath() {
    return dataPath;
  }

  LayerLock lock() {
    return lock;
  }

  ClusterReader reader() {
    return reader;
  }

  HeaderArea area() {
    return area;
  }

  @Nullable SnapshotStore store() {
    return store;
  }

  ImageParts parts() {
    return Objects.requireNonNull(parts);
  }

  ActiveTree tree() {
    return Objects.requireNonNull(tree);
  }

  long diskSize() {
    return size;
  }

  void showSize(long shown) {
    size = shown & -512L;
  }

  /// True if corruption was detected in this writable layer, after which it refuses all access.
  public boolean dead() {
    return damage.dead();
  }

  LayerFlushes flushes() {
    return Objects.requireNonNull(flushes);
  }

  GuestChanges changes() throws ReadOnlyImageException {
    requireWritable();
    return Objects.requireNonNull(changes);
  }

  private FlushOrder order() {
    return parts().flushOrder();
  }

  /// The cluster map of the active state.
  ClusterMap map() {
    return map;
  }

  void requireInside(long at, long length) {
    if (length < 0 || at > size || length > size - at) {
      throw new IllegalArgumentException(
          "%s: range of %d bytes at %#x is outside the disk of %d bytes"
              .formatted(name(), length, at, size));
    }
  }

  private ActiveTree requireWritable() throws ReadOnlyImageException {
    if (tree == null || frozen) {
      throw new ReadOnlyImageException(
          name() + ": the layer is open read-only; open it for writing to change it");
    }
    return tree;
  }

  /// Resizes the metadata cache; see [Qcow2Options#cacheBytes()].
  public void boundCache(long bytes) {
    lock.shared(() -> {
      cache.bound(bytes);
      return true;
    });
  }
}

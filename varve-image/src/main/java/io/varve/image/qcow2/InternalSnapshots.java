// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.BitmapException;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.qcow2.InternalSnapshot.Lineage;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.SnapshotEntry;
import io.varve.image.qcow2.format.SnapshotLineage;
import io.varve.image.qcow2.format.SnapshotLineage.Ref;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.snapshot.SnapshotL1;
import io.varve.image.qcow2.snapshot.SnapshotStore;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.NoSuchElementException;

/// The snapshots inside one image (compute snapshots, copy on write). Creating one costs index work
/// in proportion to what is allocated; afterwards the first change of each cluster costs a copy.
///
/// Snapshots are addressed by name, or by id if no name matches. Every method is safe to call from
/// any thread; changes take the layer's exclusive lock and are durable on return.
public final class InternalSnapshots {
  /// QEMU's tools truncate longer names.
  private static final int MAX_NAME_BYTES = 255;

  private final Qcow2Layer layer;

  InternalSnapshots(Qcow2Layer layer) {
    this.layer = layer;
  }

  /// All snapshots, in the order of the table.
  public List<InternalSnapshot> list() throws IOException {
    return layer
        .lock()
        .shared(() -> {
          List<SnapshotEntry> all = entries();
          return all.stream().map(entry -> describe(entry, all)).toList();
        });
  }

  /// Takes a snapshot of the disk as it is now. Unflushed changes are part of it.
  ///
  /// @param name 1 to 255 bytes of UTF-8, not used by another snapshot
  /// @throws UnsupportedImageException if the name is taken or a refcount would overflow; the image
  ///   is then unchanged
  public InternalSnapshot create(String name, Instant when) throws IOException {
    return exclusive(store -> {
      requireNewName(store, name);
      SnapshotEntry entry = store.create(SnapshotRequest.ofDisk(name, when));
      return describe(entry, store.entries());
    });
  }

  /// Like [#create], with more attributes. As in QEMU, the name may be empty or a duplicate.
  ///
  /// @throws UnsupportedImageException if a refcount would overflow; the image is then unchanged
  public InternalSnapshot take(SnapshotRequest request) throws IOException {
    return exclusive(store -> describe(store.create(request), store.entries()));
  }

  /// Reverts the disk's content and size to a snapshot. The current state is lost unless another
  /// snapshot holds it.
  ///
  /// @throws BitmapException if the image has bitmaps, which could not record the change
  public void apply(String nameOrId) throws IOException {
    exclusive(store -> apply(store, find(store.entries(), nameOrId)));
  }

  /// Like [#apply(String)], for an entry of [#list()].
  public void apply(InternalSnapshot wanted) throws IOException {
    exclusive(store -> apply(store, same(store.entries(), wanted)));
  }

  /// Like [#apply(String)], for the snapshot at this index of [#list()].
  public void applyAt(int index) throws IOException {
    exclusive(store -> apply(store, store.entries().get(index)));
  }

  private void requireNoBitmaps() throws IOException {
    if (!layer.bitmaps().list().isEmpty()) {
      throw new BitmapException(layer.name(), "Device has active dirty bitmaps");
    }
  }

  private Layer apply(SnapshotStore store, SnapshotEntry entry) throws IOException {
    requireNoBitmaps();
    store.apply(entry);
    layer.showSize(layer.parts().header().now().size());
    return layer;
  }

  /// Writes the content of a snapshot that is being received.
  @FunctionalInterface
  public interface Content {
    void write() throws IOException;
  }

  /// Creates a snapshot from received data, which is applied as changes to the snapshot `base`.
  ///
  /// While `content` runs, the layer reads and writes a draft copy of `base` with size `diskSize`,
  /// and must have no other user. The active state on disk is never modified; a crash only leaks
  /// clusters, which the next writer frees. If `diskSize` is larger than `base`, `content` is
  /// responsible for the added range.
  ///
  /// @param request with an origin
  /// @throws BitmapException if the image has bitmaps, which could not record the change
  /// @throws IOException also whatever `content` throws; the image is then as before
  public InternalSnapshot receive(
      InternalSnapshot base, long diskSize, SnapshotRequest request, Content content)
      throws IOException {
    try {
      SnapshotEntry from =
          exclusive(store -> {
            requireNoBitmaps();
            requireNewName(store, request.name());
            SnapshotEntry entry = same(store.entries(), base);
            store.beginDraft(entry, request.name(), diskSize);
            layer.showSize(diskSize);
            return entry;
          });
      content.write();
      return exclusive(
          store -> describe(store.keepDraft(from, request, diskSize), store.entries()));
    } catch (IOException | RuntimeException | Error e) {
      abortDraft(e);
      throw e;
    } finally {
      if (layer.writable()) {
        layer.showSize(layer.parts().header().now().size());
      }
    }
  }

  /// Drops the draft without flushing first, so that the active state is restored even if flushing
  /// is what failed.
  private void abortDraft(Throwable cause) {
    SnapshotStore store = layer.store();
    try {
      if (store != null) {
        layer.lock().change(store::dropDraft);
      }
    } catch (IOException e) {
      cause.addSuppressed(e);
    }
  }

  /// True if the active state still shares all L2 tables with this snapshot. Any write since makes
  /// it false, even of identical data.
  public boolean isDisk(InternalSnapshot wanted) throws IOException {
    layer.flushIfWritable();
    return layer
        .lock()
        .shared(() -> {
          SnapshotEntry entry = same(entries(), wanted);
          Geometry geometry = layer.area().header().geometry();
          EntryTable then = SnapshotL1.loadWhole(layer.storage(), geometry, entry);
          EntryTable now = layer.map().l1();
          boolean same = (entry.diskSizeOr(layer.size()) & -512L) == layer.size();
          for (int i = 0; same && i < geometry.l1EntriesFor(layer.size()); i++) {
            same = L1Entry.offset(then.get(i)) == L1Entry.offset(now.get(i));
          }
          return same;
        });
  }

  /// Records the disk size in every snapshot, as version 3 requires. Programs that supported only
  /// version 2 omitted it.
  public void tellSizes() throws IOException {
    exclusive(store -> {
      store.tellSizes();
      return store;
    });
  }

  /// Deletes a snapshot and frees the clusters that only it held.
  public FreedSpace delete(String nameOrId) throws IOException {
    return exclusive(store -> store.delete(find(store.entries(), nameOrId)));
  }

  /// Like [#delete(String)], for an entry of [#list()].
  public FreedSpace delete(InternalSnapshot wanted) throws IOException {
    return exclusive(store -> store.delete(same(store.entries(), wanted)));
  }

  /// Like [#delete(String)], for the snapshot at this index of [#list()].
  public FreedSpace deleteAt(int index) throws IOException {
    return exclusive(store -> store.delete(store.entries().get(index)));
  }

  /// The snapshot as a read-only layer; valid as long as this layer is open and the snapshot
  /// exists.
  public Layer view(String nameOrId) throws IOException {
    return view(all -> find(all, nameOrId));
  }

  /// Like [#view(String)], for an entry of [#list()].
  public Layer view(InternalSnapshot wanted) throws IOException {
    return view(all -> same(all, wanted));
  }

  private Layer view(Choice which) throws IOException {
    return layer
        .lock()
        .shared(() -> {
          SnapshotEntry entry = which.of(entries());
          EntryTable l1 =
              SnapshotL1.loadWhole(layer.storage(), layer.area().header().geometry(), entry);
          long size = entry.diskSizeOr(layer.size()) & -512L;
          return new SnapshotView(layer, layer.mapOf(l1), size, entry.name());
        });
  }

  /// Like [#view(String)], for this index of [#list()], but with the disk's current size instead of
  /// the snapshot's.
  public Layer viewAt(int index) throws IOException {
    return layer
        .lock()
        .shared(() -> {
          SnapshotEntry entry = entries().get(index);
          EntryTable l1 =
              SnapshotL1.loadWhole(layer.storage(), layer.area().header().geometry(), entry);
          return new SnapshotView(layer, layer.mapOf(l1), layer.size(), entry.name());
        });
  }

  /// Writes the VM state of an entry of [#list()], which is a QEMU migration stream.
  public void copyVmState(InternalSnapshot snapshot, OutputStream out) throws IOException {
    Geometry geometry = layer.area().header().geometry();
    long start = geometry.l1EntriesFor(snapshot.diskSize()) * geometry.bytesPerL2Table();
    long end = start + snapshot.vmStateSize();
    EntryTable l1 =
        layer
            .lock()
            .shared(
                () -> SnapshotL1.loadWhole(layer.storage(), geometry, same(entries(), snapshot)));
    Layer state = new SnapshotView(layer, layer.mapOf(l1), end, snapshot.name());
    ByteBuffer buffer = ByteBuffer.allocate(1 << 20);
    for (long at = start; at < end; at += buffer.limit()) {
      LayerExtent extent = state.lookup(GuestOffset.of(at), buffer.capacity());
      buffer.clear().limit((int) extent.length());
      if (extent.kind() == ExtentKind.NONE) {
        Arrays.fill(buffer.array(), (byte) 0);
      } else {
        state.readHeld(GuestOffset.of(at), buffer.duplicate());
      }
      out.write(buffer.array(), 0, buffer.limit());
    }
  }

  /// Computes a snapshot's space usage by walking its tables. A writable layer is flushed first.
  public SnapshotUsage usage(String nameOrId) throws IOException {
    return usage(all -> find(all, nameOrId));
  }

  /// Like [#usage(String)], for an entry of [#list()].
  public SnapshotUsage usage(InternalSnapshot wanted) throws IOException {
    return usage(all -> same(all, wanted));
  }

  /// The bytes that deleting all of these snapshots would free inside the file, including the data
  /// that they share only with each other. A writable layer is flushed first.
  public long freedByDeleting(List<InternalSnapshot> snapshots) throws IOException {
    layer.flushIfWritable();
    return layer
        .lock()
        .shared(() -> {
          List<SnapshotEntry> all = entries();
          List<SnapshotEntry> deleted = new ArrayList<>();
          for (InternalSnapshot each : snapshots) {
            deleted.add(same(all, each));
          }
          return SnapshotDeleteCounter.of(layer, all, deleted.stream().distinct().toList());
        });
  }

  private SnapshotUsage usage(Choice which) throws IOException {
    layer.flushIfWritable();
    return layer
        .lock()
        .shared(() -> {
          SnapshotEntry entry = which.of(entries());
          return SnapshotUsageCounter.of(layer, entry);
        });
  }

  private List<SnapshotEntry> entries() throws IOException {
    SnapshotStore store = layer.store();
    if (store != null) {
      return store.entries();
    }
    return Qcow2Opener.snapshots(layer.storage(), layer.area().header()).entries();
  }

  private InternalSnapshot describe(SnapshotEntry entry, List<SnapshotEntry> all) {
    Instant when = Instant.ofEpochSecond(entry.seconds() & 0xffff_ffffL, entry.nanos());
    return new InternalSnapshot(
        entry.id(),
        entry.name(),
        when,
        entry.vmStateSize(),
        entry.diskSizeOr(layer.area().header().size()),
        entry.vmClock(),
        entry.icount(),
        SnapshotLineage.of(entry).map(own -> lineage(own, all)).orElse(null));
  }

  private static Lineage lineage(SnapshotLineage own, List<SnapshotEntry> all) {
    Ref parent = own.parent();
    String id =
        parent == null
            ? null
            : all.stream().filter(parent::names).map(SnapshotEntry::id).findFirst().orElse(null);
    return new Lineage(id, own.current(), own.origin());
  }

  private SnapshotEntry find(List<SnapshotEntry> entries, String nameOrId) {
    return entries.stream()
        .filter(entry -> entry.name().equals(nameOrId))
        .findFirst()
        .or(() -> entries.stream().filter(entry -> entry.id().equals(nameOrId)).findFirst())
        .orElseThrow(() ->
            new NoSuchElementException(
                layer.name() + ": snapshot not found: no snapshot '" + nameOrId + "'"));
  }

  /// Matches both name and ID, because a name may be a duplicate or equal to another snapshot's ID.
  private SnapshotEntry same(List<SnapshotEntry> entries, InternalSnapshot wanted) {
    return entries.stream()
        .filter(entry -> entry.id().equals(wanted.id()) && entry.name().equals(wanted.name()))
        .findFirst()
        .orElseThrow(() ->
            new NoSuchElementException(
                layer.name() + ": snapshot '" + wanted.name() + "' is gone"));
  }

  private interface Choice {
    SnapshotEntry of(List<SnapshotEntry> entries);
  }

  private void requireNewName(SnapshotStore store, String name) throws UnsupportedImageException {
    int length = name.getBytes(StandardCharsets.UTF_8).length;
    if (length == 0 || length > MAX_NAME_BYTES || name.indexOf('\0') >= 0) {
      throw new UnsupportedImageException(
          "%s: a snapshot name has 1 to %d bytes, found %d"
              .formatted(layer.name(), MAX_NAME_BYTES, length));
    }
    if (store.entries().stream().anyMatch(entry -> entry.name().equals(name))) {
      throw new UnsupportedImageException(
          "%s: a snapshot '%s' exists already; choose another name or delete it"
              .formatted(layer.name(), name));
    }
  }

  private interface Operation<T> {
    T run(SnapshotStore store) throws IOException;
  }

  private <T> T exclusive(Operation<T> operation) throws IOException {
    SnapshotStore store = layer.store();
    if (store == null) {
      throw new ReadOnlyImageException(
          layer.name() + ": the layer is open read-only; open it for writing to change snapshots");
    }
    layer.flushes().ahead();
    return layer.lock().alone(() -> operation.run(store));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.Layer;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.Storage;
import java.io.Closeable;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// A frozen layer that is either open, or can be opened on demand.
///
/// **Threads.** Thread-safe. [OpenLayers] may close the [Layer] while a caller uses it. Its methods
/// then throw [ClosedChannelException], and the caller gets it from the slot again.
final class LayerSlot implements Closeable {
  private final OpenLayers pool;
  private final boolean mayChange;

  /// Evaluated lazily and once, because most layers listed in a chain index are never accessed.
  private final Supplier<Known> source;

  private volatile @Nullable Known known;
  private volatile @Nullable Layer open;
  private volatile @Nullable Storage data;
  private volatile boolean used = true;
  private boolean pinned;
  private boolean kept;
  private volatile boolean retired;

  /// The attributes of a layer that are available without opening it.
  ///
  /// @param size the virtual size in bytes; -1 to use that of the open layer
  /// @param opener null for a layer that is never closed and reopened
  record Known(String name, long size, @Nullable Reopener opener) {}

  private LayerSlot(Supplier<Known> source, OpenLayers pool, boolean mayChange) {
    this.source = source;
    this.pool = pool;
    this.mayChange = mayChange;
  }

  /// A layer that is open and stays so.
  ///
  /// @param mayChange the layer may be written concurrently
  static LayerSlot fixed(Layer layer, boolean mayChange, OpenLayers pool) {
    return open(layer, new Known(layer.name(), -1, null), pool, mayChange);
  }

  /// A layer that is open now and may be closed, and opened again.
  ///
  /// @param pinned it stays open until [#unpin()]
  static LayerSlot of(Layer layer, Reopener opener, OpenLayers pool, boolean pinned)
      throws IOException {
    LayerSlot slot = open(layer, new Known(layer.name(), layer.size(), opener), pool, false);
    synchronized (slot) {
      slot.pinned = pinned;
    }
    try {
      pool.opened(slot);
    } catch (IOException | RuntimeException e) {
      pool.closed(slot);
      throw e;
    }
    return slot;
  }

  private static LayerSlot open(Layer layer, Known known, OpenLayers pool, boolean mayChange) {
    LayerSlot slot = new LayerSlot(() -> known, pool, mayChange);
    slot.opened(layer);
    return slot;
  }

  static LayerSlot unopened(Supplier<Known> source, OpenLayers pool) {
    return new LayerSlot(source, pool, false);
  }

  private Known known() {
    Known found = known;
    return found != null ? found : resolve();
  }

  private synchronized Known resolve() {
    Known found = known;
    if (found == null) {
      found = source.get();
      known = found;
    }
    return found;
  }

  /// Reopens this slot's file in a new slot, after a merge with an adjacent layer.
  ///
  /// @param upper the newer of the two, which may be this one
  LayerSlot renewed(LayerSlot upper) throws IOException {
    Reopener opener = known().opener();
    Reopener above = upper.known().opener();
    if (opener == null || above == null) {
      throw new IllegalArgumentException(name() + ": the layer cannot be opened again");
    }
    return opener.renewed(above);
  }

  /// True if this is the layer in the file at `path`.
  boolean isAt(Path path) {
    return isSame(path, Path.of(name()));
  }

  static boolean isSame(Path one, Path other) {
    return one.toAbsolutePath().normalize().equals(other.toAbsolutePath().normalize());
  }

  String name() {
    return known().name();
  }

  /// The layer's virtual size in bytes.
  long size() {
    Layer layer = open;
    long size = known().size();
    return size < 0 && layer != null ? layer.size() : size;
  }

  /// True if the layer may be written concurrently, so that lookups must not be cached.
  boolean changing() {
    return mayChange;
  }

  /// Returns the layer, which must be open. A fixed layer is open until the chain is closed.
  Layer openLayer() {
    return Objects.requireNonNull(open);
  }

  private void opened(Layer layer) {
    data = layer.mappedStorage();
    open = layer;
  }

  /// Returns the storage that host offsets refer to, opening the layer if necessary. Null if reads
  /// must go through the layer.
  @Nullable Storage data() throws IOException {
    Storage file = data;
    if (file == null) {
      return layer().mappedStorage();
    }
    if (!used) {
      used = true;
    }
    return file;
  }

  /// The layer, opened if need be.
  ///
  /// @throws ClosedChannelException if it has left the chain, or the chain is closed
  Layer layer() throws IOException {
    Layer layer = layerIfOpen();
    return layer != null ? layer : openNow();
  }

  @Nullable Layer layerIfOpen() {
    Layer layer = open;
    if (!used) {
      used = true;
    }
    return layer;
  }

  /// Keeps the layer open even if it has changed. A merge modifies the file continuously, so a
  /// reader that reopened it for each retry would never succeed.
  private Layer openNow() throws IOException {
    Reopener.Reopened found;
    synchronized (this) {
      Layer layer = open;
      if (layer != null) {
        return layer;
      }
      Reopener opener = retired ? null : known().opener();
      if (opener == null) {
        throw new ClosedChannelException();
      }
      found = opener.open();
      used = true;
      opened(found.layer());
    }
    pool.opened(this);
    if (retired) {
      pool.closed(this);
    }
    if (found.changed()) {
      throw new LayerChangedException(name());
    }
    return found.layer();
  }

  /// Bounds the metadata that the layer keeps in memory, if it is open.
  void boundCache(long bytes) {
    if (open instanceof Qcow2Layer layer && !layer.writable()) {
      layer.boundCache(bytes);
    }
  }

  /// Returns the layer, and keeps it open for as long as the slot is in use.
  Layer pin() throws IOException {
    synchronized (this) {
      pinned = true;
    }
    return layer();
  }

  /// Keeps the layer open for the last step of a merge, independently of [#pin].
  synchronized void keep(boolean forMerge) {
    kept = forMerge;
  }

  /// Allows the layer to be closed again.
  synchronized void unpin() {
    pinned = false;
  }

  /// Records that a merge has rewritten the header's backing file name.
  synchronized void headerChanged() throws IOException {
    Reopener opener = known().opener();
    if (opener != null) {
      opener.headerChanged();
    }
  }

  /// Tests and clears the referenced bit.
  boolean takeUsed() {
    boolean was = used;
    used = false;
    return was;
  }

  /// Evicts the layer, after waiting for its reads. Returns false if it must stay open.
  synchronized boolean closeForNow() throws IOException {
    Layer layer = open;
    if (layer == null || pinned || kept || known().opener() == null) {
      return layer == null;
    }
    open = null;
    data = null;
    layer.close();
    return true;
  }

  /// Closes the layer permanently, after waiting for its reads.
  @Override
  public void close() throws IOException {
    Layer layer;
    synchronized (this) {
      layer = open;
      open = null;
      data = null;
      retired = true;
    }
    if (layer != null) {
      pool.closed(this);
      layer.close();
    }
  }
}

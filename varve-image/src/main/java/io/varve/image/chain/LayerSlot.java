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

/// A layer of the frozen part: open, or known well enough to be opened when it is first needed.
///
/// **Threads.** Any. A holder of the [Layer] of a slot may find it closed by [OpenLayers]: its
/// calls then throw [ClosedChannelException], and the caller asks the slot again.
final class LayerSlot implements Closeable {
  private final OpenLayers pool;
  private final boolean mayChange;

  /// Asked once, when the layer is first looked at: of a chain that a side file knows, most never
  /// are.
  private final Supplier<Known> source;

  private volatile @Nullable Known known;
  private volatile @Nullable Layer open;
  private volatile @Nullable Storage data;
  private volatile boolean used = true;
  private boolean pinned;
  private boolean kept;
  private volatile boolean retired;

  /// What is known of a layer without opening it.
  ///
  /// @param size bytes of the disk that it describes; -1: as the open layer says
  /// @param opener null for a layer that stays as it is, open
  record Known(String name, long size, @Nullable Reopener opener) {}

  private LayerSlot(Supplier<Known> source, OpenLayers pool, boolean mayChange) {
    this.source = source;
    this.pool = pool;
    this.mayChange = mayChange;
  }

  /// A layer that is open and stays so.
  ///
  /// @param mayChange somebody may write to it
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
    return found != null ? found : askSource();
  }

  private synchronized Known askSource() {
    Known found = known;
    if (found == null) {
      found = source.get();
      known = found;
    }
    return found;
  }

  /// A slot for the file of this one, after its merge with a neighbour; the file is opened.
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

  /// Bytes of the disk that the layer describes.
  long size() {
    Layer layer = open;
    long size = known().size();
    return size < 0 && layer != null ? layer.size() : size;
  }

  /// True if a program may be changing the layer: what was learnt of it yesterday is of no use.
  boolean changing() {
    return mayChange;
  }

  /// The layer if it is open now, which a fixed one is until the chain is closed.
  Layer openLayer() {
    return Objects.requireNonNull(open);
  }

  private void opened(Layer layer) {
    data = layer.mappedStorage();
    open = layer;
  }

  /// Where the host offsets of plain data point; opened if need be. Null where the layer itself
  /// must be asked.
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

  /// A layer that was changed meanwhile stays open as well: a merge changes the file all the time,
  /// and a reader that opened it again and again would find it changed again and again.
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

  /// The layer, which from now on stays open as long as the slot is in use.
  Layer pin() throws IOException {
    synchronized (this) {
      pinned = true;
    }
    return layer();
  }

  /// Whether the layer stays open for the last step of a merge. The end of that leaves a pin alone.
  synchronized void keep(boolean forMerge) {
    kept = forMerge;
  }

  /// From now on the layer may be closed again.
  synchronized void unpin() {
    pinned = false;
  }

  /// Says that a merge changed the header: another base is named there now.
  synchronized void headerChanged() throws IOException {
    Reopener opener = known().opener();
    if (opener != null) {
      opener.headerChanged();
    }
  }

  /// True if the layer was asked for since this was asked last.
  boolean takeUsed() {
    boolean was = used;
    used = false;
    return was;
  }

  /// Closes the layer for now; waits for the reads in it. False if it is to stay open.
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

  /// Closes the layer for good; waits for the reads in it.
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

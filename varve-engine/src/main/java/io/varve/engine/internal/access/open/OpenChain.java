// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.pool.StateMismatch;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.map.FrozenMap;
import io.varve.image.chain.map.FrozenSource;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Objects;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Opens a layer's chain. Uses the chain index for a long chain if possible, and otherwise follows
/// the backing file names.
///
/// Not thread-safe.
public final class OpenChain implements FrozenSource {
  private static final long CACHE_ALL_LAYERS = 256L << 20;
  private static final long CACHE_MAX = 32L << 20;
  private static final long CACHE_MIN = 256L << 10;

  /// The per-layer cache size with a chain index. It mainly serves the active layer.
  private static final long CACHE_OF_MAPPED = 4L << 20;

  private final Context context;
  private final PoolDirectory poolDir;
  private final LayerRow top;
  private @Nullable FrozenMap known;
  private boolean taken;
  private boolean growing;
  private boolean directIo;
  private boolean besideWriter;
  private @Nullable UUID redoDisk;

  public OpenChain(Context context, PoolDirectory poolDir, LayerRow top) {
    this.context = context;
    this.poolDir = poolDir;
    this.top = top;
  }

  /// Limits open files and memory from the start, for a chain that will grow while it is open.
  OpenChain growing() {
    growing = true;
    return this;
  }

  OpenChain withDirectIo(boolean direct) {
    directIo = direct;
    return this;
  }

  /// See [Sources#besideWriter].
  OpenChain besideWriter() {
    besideWriter = true;
    return this;
  }

  /// Each active layer gets a redo log, so that acknowledged writes survive a kill of this process.
  OpenChain withRedoLog(UUID disk) {
    redoDisk = disk;
    return this;
  }

  /// @param wrap wraps each layer's storage
  public Chain open(boolean writable, UnaryOperator<Storage> wrap) throws IOException {
    RefusedLayers.requireNone(poolDir, top.id());
    lookUp();
    ChainOptions options =
        ChainOptions.readOnly(poolDir.gate())
            .withWritable(writable)
            // If the layer turns out to be frozen, the refused open must not break its seal.
            .withTop(layer -> logged(layer.withSealKept(true)))
            .withRequireWhole(true)
            .withMaxDepth(Layers.MAX_DEPTH)
            .withWrap(storage -> wrap.apply(Fence.confirmOpened(storage)))
            .withCacheBytes(cacheBytes())
            .withDirectIo(directIo)
            .withFrozenSource(this);
    if (besideWriter) {
      // The writer may have mapped a cluster that it has not written to its end yet.
      options = options.withBaseLock(LockMode.FORCE_SHARE).withRequireWhole(false);
    }
    try {
      Chain chain =
          Chain.open(
              poolDir.file(top),
              LayerFormat.QCOW2,
              bound() ? options.withOpenLayers(Layers.MAX_DEPTH) : options);
      try {
        verify(chain, writable);
        return chain;
      } catch (IOException | RuntimeException e) {
        chain.close();
        throw e;
      }
    } finally {
      dropUnused();
    }
  }

  private Qcow2Options logged(Qcow2Options layer) {
    UUID disk = redoDisk;
    return disk == null ? layer : layer.withRedoLog(disk, context::newId);
  }

  private void lookUp() throws IOException {
    UUID parent = top.parent();
    if (parent == null || !poolDir.virtual()) {
      return;
    }
    known = ChainIndexes.of(poolDir, top.family()).find(parent);
    if (known != null && known.rootFirst().size() < ChainIndexes.LEAST_DEPTH) {
      dropUnused();
    }
  }

  private void dropUnused() throws IOException {
    FrozenMap map = known;
    if (map != null && !taken) {
      known = null;
      map.pages().close();
    }
  }

  /// True if the chain is long, or may get long.
  private boolean bound() {
    return known != null || growing;
  }

  private long cacheBytes() {
    if (bound()) {
      // With direct I/O, the page cache does not catch the misses.
      return directIo ? CACHE_MAX : CACHE_OF_MAPPED;
    }
    int depth = context.read(tx -> depth(tx, top));
    return Math.clamp(CACHE_ALL_LAYERS / depth, CACHE_MIN, CACHE_MAX);
  }

  static int depth(CatalogTx tx, LayerRow layer) {
    int depth = 1;
    for (UUID parent = layer.parent(); parent != null && depth < Layers.MAX_DEPTH; depth++) {
      parent = tx.layer(parent).map(LayerRow::parent).orElse(null);
    }
    return depth;
  }

  @Override
  public @Nullable FrozenMap find(Path newest, LayerFormat format) {
    FrozenMap map = known;
    boolean same =
        map != null
            && !taken
            && format == LayerFormat.QCOW2
            && newest.toAbsolutePath().equals(map.rootFirst().getLast().path().toAbsolutePath());
    taken |= same;
    return same ? map : null;
  }

  /// The newest frozen layer if the chain is long and was opened without an index, otherwise null.
  @Nullable UUID unmapped(Chain chain) {
    return taken || !poolDir.virtual() || chain.depth() <= ChainIndexes.LEAST_DEPTH
        ? null
        : top.parent();
  }

  private void verify(Chain chain, boolean writable) throws IOException {
    VarveIdentity own = LayerFiles.requireLayer((Qcow2Layer) chain.top(), top.id());
    if (!taken || !Objects.equals(own.parentId(), top.parent())) {
      // An indexed chain needs no check, because it was verified when the index was built.
      LayerFiles.requireLineage(chain);
      StateMismatch.requireFrozenBacking(context, poolDir, chain);
    }
    StateMismatch.requireSnapshot(poolDir, top, own);
    boolean asDisk = writable || top.role() == NodeRole.ACTIVE;
    if (asDisk && own.role() != VarveIdentity.Role.ACTIVE) {
      throw new DamagedException(
          ProblemCode.FROZEN,
          chain.top().name() + " is frozen, but the metadata lists it as an active layer",
          "Rebuild the metadata from the files: varve pool rescan " + poolDir.row().name() + ".");
    }
  }
}

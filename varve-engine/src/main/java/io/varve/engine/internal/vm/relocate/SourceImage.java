// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.BackingReference;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.raw.RawLayer;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// An open image file of a VM that is being adopted. Its lock keeps other programs from writing to
/// it, unless it is the file that the running VM writes to.
public final class SourceImage implements Closeable {
  /// A smaller first cluster has no space for a backing file name and an identity.
  private static final int SMALLEST_CLUSTER = 4096;

  private final Path file;
  private final FileStorage storage;
  private final Layer layer;
  private @Nullable SourceImage base;

  private SourceImage(Path file, FileStorage storage, Layer layer) {
    this.file = file;
    this.storage = storage;
    this.layer = layer;
  }

  /// @param raw otherwise it is qcow2
  /// @param written the running VM writes to it
  public static SourceImage open(Path file, boolean raw, boolean written) throws IOException {
    LockMode lock = written ? LockMode.FORCE_SHARE : LockMode.SHARED_READER;
    FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, lock);
    try {
      Layer layer =
          raw ? RawLayer.open(storage, false) : Qcow2Layer.open(storage, Qcow2Options.readOnly());
      return new SourceImage(file, storage, layer);
    } catch (IOException | RuntimeException e) {
      storage.close();
      throw e;
    }
  }

  public Path file() {
    return file;
  }

  public FileStorage storage() {
    return storage;
  }

  /// Null for a raw file.
  public @Nullable Qcow2Layer qcow2() {
    return layer instanceof Qcow2Layer qcow2 ? qcow2 : null;
  }

  public long size() {
    return layer.size();
  }

  public @Nullable BackingReference backing() {
    return layer.backing().orElse(null);
  }

  public @Nullable SourceImage base() {
    return base;
  }

  public void setBase(SourceImage image) {
    base = image;
  }

  /// Oldest first.
  public List<InternalSnapshot> internalSnapshots() throws IOException {
    return layer instanceof Qcow2Layer qcow2
        ? qcow2.snapshots().list().stream()
            .sorted(Comparator.comparing(InternalSnapshot::takenAt))
            .toList()
        : List.of();
  }

  /// Why the file cannot be a layer as it is; null if it can.
  @Nullable String needsConversion() throws IOException {
    if (!(layer instanceof Qcow2Layer qcow2)) {
      return "it is raw";
    }
    if (isLayer()) {
      return "it is a layer of another disk";
    }
    if (!internalSnapshots().isEmpty()) {
      return "it has internal snapshots";
    }
    return qcow2.clusterSize() < SMALLEST_CLUSTER ? "its clusters are too small" : null;
  }

  /// The content of the file with its backing files. The result must not be closed.
  ///
  /// @param internalId of one of its snapshots; null for its present state
  public Chain view(@Nullable String internalId) throws IOException {
    List<Layer> layers = new ArrayList<>(List.of(layer));
    for (InternalSnapshot snapshot : internalSnapshots()) {
      if (snapshot.id().equals(internalId)) {
        layers.set(0, ((Qcow2Layer) layer).snapshots().view(snapshot));
      }
    }
    for (SourceImage below = base; below != null; below = below.base) {
      layers.add(below.layer);
    }
    return Chain.of(layers);
  }

  @Override
  public void close() throws IOException {
    layer.close();
  }

  /// True for a layer of a pool, and false for a copy of one under another name.
  boolean isLayer() throws IOException {
    return layer instanceof Qcow2Layer qcow2
        && qcow2.identity().isPresent()
        && qcow2.identity().map(VarveIdentity::layerId).equals(PoolDirectory.layerOf(file));
  }
}

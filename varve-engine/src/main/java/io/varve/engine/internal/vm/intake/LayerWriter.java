// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.relocate.SourceImage;
import io.varve.image.BackingReference;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.chain.OpenGate;
import io.varve.image.diff.internal.DiffApplier;
import io.varve.image.diff.internal.DiffOp;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.sparse.SparseWriter;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Writes new layers that read as foreign images do. It compares content, so the result is right on
/// any parent.
///
/// The images that it has opened cannot be written to until it is closed, unless they already were.
final class LayerWriter implements Closeable {
  private static final int PIECE = 2 << 20;
  private final Context context;
  private final ResolvedDisk disk;
  private final Map<FileKey, SourceImage> images = new LinkedHashMap<>();

  LayerWriter(Context context, ResolvedDisk disk) {
    this.context = context;
    this.disk = disk;
  }

  /// Opens a file with the backing files that its header names.
  SourceImage open(Path file, @Nullable String format) throws IOException {
    return open(file, format, new HashSet<>());
  }

  private SourceImage open(Path file, @Nullable String format, Set<FileKey> above)
      throws IOException {
    if (Files.notExists(file)
        || !above.add(FileKey.of(file))
        || !("qcow2".equals(format) || "raw".equals(format))) {
      throw unsupported(
          file + " is missing, is its own backing file, or is not recorded as qcow2 or raw");
    }
    SourceImage image = images.get(FileKey.of(file));
    if (image == null) {
      image =
          SourceImage.open(
              file.toRealPath(),
              "raw".equals(format),
              above.size() == 1 && ImageUse.of(file).written());
      images.put(FileKey.of(file), image);
      BackingReference backing = image.backing();
      if (backing != null) {
        image.setBase(open(OpenGate.anyPlainFile().admit(file, backing), backing.format(), above));
      }
    }
    return image;
  }

  static RefusedException unsupported(String why) {
    return new RefusedException(
        ProblemCode.IMPORT_REFUSED,
        why,
        "While the VM runs, copy the disk to a standalone file, and then repeat the command: virsh"
            + " blockcopy DOMAIN DEVICE NEW-FILE --format qcow2 --transient-job --wait --pivot");
  }

  Collection<SourceImage> images() {
    return images.values();
  }

  Path file(UUID layer) {
    return disk.poolDir().file(PoolDirectory.fileName(layer));
  }

  Fence fence() {
    return Fence.of(disk.poolDir(), disk.disk().family());
  }

  /// Builds the staged file of a layer, durably.
  ///
  /// @param content reads as zeros beyond its end
  /// @param like the file whose owner the layer gets
  /// @param bitmaps the files whose dirty bitmaps it gets, top first
  void stage(VarveIdentity identity, Chain content, long size, Path like, List<Qcow2Layer> bitmaps)
      throws IOException {
    PoolDirectory poolDir = disk.poolDir();
    UUID parent = identity.parentId();
    SourceImage base = parent == null ? null : open(file(parent), "qcow2");
    Qcow2CreateOptions options =
        parent == null || base == null
            ? Overlays.shape(poolDir, size)
            : Overlays.shape(poolDir, Objects.requireNonNull(base.qcow2()).info(), size)
                .withBacking(Overlays.reference(PoolDirectory.fileName(parent)));
    try (FileStorage storage = fence().createStaged(file(identity.layerId()), LockMode.WRITER)) {
      PoolAccess.of(poolDir).successorOf(like).giveTo(storage.path());
      FileCopy.inheritAttributes(like, storage);
      Qcow2Create.create(storage, options.withIdentity(identity));
      try (Qcow2Layer layer = MakeDisk.openIn(storage)) {
        fill(layer, base == null ? null : base.view(null), content);
        if (!bitmaps.isEmpty()) {
          layer.bitmaps().inherit(bitmaps);
        }
      }
      storage.flush();
    }
  }

  private void fill(Qcow2Layer layer, @Nullable Chain before, Chain content) throws IOException {
    List<Layer> layers = new ArrayList<>(before == null ? List.of() : before.layers());
    int shared = (int) content.layers().stream().filter(layers::contains).count();
    DiffOp.Sides sides =
        new DiffOp.Sides(before, layers.size() - shared, content, content.depth() - shared, false);
    layers.addFirst(layer);
    // It is not closed, because it does not own its layers.
    Chain target = Chain.of(layers);
    Progress progress =
        FreeSpaceGuard.watched(
            context, disk.poolDir().folder(), context.progress("take in " + disk.disk().name()));
    ByteBuffer wanted = ByteBuffer.allocateDirect(PIECE);
    ByteBuffer present = ByteBuffer.allocateDirect(PIECE);
    DiffOp.ranges(
        sides,
        (start, length, zero) -> {
          long end = Math.min(start + length, layer.size());
          if (zero) {
            DiffApplier.zero(target, start, Math.max(0, end - start));
          }
          for (long at = start; !zero && at < end; at += PIECE) {
            Waits.requireWanted();
            int piece = (int) Math.min(PIECE, end - at);
            content.read(GuestOffset.of(at), wanted.clear().limit(piece));
            target.read(GuestOffset.of(at), present.clear().limit(piece));
            for (int i = 0; i < piece; i += layer.clusterSize()) {
              ByteBuffer cluster = wanted.slice(i, Math.min(layer.clusterSize(), piece - i));
              if (!cluster.equals(present.slice(i, cluster.remaining()))) {
                SparseWriter.write(target, at + i, cluster);
              }
            }
            progress.advance(at + piece, layer.size());
          }
        });
    DiffApplier.zero(target, content.size(), Math.max(0, layer.size() - content.size()));
    target.flush();
  }

  @Override
  public void close() throws IOException {
    for (SourceImage image : images.values()) {
      image.close();
    }
    images.clear();
  }
}

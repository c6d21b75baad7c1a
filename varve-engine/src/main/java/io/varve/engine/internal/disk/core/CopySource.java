// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiskView;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.WritableLayer;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffApplier;
import io.varve.image.diff.internal.DiffOp;
import io.varve.image.op.CopyOp;
import io.varve.image.op.CopyResult;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Compression;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.raw.RawLayer;
import io.varve.image.sparse.SparseWriter;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Copies the contents of an open chain into new files.
public record CopySource(Context context) {
  private static final int MOST_THREADS = 4;
  private static final int PIECE = 2 << 20;

  /// The result of a copy.
  ///
  /// @param shared the bytes that were reflinked instead of copied
  public record Copied(long copied, long shared, long skipped) {
    Copied(CopyResult result) {
      this(result.copiedBytes(), 0, result.skippedBytes());
    }

    public CloneOutcome outcome(DiskView disk, String snapshot) {
      return new CloneOutcome(disk, snapshot, false, copied, shared, skipped);
    }
  }

  /// Copies to qcow2, with reflinks if the file system supports them.
  ///
  /// @param shape the layer whose cluster layout to use: the top layer, or the image that contains
  ///   the compute snapshot being copied
  public MakeDisk.Filler<Copied> toDisk(Chain from, Layer shape, String phase) {
    return (file, identity) -> {
      if (from.top().storage() instanceof FileStorage source) {
        FileCopy.inheritAttributes(source.path(), file);
      }
      long shared = share(from, file, identity);
      if (shared >= 0) {
        return new Copied(0, shared, Math.max(0, from.size() - shared));
      }
      Qcow2CreateOptions options = options(from, shape).withIdentity(identity);
      if (file.capabilities().reflink() && !file.capabilities().fixedSize()) {
        ReflinkCopy reflinks = new ReflinkCopy(from, file, 1 << options.clusterBits());
        if (reflinks.isWorthwhile()) {
          FreeSpaceGuard.in(context, LayerFiles.folderOf(file.path()))
              .require("the copy", reflinks.neededBytes());
          Qcow2Create.create(file, options);
          try (Qcow2Layer target = Qcow2Layer.open(file, LayerFiles.readWrite())) {
            return reflinks.into(target, progress(target, phase));
          }
        }
      }
      requireFreeSpace(from, file);
      // Writeback then overlaps the copy, which does not evict the cached data of running VMs.
      file.passCache();
      return copy(from, options, file, phase);
    };
  }

  /// Checks for free space, except on a block device, whose size is fixed.
  private void requireFreeSpace(Chain from, FileStorage file) throws IOException {
    if (!file.capabilities().fixedSize()) {
      CopyNeed.require(FreeSpaceGuard.in(context, LayerFiles.folderOf(file.path())), from);
    }
  }

  /// Copies the file verbatim, including its internal snapshots, for external storage.
  public MakeDisk.Filler<Copied> withSnapshots(Qcow2Layer from) {
    return (file, identity) -> {
      Storage source = from.storage();
      if (!file.capabilities().fixedSize()) {
        FreeSpaceGuard.in(context, LayerFiles.folderOf(file.path()))
            .require("the copy", Math.min(source.size(), source.allocatedBytes()));
        file.truncate(source.size());
      }
      boolean shared = FileCopy.shareOrCopy(source, 0, file, 0, source.size());
      try (Qcow2Layer copy = MakeDisk.openIn(file)) {
        copy.setBackingAndIdentity(null, identity);
      }
      long data = from.usage().dataBytes();
      long skipped = Math.max(0, from.size() - data);
      return shared ? new Copied(0, data, skipped) : new Copied(data, 0, skipped);
    };
  }

  private static Qcow2CreateOptions options(Chain from, Layer shape) throws IOException {
    Qcow2CreateOptions options = Qcow2CreateOptions.ofSize(from.size());
    if (shape instanceof Qcow2Layer layer) {
      Qcow2Info info = layer.info();
      return options
          .withClusterBits(Integer.numberOfTrailingZeros(info.clusterSize()))
          .withExtendedL2(info.extendedL2());
    }
    return options;
  }

  /// Reflinks the whole file. Returns its bytes of data, or -1 if that is not possible.
  private static long share(Chain from, FileStorage file, VarveIdentity identity)
      throws IOException {
    if (from.depth() != 1
        || !(from.top() instanceof Qcow2Layer source)
        || !(source.storage() instanceof FileStorage sourceFile)
        || file.capabilities().fixedSize()
        || !source.info().backing().isEmpty()) {
      return -1;
    }
    List<InternalSnapshot> inside = source.snapshots().list();
    if (!inside.isEmpty() || !FileCopy.reflink(sourceFile, 0, file, 0, sourceFile.size())) {
      return -1;
    }
    try (Qcow2Layer copy = MakeDisk.openIn(file)) {
      copy.setBackingAndIdentity(null, identity);
    }
    return source.usage().dataBytes();
  }

  private Copied copy(Chain from, Qcow2CreateOptions options, Storage file, String phase)
      throws IOException {
    Qcow2Create.create(file, options);
    try (Qcow2Layer target = openKept(file)) {
      return copy(from, target, phase);
    }
  }

  /// A qcow2 file of the usual kind, plain or compressed; durable on return.
  public Copied toQcow2File(Chain from, FileStorage file, @Nullable Compression compression)
      throws IOException {
    Qcow2CreateOptions options = Qcow2CreateOptions.ofSize(from.size());
    if (compression == null) {
      requireFreeSpace(from, file);
      return copy(from, options, file, "export");
    }
    Qcow2Create.create(file, options.withCompression(compression));
    try (Qcow2Layer target = openKept(file)) {
      return new Copied(CopyOp.copyCompressed(from, target, threads(), context.progress("export")));
    }
  }

  private static Qcow2Layer openKept(Storage file) throws IOException {
    return Qcow2Layer.open(ForwardingStorage.handleOn(file), LayerFiles.readWrite());
  }

  /// A raw file; durable on return.
  public Copied toRawFile(Chain from, FileStorage file) throws IOException {
    requireFreeSpace(from, file);
    file.truncate(from.size());
    try (RawLayer target = RawLayer.open(ForwardingStorage.handleOn(file), true)) {
      return copy(from, target, "export");
    }
  }

  private Copied copy(Chain from, WritableLayer target, String phase) throws IOException {
    return new Copied(CopyOp.copy(from, target, threads(), progress(target, phase)));
  }

  private Progress progress(WritableLayer target, String phase) {
    Progress plain = context.progress(phase);
    Path folder = Path.of(target.storage().name()).getParent();
    return target.storage().capabilities().fixedSize() || folder == null
        ? plain
        : FreeSpaceGuard.watched(context, folder, plain);
  }

  private static int threads() {
    return Math.clamp(Runtime.getRuntime().availableProcessors(), 1, MOST_THREADS);
  }

  /// Fills an empty layer so that it reads as `after`. Returns the bytes copied; durable on return.
  ///
  /// @param before the content of the layer's backing file: the backing chain of `after`, or
  ///   another state of its top file. Null if the layer has none
  public long onto(@Nullable Chain before, Chain after, Qcow2Layer layer, String phase)
      throws IOException {
    return before == null
        ? copy(after, layer, phase).copied()
        : change(before, after, layer, progress(layer, phase));
  }

  private static long change(Chain before, Chain after, Qcow2Layer layer, Progress progress)
      throws IOException {
    DiffOp.Sides sides = InsideTree.between(before, after);
    // Not closed: the states belong to the image.
    List<Layer> layers = new ArrayList<>(before.layers());
    layers.addFirst(layer);
    Chain target = Chain.of(layers);
    ByteBuffer buffer = ByteBuffer.allocateDirect(PIECE);
    long[] copied = new long[1];
    DiffOp.ranges(
        sides,
        (start, length, zero) -> {
          if (zero) {
            DiffApplier.zero(target, start, length);
          } else {
            copy(sides.to(), target, start, length, buffer);
            copied[0] += length;
          }
          progress.advance(start + length, after.size());
        });
    target.flush();
    return copied[0];
  }

  private static void copy(Chain from, Chain to, long start, long length, ByteBuffer buffer)
      throws IOException {
    for (long at = start; at < start + length; at += buffer.limit()) {
      buffer.clear().limit((int) Math.min(PIECE, start + length - at));
      from.read(GuestOffset.of(at), buffer);
      SparseWriter.write(to, at, buffer.flip());
    }
  }
}

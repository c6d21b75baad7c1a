// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.disk.integrity.IncomingChecksums;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.image.ImageException;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffApplier;
import io.varve.image.diff.internal.DiffReader;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.sparse.RecordedRanges;
import io.varve.image.sparse.SparseWriter;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A layer that is being received. It is built in `receiving/` and renamed into the pool, so a
/// transfer needs no space besides the snapshot's own.
///
/// A checkpoint file records the guest offset below which the layer is complete and durable. Above
/// it, a resumed transfer writes the same ranges again.
final class PartialLayer {
  /// The most that a kill or a power failure makes the sender repeat.
  private static final long CHECKPOINT_BYTES = 256L << 20;

  private static final long SPACE_CHECK_BYTES = 32L << 20;

  private final Context context;
  private final PoolDirectory poolDir;
  private final Fence fence;
  private final Path file;
  private final Path checkpointFile;
  private final String key;
  private Checkpoint checkpoint;

  /// @param disk the id of the disk, if it is new
  /// @param active the id of a new disk's active layer
  /// @param dataBytes received below `offset`
  record Checkpoint(
      UUID disk, UUID active, UUID layer, UUID snapshot, long offset, long dataBytes) {
    private Checkpoint at(long newOffset, long newBytes) {
      return new Checkpoint(disk, active, layer, snapshot, newOffset, newBytes);
    }
  }

  /// @param fence of the lock on `origin`
  /// @param key everything that must be the same for a transfer to resume
  PartialLayer(Context context, PoolDirectory poolDir, Fence fence, UUID origin, String key)
      throws IOException {
    this.context = context;
    this.poolDir = poolDir;
    this.fence = fence;
    this.key = key;
    Path folder = poolDir.root().resolve(PoolDirectory.RECEIVING);
    Ownership.ensureSubfolder(folder);
    this.file = folder.resolve(origin + ".qcow2");
    this.checkpointFile = folder.resolve(origin + ".checkpoint");
    Checkpoint stored = resumable();
    if (stored == null) {
      fence.delete(checkpointFile);
      fence.delete(file);
      stored =
          new Checkpoint(context.newId(), context.newId(), context.newId(), context.newId(), 0, 0);
    }
    this.checkpoint = stored;
  }

  Checkpoint checkpoint() {
    return checkpoint;
  }

  /// Null unless an earlier transfer with the same key left an intact layer.
  private @Nullable Checkpoint resumable() throws IOException {
    if (!Files.exists(checkpointFile) || !Files.exists(file)) {
      return null;
    }
    try {
      Args args = Args.decode(new String(Files.readAllBytes(checkpointFile), UTF_8));
      Checkpoint stored =
          new Checkpoint(
              args.id("disk"),
              args.id("active"),
              args.id("layer"),
              args.id("snapshot"),
              args.number("offset"),
              args.number("bytes"));
      if (!key.equals(args.text("key")) || !LayerFiles.isLayer(file, stored.layer)) {
        return null;
      }
      // A killed receiver leaks the clusters that it wrote after its last flush.
      try (FileStorage storage = Fence.openForWriting(file, LockMode.WRITER)) {
        return Qcow2Check.repair(storage, RepairMode.LEAKS, CheckProgress.NONE).corruptions() == 0
            ? stored
            : null;
      }
    } catch (IllegalArgumentException | IllegalStateException | ImageException _) {
      context
          .config()
          .progress()
          .warning(file + " or its checkpoint is damaged; the transfer starts again");
      return null;
    }
  }

  /// Receives what is missing, and returns the complete, durable file.
  ///
  /// @param below the layers that it is backed by, which stay open
  /// @param hideBelow the changes are those of a whole disk
  Path fill(
      Qcow2CreateOptions options,
      List<Layer> below,
      boolean hideBelow,
      SnapshotChanges changes,
      IncomingChecksums checksums,
      Progress progress)
      throws IOException {
    long resumed = checkpoint.offset;
    boolean fresh = resumed == 0;
    if (fresh) {
      try (FileStorage created = fence.createStaged(file, LockMode.WRITER)) {
        created.ignoreFlushes();
        Qcow2Create.create(created, options);
      }
      fence.publish(file);
    }
    try (FileStorage storage = Fence.openForWriting(file, LockMode.WRITER);
        Qcow2Layer top = MakeDisk.openIn(storage)) {
      storage.passCache();
      List<Layer> layers = new ArrayList<>(List.of(top));
      layers.addAll(below);
      Writer writer =
          new Writer(Chain.of(layers), changes.summary().dataBytes(), checksums, progress);
      RecordedRanges.prepareForScan(below);
      RecordedRanges.prepareForScan(List.of(top));
      if (fresh && hideBelow) {
        DiffApplier.zero(writer.chain, 0, writer.chain.size());
      }
      try {
        changes.transfer(checkpoint.offset, writer);
      } catch (IOException | RuntimeException e) {
        try {
          writer.checkpoint();
        } catch (IOException | RuntimeException again) {
          e.addSuppressed(again);
        }
        throw e;
      }
      writer.requireComplete();
      try {
        checksums.verify(writer.chain, changes.checksums(), resumed);
      } catch (DamagedException e) {
        forget();
        throw e;
      }
    }
    LayerFiles.flush(file);
    return file;
  }

  /// Call it once the file has been moved into the pool.
  void forget() throws IOException {
    fence.delete(checkpointFile);
  }

  private final class Writer implements DiffReader.Receiver {
    private final Chain chain;
    private final long announced;
    private final IncomingChecksums checksums;
    private final Progress progress;
    private long offset = checkpoint.offset;
    private long dataBytes = checkpoint.dataBytes;
    private long sinceSpaceCheck;

    private Writer(Chain chain, long announced, IncomingChecksums checksums, Progress progress) {
      this.checksums = checksums;
      this.progress = progress;
      this.chain = chain;
      this.announced = announced;
    }

    @Override
    public void data(long start, ByteBuffer bytes) throws IOException {
      int length = bytes.remaining();
      if (length > announced - dataBytes) {
        throw mismatch("more");
      }
      checkSpace(length);
      checksums.data(start, bytes);
      SparseWriter.write(chain, start, bytes);
      offset = start + length;
      dataBytes += length;
      if (dataBytes - checkpoint.dataBytes >= CHECKPOINT_BYTES) {
        checkpoint();
      }
      progress.advance(dataBytes, announced);
    }

    @Override
    public void zero(long start, long length) throws IOException {
      checkSpace(0);
      DiffApplier.zero(chain, start, length);
      offset = start + length;
    }

    /// Even a short range can allocate a cluster and a table.
    private void checkSpace(long length) {
      sinceSpaceCheck += length + 2L * chain.top().clusterSize();
      if (sinceSpaceCheck >= SPACE_CHECK_BYTES) {
        sinceSpaceCheck = 0;
        FreeSpaceGuard.in(context, poolDir.folder()).require("the replica", Math.max(1, length));
      }
    }

    private void checkpoint() throws IOException {
      if (offset == checkpoint.offset) {
        return;
      }
      chain.flush();
      checkpoint = checkpoint.at(offset, dataBytes);
      Args args =
          new Args()
              .with("key", key)
              .with("disk", checkpoint.disk)
              .with("active", checkpoint.active)
              .with("layer", checkpoint.layer)
              .with("snapshot", checkpoint.snapshot)
              .with("offset", offset)
              .with("bytes", dataBytes);
      fence.write(
          checkpointFile, args.encode().getBytes(UTF_8), PoolAccess.of(fence.poolDir())::grant);
    }

    private void requireComplete() throws IOException {
      if (dataBytes != announced) {
        forget();
        throw mismatch("less");
      }
    }

    private DamagedException mismatch(String amount) {
      return new DamagedException(
          ProblemCode.DAMAGED_STREAM,
          "the peer sent %s data than the %d bytes that it announced".formatted(amount, announced),
          "Try again.");
    }
  }
}

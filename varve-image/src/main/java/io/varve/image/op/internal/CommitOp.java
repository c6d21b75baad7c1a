// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.ffi.internal.BulkMemory;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.LayersBelow;
import io.varve.image.op.Progress;
import io.varve.image.op.internal.StepException.Step;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.threads.Throttle;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/// Copies the data of all layers above a base into that base (`qemu-img commit`), which then has
/// the content of the whole disk. A smaller base is grown first.
///
/// The upper layers are not modified, so the disk's content never changes, and the operation can be
/// restarted after a cancellation or a crash. Afterwards the caller empties or deletes them. The
/// commit invalidates any other overlay of the base, and cannot detect one. The disk must have no
/// writer, or the base would miss its writes.
///
/// Copies are rounded to units of the base's cluster size, at least 4 and at most 64 KiB, as in
/// QEMU: a unit that is partly held above is written whole.
///
/// The base changes, so the whole chain cannot use a chain map. The upper layers are therefore
/// opened as a separate chain that can, which makes lookups independent of their number.
public final class CommitOp {
  private static final int MIN_UNIT = 4096;
  private static final int MAX_UNIT = 65536;
  private static final int PIECE = 2 << 20;
  private static final int THREADS = 2;

  private final Chain disk;
  private final int depth;
  private final WritableLayer base;
  private final LayersBelow belowBase;
  private final StatusReader reader;
  private final Chain above;
  private final StatusReader aboveReader;
  private final Throttle throttle;
  private final Progress progress;
  private final WorkerSequencer turns = new WorkerSequencer(true, THREADS);
  private final AtomicLong copied = new AtomicLong();
  private final AtomicLong zeroed = new AtomicLong();
  private final int unit;
  private final long size;
  private long at;
  private long heldEnd;

  /// The last status of the upper layers, cached for all pieces within its extent.
  private @Nullable BlockStatus cachedStatus;

  private long pieces;

  private CommitOp(
      Chain disk,
      Chain above,
      int depth,
      WritableLayer base,
      Throttle throttle,
      Progress progress) {
    this.disk = disk;
    this.depth = depth;
    this.base = base;
    this.belowBase = LayersBelow.from(disk, depth + 1);
    this.reader = new StatusReader(disk);
    this.above = above;
    this.aboveReader = new StatusReader(above);
    this.throttle = throttle;
    this.progress = progress;
    boolean indexed = base instanceof Qcow2Layer || base.clusterSize() > 512;
    this.unit = indexed ? Math.clamp(base.clusterSize(), MIN_UNIT, MAX_UNIT) : MAX_UNIT;
    this.size = disk.size();
  }

  /// Commits and flushes the base.
  ///
  /// @param depth of the base in the chain, 1 or more; that layer is open for writing
  /// @throws StepException if a read or a write fails
  /// @throws java.util.concurrent.CancellationException if the progress throws it
  public static PullResult commit(Chain disk, int depth, Throttle throttle, Progress progress)
      throws IOException {
    List<io.varve.image.Layer> layers = disk.layers();
    if (depth < 1
        || depth >= layers.size()
        || !(layers.get(depth) instanceof WritableLayer base)
        || !base.writable()) {
      throw new IllegalArgumentException(
          "%s: layer %d is no base that is open for writing".formatted(disk.top().name(), depth));
    }
    // Not closed, because `disk` owns the layers.
    Chain above = Chain.of(layers.subList(0, depth));
    CommitOp op = new CommitOp(disk, above, depth, base, throttle, progress);
    if (op.size > base.size()) {
      base.resize(op.size, op.belowBase);
    }
    Workers.run(op.size <= PIECE ? 1 : THREADS, op::work);
    base.flush();
    return new PullResult(op.copied.get(), op.zeroed.get());
  }

  /// @param from the chain to read: only the upper layers, if one of them holds the whole piece
  private record Piece(long at, long length, boolean zero, Chain from, long number) {}

  private void work() {
    try (BulkMemory memory = new BulkMemory(PIECE)) {
      ByteBuffer buffer = memory.bytes();
      for (Piece piece = next(); piece != null; piece = next()) {
        if (!piece.zero()) {
          read(piece, buffer);
        }
        if (!turns.await(piece.number())) {
          return;
        }
        throttle.take(piece.length());
        write(piece, buffer);
        turns.done(piece.number());
      }
    } catch (IOException e) {
      turns.stop();
      throw new UncheckedIOException(e);
    } catch (RuntimeException | Error e) {
      turns.stop();
      throw e;
    }
  }

  /// The next piece to move, null at the end.
  private synchronized @Nullable Piece next() throws IOException {
    while (at < size && !turns.stopped()) {
      progress.advance(at, size);
      if (at < heldEnd || findHeld()) {
        return pieceHere();
      }
    }
    if (at >= size) {
      progress.advance(size, size);
    }
    return null;
  }

  /// Aligns the range at `at` to units if an upper layer holds it. Otherwise skips it and returns
  /// false.
  private boolean findHeld() throws IOException {
    BlockStatus status = above(at, size);
    if (!isAbove(status)) {
      at = status.end();
      return false;
    }
    at = Math.max(heldEnd, at - at % unit);
    heldEnd = Math.min(size, Math.ceilDiv(status.end(), unit) * unit);
    return true;
  }

  private Piece pieceHere() throws IOException {
    long start = at;
    BlockStatus status = above(start, heldEnd);
    Chain from = above;
    if (!isAbove(status)) {
      status = status(reader, start, status.end());
      from = disk;
    }
    long length = Math.min(status.end(), heldEnd) - start;
    length -= length % unit;
    boolean zero = false;
    if (length == 0) {
      length = Math.min(unit, size - start);
      from = disk;
    } else if (status.data()) {
      length = Math.min(length, PIECE);
    } else {
      zero = true;
    }
    at = start + length;
    return new Piece(start, length, zero, from, pieces++);
  }

  private BlockStatus above(long where, long end) throws IOException {
    BlockStatus status = cachedStatus;
    if (status == null || where < status.start() || where >= status.end()) {
      status = status(aboveReader, where, end);
      cachedStatus = status;
    }
    return status;
  }

  /// True if an upper layer determines the content, either by holding it or by ending before it and
  /// so masking the base.
  private boolean isAbove(BlockStatus status) {
    return status.present() || status.depth() < depth - 1;
  }

  private static BlockStatus status(StatusReader reader, long where, long end) throws IOException {
    try {
      return reader.at(where, end - where);
    } catch (IOException e) {
      throw new StepException(Step.STATUS, 0, where, e);
    }
  }

  private void read(Piece piece, ByteBuffer buffer) throws StepException {
    try {
      piece.from().read(GuestOffset.of(piece.at()), buffer.clear().limit((int) piece.length()));
    } catch (IOException e) {
      throw new StepException(Step.READ, 0, piece.at(), e);
    }
  }

  private void write(Piece piece, ByteBuffer buffer) throws StepException {
    GuestOffset where = GuestOffset.of(piece.at());
    try {
      if (piece.zero()) {
        base.zero(where, piece.length(), ZeroMode.UNMAP, belowBase);
        zeroed.addAndGet(piece.length());
      } else {
        base.write(where, buffer.clear().limit((int) piece.length()), belowBase);
        copied.addAndGet(piece.length());
      }
    } catch (IOException e) {
      throw new StepException(Step.WRITE, 0, piece.at(), e);
    }
  }
}

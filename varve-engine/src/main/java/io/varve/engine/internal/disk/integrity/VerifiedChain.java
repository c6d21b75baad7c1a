// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.sparse.SparseChain;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Compares what an open snapshot shows with its stored checksums. Thread-safe.
public final class VerifiedChain {
  private final Context context;
  private final PoolDirectory poolDir;
  private final Chain chain;
  private final SparseChain sparse;
  private final String name;

  /// Null without usable checksums.
  private @Nullable UUID layer;

  private ChecksumFiles files;

  /// @param layer the snapshot's; null if it has no frozen layer
  /// @param name its address
  public VerifiedChain(
      Context context, PoolDirectory poolDir, @Nullable UUID layer, Chain chain, String name) {
    this.context = context;
    this.poolDir = poolDir;
    this.chain = chain;
    this.sparse = new SparseChain(chain);
    this.name = name;
    this.files = new ChecksumFiles(poolDir);
    this.layer =
        layer != null && poolDir.virtual() && Files.exists(files.file(layer)) ? layer : null;
  }

  public synchronized boolean hasChecksums() {
    return layer != null;
  }

  /// Null without checksums. A damaged checksum file stops neither a backup nor a restore.
  synchronized ChecksumFiles.@Nullable Expected expected(long offset) throws IOException {
    for (int attempt = 0; layer != null; attempt++) {
      try {
        return files.expected(layer, offset);
      } catch (ChecksumFiles.Invalid e) {
        // The files may just have been combined.
        files = new ChecksumFiles(poolDir);
        if (attempt > 0) {
          context.warn(name + " is read without verification", e);
          layer = null;
        }
      }
    }
    return null;
  }

  /// False if a damaged header has changed the size.
  synchronized boolean hasRecordedSize() throws IOException {
    return expected(Long.MAX_VALUE) == null
        || files.load(Objects.requireNonNull(layer)).header().size() == chain.size();
  }

  /// The checksum of the block at `offset`, or of the unallocated blocks from there up to `limit`.
  ChecksumFiles.Expected actual(long offset, long limit) throws IOException {
    ChainExtent extent = sparse.where(offset, Math.min(Blocks.SIZE, chain.size() - offset));
    if (extent.readsAsZero() && extent.length() == Blocks.SIZE) {
      long end = sparse.where(offset, Math.min(limit, chain.size()) - offset).end();
      return new ChecksumFiles.Expected(
          Blocks.ZERO_CHECKSUM, Math.max(extent.end(), end - end % Blocks.SIZE));
    }
    return new ChecksumFiles.Expected(Blocks.checksum(block(offset)), offset + Blocks.SIZE);
  }

  /// Valid until this thread reads the next one.
  private ByteBuffer block(long offset) throws IOException {
    ByteBuffer block = ReadBuffer.get().slice(0, Blocks.SIZE);
    int length = (int) Math.min(Blocks.SIZE, chain.size() - offset);
    chain.read(GuestOffset.of(offset), block.slice(0, length));
    Zeros.fill(block.slice(length, Blocks.SIZE - length));
    return block;
  }

  /// Fills `dst`.
  ///
  /// @throws DamagedException if a block that it overlaps does not match its checksum
  public void read(long offset, ByteBuffer dst) throws IOException {
    for (long at = offset; dst.hasRemaining(); ) {
      long start = at - at % Blocks.SIZE;
      ChecksumFiles.Expected expected = expected(start);
      if (expected == null) {
        chain.read(GuestOffset.of(at), dst);
        return;
      }
      ByteBuffer block = block(start);
      if (Blocks.checksum(block) != expected.checksum()) {
        throw mismatch(start);
      }
      int length = (int) Math.min(dst.remaining(), start + Blocks.SIZE - at);
      dst.put(block.slice((int) (at - start), length));
      at += length;
    }
  }

  /// True if the checksums record data in a whole block of a range. A damaged index shows a hole
  /// there.
  public boolean recordsData(long start, long end) throws IOException {
    for (long at = Blocks.roundUp(start); at <= end - Blocks.SIZE; ) {
      ChecksumFiles.Expected expected = expected(at);
      if (expected == null || expected.checksum() != Blocks.ZERO_CHECKSUM) {
        return expected != null;
      }
      at = expected.end();
    }
    return false;
  }

  /// Reads the whole snapshot.
  ///
  /// @throws DamagedException if it does not match its checksums
  public void verify() throws IOException {
    if (!hasRecordedSize()) {
      throw damaged("its size is not the recorded one");
    }
    for (long at = 0; at < chain.size(); ) {
      Waits.requireWanted();
      ChecksumFiles.Expected expected = expected(at);
      if (expected == null) {
        return;
      }
      ChecksumFiles.Expected found = actual(at, expected.end());
      if (found.checksum() != expected.checksum()) {
        throw mismatch(at);
      }
      at = found.end();
    }
  }

  DamagedException mismatch(long offset) {
    return damaged("the block at offset %d does not match its checksum".formatted(offset));
  }

  DamagedException damaged(String how) {
    return new DamagedException(
        ProblemCode.CORRUPT_IMAGE,
        name + " is damaged: " + how,
        "Repair it on its host: varve scrub %s --repair. For a replica, name its source with --from."
            .formatted(poolDir.row().name()));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.image.diff.internal;

import io.varve.ffi.IoMemory;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.op.Progress;
import io.varve.image.sparse.SparseChain;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/// A digest of a disk's size and guest-visible content. It is a SHA-256 Merkle tree, so that runs
/// of zeros of any length are cheap. It does not depend on the disk's layers, or on how zeros are
/// stored. See `docs/format/diff-stream.md`.
///
/// For one thread.
public final class DiskDigest {
  /// Bytes of a digest.
  public static final int LENGTH = 32;

  /// Bytes of the disk in one leaf.
  public static final int LEAF = 64 << 10;

  private static final int MOST_LEVELS = 64;
  private static final int PIECE = 16 * LEAF;
  private static final byte LEAF_MARK = 0;
  private static final byte NODE_MARK = 1;
  private static final byte[] ROOT_MARK = "varve-disk-1".getBytes(StandardCharsets.US_ASCII);

  private final MessageDigest sha;
  private final byte[][] zeros = new byte[MOST_LEVELS][];
  private final byte[] @Nullable [] pending = new byte[MOST_LEVELS][];
  private long leaves;

  /// The end of the data extent that the last lookup found.
  private long dataEnd;

  private DiskDigest() {
    try {
      sha = MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every Java has SHA-256", e);
    }
    sha.update(LEAF_MARK);
    zeros[0] = sha.digest(new byte[LEAF]);
    for (int level = 1; level < MOST_LEVELS; level++) {
      zeros[level] = node(zeros[level - 1], zeros[level - 1]);
    }
  }

  /// Reads what the disk holds, once.
  ///
  /// @throws java.util.concurrent.CancellationException if `progress` throws it
  public static byte[] of(Chain disk, Progress progress) throws IOException {
    return new DiskDigest().read(disk, progress);
  }

  /// Computes a digest from the pieces of a disk that hold data.
  public static final class Incremental {
    private final DiskDigest digest = new DiskDigest();
    private final long size;

    public Incremental(long size) {
      this.size = size;
    }

    /// Adds the next piece. It starts at a multiple of [#LEAF], and ends at one or at the disk's
    /// end. What the pieces skip is zero.
    public void add(long start, ByteBuffer data) {
      digest.addZeros(start / LEAF - digest.leaves);
      int padded = Math.toIntExact(leavesOf(data.remaining()) * LEAF);
      digest.addLeaves(ByteBuffer.allocate(padded).put(data.duplicate()), padded);
    }

    public byte[] finish() {
      digest.addZeros(leavesOf(size) - digest.leaves);
      return digest.finish(size, leavesOf(size));
    }
  }

  private byte[] read(Chain disk, Progress progress) throws IOException {
    long size = disk.size();
    long total = leavesOf(size);
    ByteBuffer piece = IoMemory.allocate(PIECE);
    SparseChain extents = new SparseChain(disk);
    while (leaves < total) {
      progress.advance(Math.min(size, leaves * LEAF), size);
      long zero = zeroLeaves(extents, size, total);
      if (zero > 0) {
        addZeros(zero);
      } else {
        addData(disk, size, piece);
      }
    }
    progress.advance(size, size);
    return finish(size, total);
  }

  private static long leavesOf(long size) {
    return size / LEAF + (size % LEAF == 0 ? 0 : 1);
  }

  /// The number of following leaves that the indexes and holes show to be zero.
  private long zeroLeaves(SparseChain disk, long size, long total) throws IOException {
    long start = leaves * LEAF;
    if (start < dataEnd) {
      return 0;
    }
    long at = start;
    while (at < size) {
      ChainExtent extent = disk.where(at, size - at);
      if (!extent.readsAsZero()) {
        dataEnd = extent.end();
        return (at - start) / LEAF;
      }
      at = extent.end();
    }
    return total - leaves;
  }

  private void addData(Chain disk, long size, ByteBuffer piece) throws IOException {
    long start = leaves * LEAF;
    int length = (int) Math.min(PIECE, Math.min(size, leavesOf(dataEnd) * LEAF) - start);
    disk.read(GuestOffset.of(start), piece.clear().limit(length));
    int padded = (length + LEAF - 1) / LEAF * LEAF;
    piece.limit(padded);
    while (piece.hasRemaining()) {
      piece.put((byte) 0);
    }
    addLeaves(piece, padded);
  }

  private void addLeaves(ByteBuffer piece, int length) {
    for (int at = 0; at < length; at += LEAF) {
      ByteBuffer leaf = piece.slice(at, LEAF);
      if (Zeros.only(leaf)) {
        add(zeros[0], 0);
      } else {
        sha.update(LEAF_MARK);
        sha.update(leaf);
        add(sha.digest(), 0);
      }
      leaves++;
    }
  }

  private void addZeros(long count) {
    long left = count;
    while (left > 0) {
      int aligned = leaves == 0 ? MOST_LEVELS - 2 : Long.numberOfTrailingZeros(leaves);
      int level = Math.min(aligned, 63 - Long.numberOfLeadingZeros(left));
      add(zeros[level], level);
      leaves += 1L << level;
      left -= 1L << level;
    }
  }

  /// Works like the carry in a binary counter: two adjacent hashes of one level combine into one of
  /// the next level.
  private void add(byte[] hash, int level) {
    byte[] carried = hash;
    int at = level;
    for (byte[] left = pending[at]; left != null; left = pending[at]) {
      carried = node(left, carried);
      pending[at] = null;
      at++;
    }
    pending[at] = carried;
  }

  private byte[] node(byte[] left, byte[] right) {
    sha.update(NODE_MARK);
    sha.update(left);
    return sha.digest(right);
  }

  private byte[] finish(long size, long total) {
    int levels = total <= 1 ? 0 : 64 - Long.numberOfLeadingZeros(total - 1);
    addZeros((1L << levels) - total);
    byte[] top = pending[levels];
    if (top == null) {
      // Only a disk of no bytes has no leaf.
      top = zeros[0];
    }
    sha.update(ROOT_MARK);
    sha.update(ByteBuffer.allocate(Long.BYTES).putLong(0, size));
    return sha.digest(top);
  }

  /// True if both are the same digest.
  public static boolean same(byte[] a, byte[] b) {
    return Arrays.equals(a, b);
  }
}

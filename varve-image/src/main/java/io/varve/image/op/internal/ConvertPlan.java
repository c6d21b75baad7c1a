// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// Divides a conversion into pieces: data to copy, ranges to zero, and ranges left to the target's
/// backing file. Not thread-safe.
final class ConvertPlan {
  /// Longest piece of data that QEMU copies at once.
  static final int MAX_DATA = 2 << 20;

  /// The limit between local files. It is larger because each piece starts with a cold cache, which
  /// costs as much as copying a few hundred KiB.
  static final int MAX_LOCAL_DATA = 4 << 20;

  /// The maximum length of any piece: the largest multiple of 512 that fits in an `int`.
  private static final long MAX_PIECE = Integer.MAX_VALUE & -512L;

  /// The action for a piece.
  enum Kind {
    DATA,
    ZERO,
    /// Nothing; the target's backing file supplies the content.
    BASE
  }

  /// @param searched whether zero detection applies to its data
  record Piece(long at, long length, Kind kind, boolean searched) {}

  private final Sources sources;
  private final ConvertOptions options;

  /// Compressed clusters are written whole; 1 if nothing is compressed.
  private final int unit;

  private final int maxData;

  private long at;
  private long statusEnd;
  private Kind kind = Kind.DATA;

  /// Whether zero detection is on. Copy offloading disables it until, as in QEMU, the first extent
  /// that cannot be offloaded.
  private boolean detectZeros;

  /// @param longest the maximum length of a data piece, without compression
  ConvertPlan(Sources sources, ConvertOptions options, int targetCluster, int longest) {
    this.sources = sources;
    this.options = options;
    this.detectZeros = !options.offload();
    this.unit = options.compressed() ? targetCluster : 1;
    this.maxData = options.compressed() ? Math.max(MAX_DATA / 2, unit) : longest;
  }

  /// The next piece, null at the end.
  @Nullable Piece next() throws IOException {
    long total = sources.total();
    if (at >= total) {
      return null;
    }
    long length = Math.min(total - at, MAX_PIECE);
    boolean beyondBacking = false;
    if (options.overBase()) {
      // Zeros need not be written beyond the end of the backing file.
      beyondBacking = at >= options.baseSize();
      length = beyondBacking ? length : Math.min(length, options.baseSize() - at);
    }
    if (statusEnd <= at) {
      loadStatus(length, beyondBacking);
    }
    length = Math.min(length, statusEnd - at);
    if (kind == Kind.DATA) {
      length = Math.min(length, maxData);
    }
    if (unit > 1) {
      length = wholeClusters(length, total);
    }
    if (options.sparse() == 0 && kind == Kind.ZERO) {
      length = Math.min(length, maxData);
    }
    Piece piece = new Piece(at, length, kind, detectZeros);
    at += length;
    return piece;
  }

  private long wholeClusters(long length, long total) {
    if (length < unit) {
      kind = Kind.DATA;
      return Math.min(unit, total - at);
    }
    return length - length % unit;
  }

  private void loadStatus(long maxLength, boolean beyondBacking) throws IOException {
    BlockStatus status = sources.status(at, maxLength, options.overBase());
    if (status == null) {
      kind = Kind.DATA;
      statusEnd = at + 512;
      return;
    }
    detectZeros |= status.data() && status.compressed();
    int index = sources.indexOf(at);
    long length = (status.length() + 511) & -512L;
    // Ending on a cluster of the source spares reading (and decoding) that cluster twice.
    long tail = (at - sources.startOf(index) + length) % sources.clusterSize(index);
    if (length > tail) {
      length -= tail;
    }
    if (status.zero()) {
      kind = beyondBacking ? Kind.BASE : Kind.ZERO;
    } else if (status.data()) {
      kind = Kind.DATA;
    } else {
      kind = options.overBase() ? Kind.BASE : Kind.DATA;
    }
    statusEnd = at + length;
  }
}

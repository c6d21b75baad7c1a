// SPDX-License-Identifier: Apache-2.0
package io.varve.image.diff.internal;

import io.varve.image.ExtentKind;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.diff.DiffTotals;
import io.varve.image.diff.RangeSink;
import io.varve.image.sparse.SparseChain;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.PriorityQueue;
import org.jspecify.annotations.Nullable;

/// Finds the ranges in which two states of a disk may differ, using only the indexes of the layers
/// above their common base. The cost depends on what these layers hold, not on the disk's size. No
/// data is read.
///
/// Ranges that are not reported are equal. A reported range may also be equal, if the guest rewrote
/// the same bytes; [DifferentBytes] filters those out by reading them.
///
/// Memory is one extent for each layer above the common base. For one thread.
public final class DiffOp {
  private final @Nullable Chain from;
  private final Chain to;
  private final @Nullable SparseChain fromExtents;
  private final SparseChain toExtents;
  private final boolean oneFile;
  private final RangeJoiner out;
  private final Deque<Range> forced;

  /// Everything before this offset is reported.
  private long done;

  private DiffOp(Sides sides, RangeSink sink) {
    this.from = sides.from;
    this.to = sides.to;
    this.fromExtents = from == null ? null : new SparseChain(from);
    this.toExtents = new SparseChain(to);
    this.oneFile = sides.oneFile;
    this.out = new RangeJoiner(sink);
    this.forced = new ArrayDeque<>(sides.forced);
  }

  /// Guest offsets; `end` is exclusive.
  public record Range(long start, long end) {}

  /// Two states of a disk.
  ///
  /// @param from the base state, usually the older one; null for an empty disk
  /// @param fromAbove how many of its layers are above the first one that both share
  /// @param to the resulting state
  /// @param toAbove likewise; all of its layers if they share none
  /// @param oneFile the top layers are two states of one file: snapshots inside it, or the active
  ///   state, so that equal host offsets mean equal bytes
  /// @param forced reported even if both states are equal there, for a receiver whose copy of
  ///   `from` differs; ascending and disjoint
  public record Sides(
      @Nullable Chain from,
      int fromAbove,
      Chain to,
      int toAbove,
      boolean oneFile,
      List<Range> forced) {
    public Sides(@Nullable Chain from, int fromAbove, Chain to, int toAbove, boolean oneFile) {
      this(from, fromAbove, to, toAbove, oneFile, List.of());
    }

    public Sides withForced(List<Range> ranges) {
      return new Sides(from, fromAbove, to, toAbove, oneFile, List.copyOf(ranges));
    }

    /// The difference between an empty disk and `to`.
    public static Sides whole(Chain to) {
      return new Sides(null, 0, to, to.depth(), false);
    }
  }

  /// Reports the ranges within the size of `to`, in ascending order. `from` reads as zeros beyond
  /// its end.
  public static void ranges(Sides sides, RangeSink sink) throws IOException {
    DiffOp op = new DiffOp(sides, sink);
    op.sweep(sides);
    op.out.end();
  }

  /// Bytes in the ranges of both kinds.
  public static DiffTotals total(Sides sides) throws IOException {
    long[] sums = new long[3];
    ranges(
        sides,
        (_, length, zero) -> {
          sums[zero ? 1 : 0] += length;
          sums[2]++;
        });
    return new DiffTotals(sums[2], sums[0], sums[1]);
  }

  private void sweep(Sides sides) throws IOException {
    // A layer hides its backing file beyond its own end, without holding anything there.
    long limit = Math.min(to.size(), smallest(to, sides.toAbove));
    if (from != null) {
      limit = Math.min(limit, smallest(from, sides.fromAbove));
    }
    PriorityQueue<HeldCursor> cursors =
        new PriorityQueue<>(Comparator.comparingLong(HeldCursor::start));
    addAll(cursors, to.layers(sides.toAbove), limit);
    if (from != null) {
      addAll(cursors, from.layers(sides.fromAbove), limit);
    }
    long at = 0;
    for (HeldCursor next = cursors.poll(); next != null; next = cursors.poll()) {
      long end = Math.min(next.end(), limit);
      if (end > at) {
        report(Math.max(at, next.start()), end);
        at = end;
      }
      if (next.seek(Math.max(at, next.end()))) {
        cursors.add(next);
      }
    }
    report(limit, to.size());
  }

  /// Reports the differences in a range, and the forced ranges that begin before its end.
  private void report(long start, long end) throws IOException {
    while (!forced.isEmpty() && forced.element().start < end) {
      Range range = forced.remove();
      classify(Math.max(start, done), range.start);
      done = Math.min(range.end, to.size());
      for (long at = range.start; at < done; ) {
        ChainExtent now = toExtents.where(at, done - at);
        out.range(at, now.length(), now.readsAsZero());
        at = now.end();
      }
    }
    classify(Math.max(start, done), end);
  }

  private static long smallest(Chain chain, int layers) throws IOException {
    return chain.layers(layers).stream().mapToLong(Layer::size).min().orElse(Long.MAX_VALUE);
  }

  private static void addAll(PriorityQueue<HeldCursor> cursors, List<Layer> layers, long limit)
      throws IOException {
    for (Layer layer : layers) {
      HeldCursor cursor = new HeldCursor(layer, limit);
      if (cursor.seek(0)) {
        cursors.add(cursor);
      }
    }
  }

  /// Compares the mappings of both sides in a range that a layer above the common base holds.
  private void classify(long start, long end) throws IOException {
    for (long at = start; at < end; ) {
      ChainExtent now = toExtents.where(at, end - at);
      classify(now);
      at = now.end();
    }
  }

  private void classify(ChainExtent now) throws IOException {
    boolean zero = now.readsAsZero();
    for (long at = now.start(); at < now.end(); ) {
      long length = now.end() - at;
      boolean same = zero;
      if (fromExtents != null && at < fromExtents.size()) {
        ChainExtent before = fromExtents.where(at, Math.min(length, fromExtents.size() - at));
        length = before.length();
        same = zero ? before.readsAsZero() : samePlace(before, now);
      }
      if (!same) {
        out.range(at, length, zero);
      }
      at += length;
    }
  }

  /// @param before begins within `now`
  private boolean samePlace(ChainExtent before, ChainExtent now) {
    long in = now.kind() == ExtentKind.DATA ? before.start() - now.start() : 0;
    return oneFile
        && before.depth() == 0
        && now.depth() == 0
        && before.kind() == now.kind()
        && (now.kind() == ExtentKind.DATA || now.kind() == ExtentKind.COMPRESSED)
        && before.hostOffset() >= 0
        && before.hostOffset() == now.hostOffset() + in;
  }
}

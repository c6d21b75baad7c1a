// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.ffi.internal.BulkMemory;
import io.varve.image.chain.Chain;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;

/// Copies data uncompressed, and skips runs of zeros. These are detected in the parallel phase,
/// because writes to a file are serialized and the writing thread should do nothing else.
final class PlainPieceWriter extends PieceWriter {
  /// Native memory, because a heap buffer would add a copy to each read and write.
  private final BulkMemory memory;

  private final ByteBuffer buffer;

  private final SparseRuns runs;

  /// The runs of this piece, zeros negative.
  private int[] found = new int[16];

  private int count;
  private long at;
  private int length;

  /// @param longest the maximum length of a piece
  PlainPieceWriter(Sources sources, Chain to, ConvertOptions options, int longest) {
    super(sources, to, options);
    this.memory = new BulkMemory(longest);
    this.buffer = memory.bytes().order(ByteOrder.nativeOrder());
    this.runs =
        new SparseRuns(options.sparse(), Math.max(512, Integer.highestOneBit(options.sparse())));
  }

  @Override
  void prepare(long pieceAt, int pieceLength, boolean zero) throws IOException {
    at = pieceAt;
    length = pieceLength;
    if (zero) {
      Zeros.fill(buffer.clear().limit(length));
    } else {
      read();
    }
    divide();
  }

  private void read() throws IOException {
    try {
      sources.read(at, buffer.clear().limit(length));
    } catch (StepException e) {
      if (length <= ConvertPlan.MAX_DATA) {
        throw e;
      }
      // Retry in smaller parts, so that the error has a more precise offset.
      for (int from = 0; from < length; from += ConvertPlan.MAX_DATA) {
        sources.read(at + from, buffer.clear().position(from).limit(endOfPart(from)));
      }
    }
  }

  private int endOfPart(int from) {
    return Math.min(length, from + ConvertPlan.MAX_DATA);
  }

  private void divide() {
    count = 0;
    if (options.sparse() == 0 || !searched()) {
      found[count++] = length;
      return;
    }
    // Scan in QEMU's piece size for the same result: a short run of zeros can count at a piece
    // boundary.
    for (int from = 0; from < length; from += ConvertPlan.MAX_DATA) {
      runs.reset(buffer, from, endOfPart(from), at);
      while (runs.hasNext()) {
        add(runs.next());
      }
    }
  }

  private void add(int run) {
    if (count > 0 && (found[count - 1] > 0) == (run > 0)) {
      found[count - 1] += run;
      return;
    }
    if (count == found.length) {
      found = Arrays.copyOf(found, 2 * count);
    }
    found[count++] = run;
  }

  @Override
  long write() throws IOException {
    long written = 0;
    int from = 0;
    for (int i = 0; i < count; i++) {
      int run = found[i];
      if (run > 0) {
        writeData(at + from, buffer.slice(from, run), at);
        written += run;
      } else {
        zero(at + from, -run);
      }
      from += Math.abs(run);
    }
    return written;
  }

  @Override
  public void close() {
    memory.close();
  }
}

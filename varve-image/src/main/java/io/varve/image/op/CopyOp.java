// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op;

import io.varve.image.WritableLayer;
import io.varve.image.chain.Chain;
import io.varve.image.op.internal.ConvertOp;
import io.varve.image.op.internal.ConvertOptions;
import io.varve.image.op.internal.StepException;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.List;

/// Copies a whole disk into an empty layer: full clone, import, export. [ConvertOp] does the work,
/// and can do more.
///
/// Holes are found in the index and zero blocks by scanning. Both are skipped, because the empty
/// target already reads as zeros.
public final class CopyOp {
  /// The shortest run of zeros that is skipped; equal to the default cluster size.
  private static final int BLOCK = 64 << 10;

  private CopyOp() {}

  /// Copies and flushes.
  ///
  /// @param to empty, without a base, at least as large as `from`
  /// @param threads the number of worker threads, at least 1
  /// @throws java.util.concurrent.CancellationException if `progress` throws it
  public static CopyResult copy(Chain from, WritableLayer to, int threads, Progress progress)
      throws IOException {
    return convert(from, to, threads, progress, ConvertOptions.defaults());
  }

  /// Copies all non-zero clusters, compressing those that shrink, and flushes. This suits images
  /// that are mostly read, because a later write stores the cluster uncompressed.
  ///
  /// @param to as for [#copy], empty and without a base
  public static CopyResult copyCompressed(Chain from, Qcow2Layer to, int threads, Progress progress)
      throws IOException {
    ConvertOptions compressed = ConvertOptions.defaults().withCompressed(true);
    return convert(from, to, threads, progress, compressed);
  }

  private static CopyResult convert(
      Chain from, WritableLayer to, int threads, Progress progress, ConvertOptions how)
      throws IOException {
    ConvertOptions options =
        how.withZeroed(true).withSparse(BLOCK).withThreads(threads).withProgress(progress);
    try {
      return ConvertOp.convert(List.of(from), Chain.of(List.of(to)), options.withWholeCopy());
    } catch (StepException e) {
      throw e.reason();
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import java.io.IOException;

/// Merges adjacent layers of a chain into one of them, the *keeper*. Afterwards the keeper has
/// their combined content, and the others can be deleted.
///
/// Readers of the chain never see a change, even if they opened the layers earlier: data written to
/// the keeper is either masked by a higher layer or equal to what was already visible. A merge can
/// therefore be restarted after a cancellation or a crash, and open files remain valid even after
/// they are unlinked.
///
/// The exception is QEMU, which reads zeros beyond the length that a file had when it was opened.
/// If the top layer is the keeper, no QEMU may already have it open
/// ([io.varve.image.storage.OtherReaders]), and the file is extended in advance for any that opens
/// it later ([io.varve.image.qcow2.Qcow2Intake#makeRoom]).
///
/// The caller must exclude other writers from all layers. The exception is the top layer, if it is
/// the keeper and the writer uses the same open [Layer]; those writes are preserved.
public sealed interface LayerMerge permits ClusterMerge, UnitMerge {
  /// Computes the remaining cost from the indexes, with the same traversal as [#run].
  ///
  /// @param cursor from [Listener#moved], or 0 for the whole merge
  MergeCost cost(long cursor) throws IOException;

  /// Moves the data, then the dirty bitmaps ([io.varve.image.qcow2.DirtyBitmaps#inherit]). Durable
  /// after the keeper's next flush.
  ///
  /// @param cursor where to resume, or 0 to start. Everything before it must be durable in the
  ///   keeper
  void run(long cursor, Listener listener) throws IOException;

  /// Receives the progress of a merge. The layers are consistent between steps.
  @FunctionalInterface
  interface Listener {
    /// @param bytes moved since the last call
    /// @param sharedBytes the part of `bytes` that was reflinked rather than copied
    /// @param cursor where to resume after a [io.varve.image.WritableLayer#flush()] of the keeper
    /// @throws java.util.concurrent.CancellationException to stop
    void moved(long bytes, long sharedBytes, long cursor) throws IOException;
  }
}

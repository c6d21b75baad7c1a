// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.image.diff.internal.DiffReader;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The ranges in which a snapshot differs from a base, ready to be transferred. For one thread.
public interface SnapshotChanges extends AutoCloseable {
  /// @param size of the snapshot
  /// @param baseSize 0 without a base
  /// @param dataBytes the sum of the ranges that hold data
  /// @param fingerprint identifies the list of ranges, which a merge at the source can change
  record Summary(long size, long baseSize, long dataBytes, String fingerprint) {}

  Summary summary();

  /// The part of [Summary#dataBytes] that a copy stores. It may read a sample of the data.
  default long estimateStoredBytes() {
    return summary().dataBytes();
  }

  /// Passes the ranges from a guest offset on to `sink`, ascending. May be called once.
  void transfer(long from, DiffReader.Receiver sink) throws IOException;

  /// The source's block checksums, once [#transfer] has returned; null if it provides none.
  default byte @Nullable [] checksums() {
    return null;
  }

  @Override
  void close();
}

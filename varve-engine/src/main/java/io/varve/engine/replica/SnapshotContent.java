// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.vm.VmBackup;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/// An open snapshot of a [ReplicaReader]. Thread-safe. A call costs one round trip.
public interface SnapshotContent extends AutoCloseable {
  /// A range that holds data.
  record Extent(long offset, long length) {}

  long size();

  /// Fills `dst`. The range must end within the size.
  void read(long offset, ByteBuffer dst);

  /// The parts of a range that hold data, ascending. The rest reads as zeros.
  List<Extent> map(long offset, long length);

  /// The ranges that may differ from an image, ascending. The image reads as zeros beyond its end.
  /// No data is fetched from the source.
  default List<Extent> differences(VmBackup.Image image) throws IOException {
    return List.of(new Extent(0, size()));
  }

  /// The digest of all that a guest reads, in hexadecimal (docs/format/diff-stream.md). The side
  /// that has the data reads it.
  String digest();

  /// Compares all data with its checksums, on the side that has it, and fails with `CORRUPT_IMAGE`.
  /// It does nothing if that side has no checksums for it.
  void verify();

  @Override
  void close();
}

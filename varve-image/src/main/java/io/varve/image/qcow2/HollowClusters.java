// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Avoids reading holes in metadata clusters. The header and the refcount table of most images end
/// within 4 KiB, followed by a hole. Reading it makes the kernel fill pages with zeros, which takes
/// longer than a seek.
final class HollowClusters {
  /// Bytes that are always read.
  static final int START = 4096;

  /// Shorter ranges are read without checking for a hole.
  private static final int LEAST = 8 * START;

  private HollowClusters() {}

  /// Like [EntryTable#load].
  static EntryTable table(Storage storage, long offset, int count) throws IOException {
    long length = (long) count * Long.BYTES;
    if (isWorthASeek(storage, length)) {
      ByteBuffer start = ByteBuffer.allocate(START);
      storage.read(offset, start);
      if (isHollow(storage, offset, length, start)) {
        long[] entries = new long[START / Long.BYTES];
        start.flip().asLongBuffer().get(entries);
        return new EntryTable(offset, count, entries);
      }
    }
    return EntryTable.load(storage, offset, count);
  }

  /// A fault-injecting storage must see the same reads as with QEMU.
  private static boolean isWorthASeek(Storage storage, long length) {
    return length >= LEAST && storage.capabilities().sparse() && !storage.listens();
  }

  /// True if everything after the first [#START] bytes of a range is a hole.
  ///
  /// @param start the first [#START] bytes of the range; no hole is trusted unless they end in
  ///   zeros
  static boolean isHollow(Storage storage, long position, long length, ByteBuffer start)
      throws IOException {
    if (!isWorthASeek(storage, length) || start.getLong(START - Long.BYTES) != 0) {
      return false;
    }
    Storage.DataRange data = storage.nextData(position + START);
    return data == null || data.position() >= position + length;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.check;

import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.format.L2Entry;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Finds clusters that the active disk writes in place, although they have another use. It compares
/// the COPIED bits with the counted references, so it works on an image with stale refcounts. Run
/// it only if the count has found no errors.
record OverlapCheck(CheckedImage image, Tally tally, References references) {
  /// Bytes of the L1 table that are in memory at once.
  private static final int CHUNK = 1 << 20;

  void run() throws IOException {
    Header header = image.header();
    long end = header.l1Offset() + (long) header.l1Size() * Long.BYTES;
    for (long at = header.l1Offset(); at < end; at += CHUNK) {
      ByteBuffer part = image.read(at, (int) Math.min(CHUNK, end - at));
      while (part.hasRemaining()) {
        long entry = part.getLong();
        long table = L1Entry.offset(entry);
        if (table != 0 && L1Entry.copied(entry) && checkExclusive(table)) {
          checkData(table);
        }
      }
    }
  }

  private void checkData(long offset) throws IOException {
    if (image.header().externalDataFile()) {
      return;
    }
    ByteBuffer table = image.read(offset, image.clusterSize());
    for (int i = 0; i < table.limit(); i += image.geometry().l2EntrySize()) {
      long entry = table.getLong(i);
      if (!L2Entry.compressed(entry) && L2Entry.copied(entry) && L2Entry.offset(entry) != 0) {
        checkExclusive(L2Entry.offset(entry));
      }
    }
  }

  /// Returns false after it has reported a cluster with several references.
  private boolean checkExclusive(long offset) {
    long cluster = image.geometry().hostCluster(offset);
    int count = references.get(cluster);
    if (count > 1) {
      tally.corruption("ERROR OFLAG_COPIED cluster " + cluster + " reference=" + count);
    }
    return count <= 1;
  }
}

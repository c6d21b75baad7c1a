// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.L1Entry;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/// Predicts which L2 tables a guest will need next: those that it allocated first after the
/// previous snapshot, and that therefore have the lowest offsets in the current overlay.
///
/// A VM may write to the image meanwhile. A stale read only makes the prediction less accurate.
public final class FirstTables {
  /// Larger L1 tables are not read: such a disk has more than 32 TiB with clusters of 64 KiB.
  private static final int MOST_ENTRIES = 1 << 17;

  private FirstTables() {}

  /// Returns the L1 indexes of non-empty L2 tables, in order of allocation.
  ///
  /// @param most the maximum number to return; at most twice as many are read
  public static List<Integer> of(Storage image, int most) throws IOException {
    ByteBuffer start = ByteBuffer.allocate(Header.V3_LENGTH);
    image.read(0, start);
    Header header = Header.parse(start.flip());
    if (header.l1Size() > MOST_ENTRIES) {
      return List.of();
    }
    // Entries beyond the virtual size map saved VM state.
    int entries = (int) Math.min(header.l1Size(), header.geometry().l1EntriesFor(header.size()));
    EntryTable l1 = EntryTable.load(image, header.l1Offset(), entries);
    List<Integer> byOffset =
        IntStream.range(0, entries)
            .filter(index -> L1Entry.offset(l1.get(index)) != 0)
            .boxed()
            .sorted((a, b) -> Long.compare(L1Entry.offset(l1.get(a)), L1Entry.offset(l1.get(b))))
            .limit(2L * most)
            .toList();
    List<Integer> used = new ArrayList<>();
    for (int index : byOffset) {
      if (used.size() < most && holdsAnything(image, l1.get(index), header.clusterSize())) {
        used.add(index);
      }
    }
    return used;
  }

  /// The tables of a new overlay that begin to map what these tables of an image map. The two may
  /// differ in their cluster sizes, and in whether they have subclusters.
  public static List<Integer> translate(
      List<Integer> indexes, Qcow2Info image, Qcow2CreateOptions overlay) {
    long from = span(image.clusterSize(), image.extendedL2());
    long to = span(1L << overlay.clusterBits(), overlay.extendedL2());
    return indexes.stream().map(index -> (int) (index * from / to)).distinct().toList();
  }

  /// The guest bytes that one table maps.
  private static long span(long clusterSize, boolean extendedL2) {
    return clusterSize * (clusterSize / (extendedL2 ? 2 * Long.BYTES : Long.BYTES));
  }

  private static boolean holdsAnything(Storage image, long entry, int length) throws IOException {
    ByteBuffer table = ByteBuffer.allocate(length);
    image.read(L1Entry.offset(entry), table);
    return table.flip().mismatch(ByteBuffer.allocate(table.limit())) >= 0;
  }
}

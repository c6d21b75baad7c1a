// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.format;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/// Salvages a snapshot table that exceeds the limits on entries, total size or extra data, by
/// discarding the excess.
///
/// @param table the entries that stay; the length is that of the table in the file, up to the last
///   of them
/// @param discarded the number of discarded entries and extra data fields
public record SnapshotSalvage(SnapshotTable.Loaded table, int discarded) {
  /// Memory and time are bounded by the limits, regardless of the table's values.
  ///
  /// @param notices receives QEMU's message for each discarded item
  public static SnapshotSalvage read(
      SnapshotTable.Source source, Header header, Consumer<String> notices) throws IOException {
    long count = header.snapshotCount() & 0xffff_ffffL;
    long discarded = Math.max(0, count - Limits.MAX_SNAPSHOTS);
    if (discarded > 0) {
      notices.accept("Discarding " + discarded + " overhanging snapshots");
      count = Limits.MAX_SNAPSHOTS;
    }
    List<SnapshotEntry> entries = new ArrayList<>();
    long start = header.snapshotsOffset();
    long end = start;
    long padding = 0;
    long written = 0;
    for (int i = 0; i < count; i++) {
      ByteBuffer fixed = ByteBuffer.allocate(SnapshotEntry.FIXED_LENGTH);
      source.read(end, fixed);
      long extra = fixed.getInt(SnapshotEntry.EXTRA_SIZE_AT) & 0xffff_ffffL;
      SnapshotEntry entry = read(source, fixed, end, extra, i);
      written += HeaderExtension.padded(entry.encodedLength());
      if (extra > Limits.MAX_SNAPSHOT_EXTRA) {
        discarded++;
        notices.accept(
            "Discarding too much extra metadata in snapshot table entry %d (%d > %d)"
                .formatted(i, extra, Limits.MAX_SNAPSHOT_EXTRA));
      }
      if (written > Limits.MAX_SNAPSHOT_TABLE_BYTES) {
        long rest = count - i;
        discarded += rest;
        notices.accept("Discarding " + rest + " overhanging snapshots (snapshot table is too big)");
        break;
      }
      entries.add(entry);
      long length = SnapshotEntry.FIXED_LENGTH + extra + entry.textLength();
      padding = -length & 7;
      end += length + padding;
    }
    int most = (int) Math.min(Integer.MAX_VALUE, discarded);
    return new SnapshotSalvage(
        new SnapshotTable.Loaded(List.copyOf(entries), end - start - padding, 0), most);
  }

  /// Parses an entry, ignoring the extra data beyond the limit.
  private static SnapshotEntry read(
      SnapshotTable.Source source, ByteBuffer fixed, long at, long extra, int index)
      throws IOException {
    int kept = (int) Math.min(extra, Limits.MAX_SNAPSHOT_EXTRA);
    fixed.putInt(SnapshotEntry.EXTRA_SIZE_AT, kept);
    ByteBuffer whole = ByteBuffer.allocate(SnapshotEntry.lengthOf(fixed.flip(), at, index));
    whole.put(fixed).limit(SnapshotEntry.FIXED_LENGTH + kept);
    source.read(at + SnapshotEntry.FIXED_LENGTH, whole);
    source.read(at + SnapshotEntry.FIXED_LENGTH + extra, whole.limit(whole.capacity()));
    return SnapshotEntry.parse(whole.flip(), at, index);
  }
}

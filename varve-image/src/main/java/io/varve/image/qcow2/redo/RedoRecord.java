// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.redo;

import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// One change of the active index. It states the new value, so replaying it twice is harmless.
///
/// @param index the first guest cluster; for a new L2 table, its index in the L1 table
/// @param entry the L2 entry of that cluster; for a new L2 table, its host offset
/// @param bitmap the subcluster bitmap, 0 without extended entries
/// @param count guest clusters that map to consecutive host clusters; 0 for a new L2 table
public record RedoRecord(long index, long entry, long bitmap, int count) {
  /// The four fields and a checksum of 4 bytes.
  static final int BYTES = 32;

  public static RedoRecord table(int l1Index, long hostOffset) {
    return new RedoRecord(l1Index, hostOffset, 0, 0);
  }

  public boolean isTable() {
    return count == 0;
  }

  void write(ByteBuffer to, int at, long salt) {
    to.putLong(at, index).putLong(at + 8, entry).putLong(at + 16, bitmap);
    to.putInt(at + 24, count).putInt(at + 28, checksum(salt));
  }

  /// Null if the checksum is wrong.
  static @Nullable RedoRecord read(ByteBuffer from, int at, long salt) {
    RedoRecord record =
        new RedoRecord(
            from.getLong(at), from.getLong(at + 8), from.getLong(at + 16), from.getInt(at + 24));
    return record.checksum(salt) == from.getInt(at + 28) ? record : null;
  }

  private int checksum(long salt) {
    return (int) mix(mix(mix(mix(salt, index), entry), bitmap), count);
  }

  private static long mix(long hash, long value) {
    long product = (hash ^ value) * 0x9e3779b97f4a7c15L;
    return product ^ (product >>> 32);
  }
}

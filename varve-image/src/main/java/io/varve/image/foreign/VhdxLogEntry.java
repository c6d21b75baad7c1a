// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// An entry of the log of a VHDX that is known to be whole: what it says is written to its places.
///
/// | bytes of a descriptor | "desc": 4 KiB of data | "zero" |
/// |---|---|---|
/// | 4-7 | the last 4 bytes of the data | |
/// | 8-15 | the first 8 bytes of the data | length |
/// | 16-23 | offset in the file | offset in the file |
///
/// What lies between those bytes comes from a sector of the entry, the first one for the first such
/// descriptor; it has a signature and the entry's number in their places.
final class VhdxLogEntry {
  private static final int DATA = 0x61746164;
  private static final int FIRST_DESCRIPTOR = 64;

  private final Storage file;
  private final VhdxHeader header;
  private final long at;

  /// @param at place in the ring
  VhdxLogEntry(Storage file, VhdxHeader header, long at) {
    this.file = file;
    this.header = header;
    this.at = at;
  }

  void apply() throws IOException {
    ByteBuffer first = unit(0);
    int count = first.getInt(24);
    long end = first.getLong(56);
    long known = Math.max(file.size(), end);
    if (end > file.size()) {
      file.truncate(end);
    }
    long heads = FIRST_DESCRIPTOR + (long) count * VhdxLog.DESCRIPTOR_SIZE;
    long data = Math.ceilDiv(heads, VhdxLog.UNIT);
    for (int i = 0; i < count; i++) {
      long place = FIRST_DESCRIPTOR + (long) i * VhdxLog.DESCRIPTOR_SIZE;
      ByteBuffer unit = unit(place / VhdxLog.UNIT);
      int from = (int) (place % VhdxLog.UNIT);
      boolean zero = unit.getInt(from) == VhdxLog.ZERO_DESCRIPTOR;
      long offset = unit.getLong(from + 16);
      long length = zero ? unit.getLong(from + 8) : VhdxLog.UNIT;
      if (offset < 0 || length < 0 || offset > known - length) {
        throw Refused.invalid(file, "the log of the VHDX writes beyond the end of the file");
      }
      if (zero) {
        file.zero(offset, length);
      } else {
        ByteBuffer sector = unit(data++);
        if (sector.getInt(0) != DATA) {
          throw Refused.invalid(file, "the log of the VHDX lacks data");
        }
        sector.putLong(0, unit.getLong(from + 8)).putInt(VhdxLog.UNIT - 4, unit.getInt(from + 4));
        file.write(offset, sector.clear());
      }
    }
  }

  private ByteBuffer unit(long index) throws IOException {
    long in = (at + index * VhdxLog.UNIT) % header.logLength();
    return VhdxHeader.bytes(file, header.logOffset() + in, VhdxLog.UNIT);
  }
}

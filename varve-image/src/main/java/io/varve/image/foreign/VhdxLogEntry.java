// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Replays one validated entry of a VHDX log.
///
/// | bytes of a descriptor | "desc": 4 KiB of data | "zero" |
/// |---|---|---|
/// | 4-7 | the last 4 bytes of the data | |
/// | 8-15 | the first 8 bytes of the data | length |
/// | 16-23 | offset in the file | offset in the file |
///
/// The rest of the data comes from the entry's data sectors, in descriptor order. In those sectors,
/// a signature and the sequence number replace the first 8 and last 4 bytes.
final class VhdxLogEntry {
  private static final int DATA = 0x61746164;
  private static final int FIRST_DESCRIPTOR = 64;
  private static final long MAX_LENGTH = 1L << 62;

  private final Storage file;
  private final VhdxHeader header;
  private final long at;

  /// @param at offset in the ring
  VhdxLogEntry(Storage file, VhdxHeader header, long at) {
    this.file = file;
    this.header = header;
    this.at = at;
  }

  void apply() throws IOException {
    ByteBuffer first = unit(0);
    int count = first.getInt(24);
    long end = first.getLong(56);
    if (end > MAX_LENGTH) {
      throw Refused.invalid(file, "the log of the VHDX states an impossible length of the file");
    }
    long known = Math.max(file.size(), end);
    if (end > file.size()) {
      file.truncate(end);
    }
    long heads = FIRST_DESCRIPTOR + (long) count * VhdxLog.DESCRIPTOR_SIZE;
    long data = Math.ceilDiv(heads, VhdxLog.UNIT);
    for (int i = 0; i < count; i++) {
      long fileOffset = FIRST_DESCRIPTOR + (long) i * VhdxLog.DESCRIPTOR_SIZE;
      ByteBuffer unit = unit(fileOffset / VhdxLog.UNIT);
      int from = (int) (fileOffset % VhdxLog.UNIT);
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

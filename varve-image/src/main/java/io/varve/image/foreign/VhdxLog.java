// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.ImageException;
import io.varve.image.ImageException.Obstacle;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.zip.CRC32C;

/// The log of a VHDX, which has to be replayed before the image may be read if it holds anything.
/// It is a ring of entries in units of 4 KiB.
///
/// | bytes of an entry | field |
/// |---|---|
/// | 0-3 | "loge" |
/// | 4-7 | CRC-32C of the whole entry, computed with this field zeroed |
/// | 8-11 | length |
/// | 12-15 | tail: the offset of the first entry of this sequence |
/// | 16-23 | sequence number, above 0 |
/// | 24-27 | number of descriptors, 32 bytes each, from byte 64 on |
/// | 32-47 | GUID, as in the header |
/// | 48-55 | durable file length when this was written |
/// | 56-63 | length that all of the image fits into |
final class VhdxLog {
  private static final int MEGABYTE = 1 << 20;
  static final int UNIT = 4096;
  private static final int SECTOR = 512;
  private static final int ENTRY = 0x65676f6c;
  private static final int FLUSHED_LENGTH_AT = 48;
  static final int DESCRIPTOR_SIZE = 32;
  static final int ZERO_DESCRIPTOR = 0x6f72657a;
  private static final int DATA_DESCRIPTOR = 0x63736564;

  private final Storage file;
  private final VhdxHeader header;

  /// The bytes that may still be checksummed. Bounds the time spent on overlapping entries.
  private long budget;

  VhdxLog(Storage file, VhdxHeader header) {
    this.file = file;
    this.header = header;
    this.budget = 2 * header.logLength() + MEGABYTE;
  }

  /// Refuses an image whose log holds changes, and a log that breaks the rules.
  void requireEmpty() throws IOException {
    if (!validEntries().isEmpty()) {
      throw ImageException.because(
          Obstacle.UNREPLAYED_LOG,
          Refused.unsupported(
              file,
              "VHDX image file '"
                  + file.name()
                  + "' opened read-only, but contains a log that needs to be replayed"));
    }
  }

  /// Replays the log, and then marks it as empty. Can be repeated if it is interrupted.
  ///
  /// Refuses a file that is shorter than the newest entry records. Replay would extend it, which
  /// would hide the truncation behind zeros.
  ///
  /// @return false if there was nothing to do
  boolean replay() throws IOException {
    Map<Long, Long> sequences = validEntries();
    if (sequences.isEmpty()) {
      return false;
    }
    List<Long> run = newestRun(sequences);
    long length = bytes(run.getLast(), UNIT).getLong(FLUSHED_LENGTH_AT);
    if (Long.compareUnsigned(length, Math.ceilDiv(file.size(), SECTOR) * SECTOR) > 0) {
      throw Refused.invalid(
          file,
          ("the file has %d bytes, and had %s when the log of the VHDX was written: it"
                  + " is truncated")
              .formatted(file.size(), Long.toUnsignedString(length)));
    }
    for (long at : run) {
      new VhdxLogEntry(file, header, at).apply();
    }
    file.flush();
    VhdxHeader.renew(file, true);
    return true;
  }

  /// Returns the newest complete sequence of entries, from its tail to its head.
  private List<Long> newestRun(Map<Long, Long> sequences) throws IOException {
    List<Long> heads = new ArrayList<>(sequences.keySet());
    heads.sort(Comparator.comparing(sequences::get, Comparator.reverseOrder()));
    for (long head : heads) {
      List<Long> run = new ArrayList<>();
      long at = bytes(head, UNIT).getInt(12) & 0xffff_ffffL;
      while (sequences.containsKey(at) && run.size() <= sequences.size()) {
        run.add(at);
        if (at == head) {
          return run;
        }
        long next = (at + (bytes(at, UNIT).getInt(8) & 0xffff_ffffL)) % header.logLength();
        if (!Objects.equals(sequences.get(next), sequences.get(at) + 1)) {
          break;
        }
        at = next;
      }
    }
    throw Refused.invalid(file, "the log of the VHDX has no entries that belong together");
  }

  /// The sequence numbers of the valid entries, by offset.
  private Map<Long, Long> validEntries() throws IOException {
    Map<Long, Long> found = new HashMap<>();
    if (header.logOffset() < MEGABYTE || header.logOffset() % MEGABYTE != 0) {
      throw Refused.invalid(file, "the log of the VHDX is not aligned to 1 MiB");
    }
    if (header.logVersion() != 0) {
      throw Refused.invalid(file, "the log of the VHDX has an unknown version");
    }
    if (Guid.isZero(header.logGuid()) || header.logLength() == 0) {
      return found;
    }
    if (header.logLength() % MEGABYTE != 0) {
      throw Refused.invalid(file, "the log of the VHDX has no length in MiB");
    }
    long end = Math.min(header.logLength(), file.size() - header.logOffset());
    for (long at = 0; at < end; at += UNIT) {
      if (validEntry(at)) {
        found.put(at, bytes(at, UNIT).getLong(16));
      }
    }
    return found;
  }

  /// Reads from an offset in the ring.
  private ByteBuffer bytes(long at, int length) throws IOException {
    long in = at % header.logLength();
    ByteBuffer bytes = VhdxHeader.bytes(file, header.logOffset() + in, length);
    return bytes;
  }

  private boolean validEntry(long at) throws IOException {
    ByteBuffer first = bytes(at, UNIT);
    long length = first.getInt(8) & 0xffff_ffffL;
    long descriptors = first.getInt(24) & 0xffff_ffffL;
    if (first.getInt(0) != ENTRY
        || length > header.logLength()
        || length == 0
        || length % UNIT != 0
        || first.getLong(16) == 0
        || !Guid.at(first, 32).equals(header.logGuid())
        || descriptors * DESCRIPTOR_SIZE > length) {
      return false;
    }
    budget -= length;
    if (budget < 0) {
      throw Refused.invalid(file, "the entries of the log of the VHDX overlap");
    }
    return validDescriptors(at, first.getLong(16), descriptors)
        && sum(at, first, length) == first.getInt(4);
  }

  private boolean validDescriptors(long at, long sequence, long count) throws IOException {
    for (long i = 0; i < count; i++) {
      long in = 64 + i * DESCRIPTOR_SIZE;
      ByteBuffer unit = bytes(at + in / UNIT * UNIT, UNIT);
      int from = (int) (in % UNIT);
      boolean zero = unit.getInt(from) == ZERO_DESCRIPTOR;
      if (unit.getLong(from + 24) != sequence
          || unit.getLong(from + 16) % UNIT != 0
          || !(zero || unit.getInt(from) == DATA_DESCRIPTOR)
          || zero && unit.getLong(from + 8) % UNIT != 0) {
        return false;
      }
    }
    return true;
  }

  private int sum(long at, ByteBuffer first, long length) throws IOException {
    CRC32C crc = new CRC32C();
    crc.update(first.slice(0, 4));
    crc.update(new byte[4]);
    crc.update(first.slice(8, UNIT - 8));
    for (long done = UNIT; done < length; done += UNIT) {
      crc.update(bytes(at + done, UNIT).flip());
    }
    return (int) crc.getValue();
  }
}

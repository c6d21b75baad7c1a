// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/// The `.notes` file of an old server: where the data of each unflushed write is. Big endian.
///
/// ```
/// 0   stamp of half 0
/// 8   stamp of half 1; the half with the lower stamp has the older records
/// 16  the server's last heartbeat, in milliseconds
/// 64  half 0, then half 1: records of 48 bytes (stamp, guest offset, length, host offset, layer)
/// ```
///
/// A record counts if it has the stamp of its half.
///
/// @param writes oldest first
record LegacyLog(long heartbeat, List<Write> writes) {
  private static final int HEADER = 64;
  private static final int RECORD = 48;
  private static final int MAX_SIZE = HEADER + (1 << 20) * RECORD;

  /// @param host offset of the data in the layer's file; negative if the range reads as zero
  /// @param layer line of the layer in the `.about` file
  record Write(long offset, long length, long host, int layer) {
    long end() {
      return offset + length;
    }

    boolean isZero() {
      return host < 0;
    }

    private Write part(long start, long end) {
      return new Write(start, end - start, isZero() ? host : host + start - offset, layer);
    }
  }

  static LegacyLog read(Path path) throws IOException {
    try (FileStorage file = FileStorage.open(path, FileAccess.READ_ONLY, LockMode.NONE)) {
      long size = file.size();
      if (size <= HEADER || size > MAX_SIZE || (size - HEADER) % (2 * RECORD) != 0) {
        throw new IOException(path + " has an invalid size");
      }
      ByteBuffer header = ByteBuffer.allocate(HEADER);
      file.read(0, header);
      int half = (int) (size - HEADER) / 2;
      int older = header.getLong(0) < header.getLong(8) ? 0 : 1;
      List<Write> writes = new ArrayList<>();
      for (int which : new int[] {older, 1 - older}) {
        long start = HEADER + (long) which * half;
        readHalf(file, start, start + half, header.getLong(8 * which), writes);
      }
      return new LegacyLog(header.getLong(16), writes);
    }
  }

  /// The records of a half are contiguous.
  private static void readHalf(
      FileStorage file, long start, long end, long stamp, List<Write> writes) throws IOException {
    ByteBuffer in = ByteBuffer.allocate(1024 * RECORD);
    for (long position = start; position < end; position += in.capacity()) {
      file.read(position, in.clear().limit((int) Math.min(in.capacity(), end - position)));
      for (int at = 0; at < in.limit(); at += RECORD) {
        if (in.getLong(at) != stamp) {
          return;
        }
        Write write =
            new Write(
                in.getLong(at + 8), in.getLong(at + 16), in.getLong(at + 24), in.getInt(at + 32));
        if (write.offset < 0 || write.end() <= write.offset || write.length <= 0) {
          throw new IOException(file.name() + " has an invalid record");
        }
        writes.add(write);
      }
    }
  }

  /// The last write to each byte of a layer, without overlaps, by rising guest offset.
  List<Write> latestOf(int layer) {
    NavigableMap<Long, Write> latest = new TreeMap<>();
    for (Write write : writes) {
      if (write.layer == layer) {
        cutOut(latest, write.offset, write.end());
        latest.put(write.offset, write);
      }
    }
    return List.copyOf(latest.values());
  }

  private static void cutOut(NavigableMap<Long, Write> latest, long start, long end) {
    for (Map.Entry<Long, Write> next = latest.lowerEntry(end);
        next != null && next.getValue().end() > start;
        next = latest.lowerEntry(end)) {
      Write old = next.getValue();
      latest.remove(old.offset);
      if (old.offset < start) {
        latest.put(old.offset, old.part(old.offset, start));
      }
      if (old.end() > end) {
        latest.put(end, old.part(end, old.end()));
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.redo;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.storage.FileKey;
import java.nio.ByteBuffer;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The first 4 KiB of a redo log. A ring of [RedoRecord] follows. All integers are big endian.
///
/// | bytes | field |
/// |---|---|
/// | 0-7 | `VRDOLOG1` |
/// | 8-23 | log id |
/// | 24-39 | disk id |
/// | 40-47 | hash of the boot id |
/// | 48-63 | device and inode number of the layer |
/// | 64-71 | slot of the oldest record, and the slot after the newest; one atomic store |
/// | 72-75 | 1 if a flush of the layer has failed |
/// | 76-79 | length of the path |
/// | 80.. | path of the layer, UTF-8 |
public record RedoHeader(UUID log, UUID disk, long boot, FileKey file, String path) {
  static final int BYTES = 4096;
  static final int WINDOW_AT = 64;
  static final int FAILED_AT = 72;

  private static final long MAGIC = 0x5652444f4c4f4731L;
  private static final int PATH_AT = 80;

  ByteBuffer encode() {
    ByteBuffer out = ByteBuffer.allocate(BYTES).putLong(MAGIC);
    out.putLong(log.getMostSignificantBits()).putLong(log.getLeastSignificantBits());
    out.putLong(disk.getMostSignificantBits()).putLong(disk.getLeastSignificantBits());
    out.putLong(boot).putLong(file.device()).putLong(file.inode());
    byte[] name = path.getBytes(UTF_8);
    int length = Math.min(name.length, BYTES - PATH_AT);
    return out.putInt(PATH_AT - Integer.BYTES, length).put(PATH_AT, name, 0, length).clear();
  }

  /// Null if these bytes are not the header of a log.
  static @Nullable RedoHeader decode(ByteBuffer in) {
    int length = in.getInt(PATH_AT - Integer.BYTES);
    if (in.getLong(0) != MAGIC || length < 0 || length > BYTES - PATH_AT) {
      return null;
    }
    byte[] path = new byte[length];
    in.get(PATH_AT, path);
    return new RedoHeader(
        new UUID(in.getLong(8), in.getLong(16)),
        new UUID(in.getLong(24), in.getLong(32)),
        in.getLong(40),
        new FileKey(in.getLong(48), in.getLong(56)),
        new String(path, UTF_8));
  }

  long salt() {
    return log.getLeastSignificantBits();
  }
}

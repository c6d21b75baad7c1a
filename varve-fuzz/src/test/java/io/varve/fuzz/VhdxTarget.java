// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.zip.CRC32C;

/// A VHDX, with a parent or with a log to replay.
final class VhdxTarget extends ForeignTarget {
  private static final int UNIT = 4096;
  private static final int LOG = 1 << 20;
  private static final int REGIONS = 192 << 10;
  private static final int[] HEADERS = {64 << 10, 128 << 10};
  private static final int LOG_ENTRY = 0x65676f6c;

  VhdxTarget(Sandbox sandbox) throws IOException {
    super(sandbox);
  }

  @Override
  LayerFormat prepare(Storage image) throws IOException {
    for (int header : HEADERS) {
      seal(image, header, UNIT);
    }
    seal(image, REGIONS, 64 << 10);
    for (int at = LOG; at < LOG + 8 * UNIT; at += UNIT) {
      ByteBuffer entry = SparseFiles.read(image, at, 12).order(ByteOrder.LITTLE_ENDIAN);
      if (entry.getInt(0) == LOG_ENTRY) {
        seal(image, at, Math.clamp(entry.getInt(8), UNIT, 8 * UNIT));
      }
    }
    return LayerFormat.VHDX;
  }

  private static void seal(Storage image, long at, int length) throws IOException {
    ByteBuffer bytes = SparseFiles.read(image, at, length).order(ByteOrder.LITTLE_ENDIAN);
    CRC32C crc = new CRC32C();
    crc.update(bytes.putInt(4, 0).duplicate());
    image.write(at, bytes.putInt(4, (int) crc.getValue()).limit(8));
  }

  @Override
  public List<Seed> seeds() throws IOException {
    byte[] image = qemu.written("vhdx", "block_size=1M,log_size=1M");
    Arrays.fill(image, LOG, 2 * LOG, (byte) 0);
    return List.of(
        seed("dynamic", image),
        seed("differencing", withParent(image)),
        // Only a writable open replays the log.
        Seed.refused("log", SparseFiles.encode(withLog(image))));
  }

  /// One entry that writes a unit of data and zeroes another.
  private static byte[] withLog(byte[] image) {
    ByteBuffer file = ByteBuffer.wrap(image.clone()).order(ByteOrder.LITTLE_ENDIAN);
    for (int header : HEADERS) {
      file.putLong(header + 48, 1).putLong(header + 56, 2);
    }
    long place = (long) image.length - UNIT;
    file.position(LOG).putInt(LOG_ENTRY).putInt(0).putInt(2 * UNIT).putInt(0).putLong(7);
    file.putLong(2).putLong(1).putLong(2).putLong(image.length).putLong(image.length);
    file.put("desc".getBytes(UTF_8)).putInt(1).putLong(1).putLong(place).putLong(7);
    file.put("zero".getBytes(UTF_8)).putInt(0).putLong(UNIT).putLong(place - UNIT).putLong(7);
    return file.put(LOG + UNIT, "data".getBytes(UTF_8)).array();
  }

  /// Adds a parent locator, and makes the first block partly present.
  private static byte[] withParent(byte[] image) {
    ByteBuffer file = ByteBuffer.allocate(image.length + LOG).order(ByteOrder.LITTLE_ENDIAN);
    file.put(image).put(image.length, (byte) 0x5a);
    int table = (int) file.getLong(REGIONS + 32);
    int metadata = (int) file.getLong(REGIONS + 64);
    file.put(table, (byte) 7).putLong(table + 4096 * Long.BYTES, image.length | 6);
    file.put(metadata + (64 << 10) + 4, (byte) 2).putShort(metadata + 10, (short) 6);
    file.position(metadata + 6 * 32)
        .put(HexFormat.of().parseHex("2d5fd3a80bb34d45abf7d3d84834ab0c"));
    file.putInt(68 << 10).putInt(UNIT).putInt(4);
    int locator = metadata + (68 << 10);
    file.position(locator + 18).putShort((short) 2);
    List<String> texts =
        List.of("parent_linkage", "{" + new UUID(1, 2) + "}", "relative_path", ".\\parent.vhdx");
    int at = 64;
    for (int i = 0; i < texts.size(); i++) {
      byte[] text = texts.get(i).getBytes(StandardCharsets.UTF_16LE);
      int entry = locator + 20 + i / 2 * 12;
      file.putInt(entry + i % 2 * 4, at).putShort(entry + 8 + i % 2 * 2, (short) text.length);
      file.put(locator + at, text);
      at += text.length;
    }
    return file.array();
  }
}

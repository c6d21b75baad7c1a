// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.foreign.ForeignFormats;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;

/// A VMDK and its extent file.
final class VmdkTarget extends ForeignTarget {
  VmdkTarget(Sandbox sandbox) throws IOException {
    super(sandbox);
  }

  @Override
  LayerFormat prepare(Storage image) {
    return LayerFormat.VMDK;
  }

  @Override
  boolean isWritable(Layer layer) {
    return !ForeignFormats.vmdk(layer).orElseThrow().toString().contains("SESPARSE");
  }

  @Override
  public List<Seed> seeds() throws IOException {
    byte[] sparse = qemu.written("vmdk", "zeroed_grain=on");
    byte[] stream = qemu.compressed("vmdk", "subformat=streamOptimized");
    return List.of(
        seed("sparse", sparse),
        seed("stream", stream),
        seed("footer", withFooter(stream)),
        seed("split", descriptor("twoGbMaxExtentSparse", "RW 8192 SPARSE \"part\""), sparse),
        seed(
            "flat",
            descriptor("twoGbMaxExtentFlat", "RW 4 FLAT \"part\" 0\nRW 4 FLAT \"part\" 4"),
            new byte[4096]),
        seed("cowd", descriptor("vmfsSparse", "RW 64 VMFSSPARSE \"part\""), cowd()),
        seed("sesparse", descriptor("seSparse", "RW 64 SESPARSE \"part\""), seSparse()));
  }

  static byte[] descriptor(String type, String lines) {
    return "version=1\nencoding=\"UTF-8\"\nCID=1\nparentCID=ffffffff\ncreateType=\"%s\"\n%s\n"
        .formatted(type, lines)
        .getBytes(UTF_8);
  }

  /// As VMware writes a stream: the header leaves the offset of the directory to a footer.
  private static byte[] withFooter(byte[] stream) {
    int end = Math.ceilDiv(stream.length, 512) * 512;
    ByteBuffer file = ByteBuffer.allocate(end + 1536).order(ByteOrder.LITTLE_ENDIAN).put(stream);
    return file.putInt(end + 12, 3).put(end + 512, stream, 0, 512).putLong(56, -1).array();
  }

  private static byte[] cowd() {
    ByteBuffer file = ByteBuffer.allocate(40 * 512).order(ByteOrder.LITTLE_ENDIAN);
    file.put("COWD".getBytes(UTF_8)).putInt(12, 64).putInt(16, 1).putInt(20, 4).putInt(24, 1);
    return file.putInt(4 * 512, 5).putInt(5 * 512, 38).array();
  }

  private static byte[] seSparse() {
    ByteBuffer file = ByteBuffer.allocate(80 * 512).order(ByteOrder.LITTLE_ENDIAN);
    file.putLong(0xcafebabeL).putLong(0x2_0000_0001L).putLong(64).putLong(8).putLong(64);
    file.putLong(80, 1).putLong(128, 2).putLong(136, 1).putLong(144, 3).putLong(192, 72);
    file.putLong(512, 0xcafecafeL).putLong(1024, 1L << 60);
    return file.putLong(1536, 3L << 60).putLong(1544, 2L << 60).array();
  }
}

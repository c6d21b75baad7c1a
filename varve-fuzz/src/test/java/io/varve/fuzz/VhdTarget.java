// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.IntStream;

/// A fixed, dynamic or differencing VHD.
final class VhdTarget extends ForeignTarget {
  private static final int FOOTER = 512;

  VhdTarget(Sandbox sandbox) throws IOException {
    super(sandbox);
  }

  @Override
  LayerFormat prepare(Storage image) throws IOException {
    seal(image, 0);
    seal(image, Math.max(0, image.size() - FOOTER));
    return LayerFormat.VPC;
  }

  private static void seal(Storage image, long at) throws IOException {
    ByteBuffer footer = SparseFiles.read(image, at, FOOTER).putInt(64, 0);
    if (footer.get(0) == 'c') {
      int sum = IntStream.range(0, FOOTER).map(i -> footer.get(i) & 0xff).sum();
      image.write(at, footer.putInt(64, ~sum));
    }
  }

  @Override
  public List<Seed> seeds() throws IOException {
    byte[] dynamic = qemu.written("vpc", "force_size=on");
    ByteBuffer differencing = ByteBuffer.wrap(dynamic.clone()).putInt(60, 4);
    differencing.put(FOOTER + 64, "C:\\parent.vhd".getBytes(StandardCharsets.UTF_16BE));
    return List.of(
        seed("dynamic", dynamic),
        seed("differencing", differencing.put(2048, (byte) 0x5a).array()),
        seed("fixed", qemu.written("vpc", "subformat=fixed")));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.zip.DeflaterOutputStream;

/// The formats that are only read: qcow, QED, Parallels, Bochs and cloop.
final class LegacyImagesTarget extends ForeignTarget {
  LegacyImagesTarget(Sandbox sandbox) throws IOException {
    super(sandbox);
  }

  @Override
  LayerFormat prepare(Storage image) throws IOException {
    return switch (SparseFiles.read(image, 1, 1).get()) {
      case 'E' -> LayerFormat.QED;
      case 'i' -> LayerFormat.PARALLELS;
      case 'o' -> LayerFormat.BOCHS;
      case '!' -> LayerFormat.CLOOP;
      default -> LayerFormat.QCOW;
    };
  }

  @Override
  public List<Seed> seeds() throws IOException {
    qemu.written("qcow", "");
    qemu.io("qcow", "image", "write -c 64k 4k");
    return List.of(
        seed("qcow", qemu.read("image")),
        seed("qed", qemu.written("qed", "cluster_size=4k,table_size=2")),
        seed("parallels", qemu.written("parallels", "cluster_size=64k")),
        seed("bochs", bochs()),
        seed("cloop", cloop()));
  }

  private static byte[] bochs() {
    ByteBuffer file = ByteBuffer.allocate(8192).order(ByteOrder.LITTLE_ENDIAN);
    file.put("Bochs Virtual HD Image".getBytes(UTF_8));
    file.put(32, "Redolog".getBytes(UTF_8)).put(48, "Growing".getBytes(UTF_8));
    file.position(64).putInt(0x20000).putInt(512).putInt(2).putInt(1).putInt(4096);
    return file.putLong(88, 8192).putInt(516, -1).put(520, (byte) 5).array();
  }

  private static byte[] cloop() throws IOException {
    ByteArrayOutputStream block = new ByteArrayOutputStream();
    try (OutputStream deflating = new DeflaterOutputStream(block)) {
      deflating.write(new byte[1024]);
    }
    ByteBuffer file = ByteBuffer.allocate(152 + block.size());
    file.put("#!/bin/sh\n#V2.0 Format\n".getBytes(UTF_8)).position(128).putInt(1024).putInt(1);
    return file.putLong(152).putLong(file.capacity()).put(block.toByteArray()).array();
  }
}

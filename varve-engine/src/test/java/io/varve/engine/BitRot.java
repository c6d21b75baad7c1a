// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.integrity.RepairSource;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.UUID;

/// Changes layer files as a failing device would.
final class BitRot {
  private BitRot() {}

  /// Flips a bit of the data that a layer holds at a guest offset. Returns false if it holds none.
  static boolean inData(Path file, long guestOffset) throws IOException {
    LayerExtent extent;
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      if (guestOffset >= layer.size()) {
        return false;
      }
      extent = layer.lookup(GuestOffset.of(guestOffset), 1);
    }
    if (extent.kind() == ExtentKind.DATA) {
      flip(file, extent.hostOffset(), 0x10);
    }
    return extent.kind() == ExtentKind.DATA;
  }

  static void flip(Path file, long position, int bits) throws IOException {
    FileTime modified = Files.getLastModifiedTime(file);
    try (FileStorage storage = LayerFiles.unfrozen(file, LockMode.NONE)) {
      ByteBuffer one = ByteBuffer.allocate(1);
      storage.read(position, one);
      storage.write(position, one.put(0, (byte) (one.get(0) ^ bits)).clear());
    }
    Files.setLastModifiedTime(file, modified);
  }

  /// The table offset that an 8-byte field or entry of a qcow2 file holds.
  static long pointer(Path file, long position) throws IOException {
    return ByteBuffer.wrap(Files.readAllBytes(file)).getLong((int) position)
        & 0x00ff_ffff_ffff_fe00L;
  }

  /// Serves snapshots from memory.
  static RepairSource source(Map<UUID, byte[]> snapshots) {
    return (snapshot, offset, dst, matches) -> {
      byte[] content = snapshots.get(snapshot);
      if (content == null || offset + dst.remaining() > content.length) {
        return false;
      }
      dst.put(0, content, (int) offset, dst.remaining());
      return matches.getAsBoolean();
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// QEMU writes the first block of a file that was empty, to learn the file's alignment from it.
public final class FirstBlock {
  private static final int BLOCK = 4096;
  private static final int SECTOR = 512;

  private FirstBlock() {}

  /// @param size of the file, which stays
  public static void write(Storage file, long size) throws IOException {
    if (size > 0) {
      file.write(0, ByteBuffer.allocate(size < BLOCK ? (int) Math.min(size, SECTOR) : BLOCK));
    }
  }
}

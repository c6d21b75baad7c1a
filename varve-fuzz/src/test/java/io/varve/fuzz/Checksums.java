// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/// Repairs the CRC32C of a mutated structure, so that the parser looks at its content.
public final class Checksums {
  private Checksums() {}

  public static int of(ByteBuffer bytes, int at, int length) {
    CRC32C crc = new CRC32C();
    crc.update(bytes.slice(at, length));
    return (int) crc.getValue();
  }

  /// Stores the checksum of a range directly after it.
  public static void seal(ByteBuffer bytes, int at, int length) {
    bytes.putInt(at + length, of(bytes, at, length));
  }
}

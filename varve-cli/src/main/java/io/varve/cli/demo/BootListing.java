// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

import java.nio.ByteBuffer;
import java.util.HexFormat;

/// Loads a guest from an assembler listing. Each line has machine code in hexadecimal, two or more
/// spaces, and the source. Lines that start with `#` are comments.
public final class BootListing {
  public static final int SECTOR = 512;

  private BootListing() {}

  /// Returns the first sector of a disk that a BIOS boots from.
  public static byte[] load(String listing) {
    ByteBuffer sector = ByteBuffer.allocate(SECTOR);
    listing
        .lines()
        .filter(line -> !line.startsWith("#"))
        .forEach(line -> sector.put(HexFormat.ofDelimiter(" ").parseHex(line.split("  ", 2)[0])));
    return sector.putShort(SECTOR - 2, (short) 0x55aa).array();
  }
}

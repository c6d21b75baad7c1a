// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.charset.StandardCharsets;

/// What a partition contains, by its signature. The first match counts.
enum Content {
  XFS("XFS", 0, "XFSB"),
  EXT("ext", 1080, "S\u00ef"),
  NTFS("NTFS", 3, "NTFS    "),
  /// The label may be in any of the first four 512-byte sectors.
  LVM("LVM", 512, "LABELONE"),
  LUKS("LUKS", 0, "LUKS\u00ba\u00be"),
  BITLOCKER("BitLocker", 3, "-FVE-FS-"),
  BTRFS("Btrfs", 65600, "_BHRfS_M"),
  RAID("MD RAID", 4096, "\u00fcN+\u00a9"),
  SWAP("swap", 4086, "SWAPSPACE2"),
  FAT32("FAT", 82, "FAT32   "),
  FAT("FAT", 54, "FAT1"),
  UNKNOWN("unknown", 0, "");

  private static final int PROBED_BYTES = 68 << 10;

  final String label;
  private final int offset;
  private final String magic;

  Content(String label, int offset, String magic) {
    this.label = label;
    this.offset = offset;
    this.magic = magic;
  }

  boolean isSupported() {
    return this == EXT || this == NTFS || needsAppliance();
  }

  boolean needsAppliance() {
    return this == XFS || this == LVM || this == BTRFS || isFat();
  }

  boolean isFat() {
    return this == FAT || this == FAT32;
  }

  static Content at(DiskReader disk, long start) throws IOException {
    String text = StandardCharsets.ISO_8859_1.decode(disk.read(start, PROBED_BYTES)).toString();
    for (int at = 0; at < 2048; at += 512) {
      if (text.startsWith(LVM.magic, at) && text.startsWith("LVM2 001", at + 24)) {
        return LVM;
      }
    }
    for (Content each : values()) {
      if (text.startsWith(each.magic, each.offset)) {
        return each;
      }
    }
    return UNKNOWN;
  }
}

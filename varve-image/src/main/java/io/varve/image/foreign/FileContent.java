// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The type of a file, detected from its signature.
///
/// Use it only on a file that the user has named. A guest controls the content of a raw disk and
/// can forge any signature, so a file that an image or a pool refers to must have a declared
/// format.
public enum FileContent {
  QCOW2(LayerFormat.QCOW2, "a qcow2 image"),
  VMDK(LayerFormat.VMDK, "a VMDK image"),
  /// Text that names the files which hold the data.
  VMDK_DESCRIPTOR(LayerFormat.VMDK, "the descriptor of a VMDK"),
  VHD(LayerFormat.VPC, "a VHD image"),
  VHDX(LayerFormat.VHDX, "a VHDX image"),
  VDI(LayerFormat.VDI, "a VDI image"),

  OVA(null, "an OVA, an archive with a VM and its disks"),
  OVF(null, "the OVF description of a VM"),
  VMX(null, "the configuration of a VMware VM"),
  VBOX(null, "the configuration of a VirtualBox VM"),
  TAR(null, "a tar archive"),
  GZIP(null, "compressed by gzip"),
  XZ(null, "compressed by xz"),
  ZSTD(null, "compressed by zstd"),
  BZIP2(null, "compressed by bzip2"),
  LZ4(null, "compressed by lz4"),
  ZIP(null, "a zip archive"),
  SEVEN_ZIP(null, "a 7z archive"),
  RAR(null, "a RAR archive"),

  QCOW1(LayerFormat.QCOW, "a qcow image of version 1"),
  QED(LayerFormat.QED, "a QED image"),
  PARALLELS(LayerFormat.PARALLELS, "a Parallels image"),
  BOCHS(LayerFormat.BOCHS, "a Bochs image"),
  CLOOP(LayerFormat.CLOOP, "a cloop image"),
  DMG(null, "a DMG, a disk image of macOS"),
  LUKS(null, "encrypted by LUKS"),
  VMA(null, "a Proxmox backup (VMA)"),
  WIM(null, "a Windows image (WIM)"),
  EWF(null, "a forensic image (EWF)"),

  /// No known signature: a raw disk, or not a disk at all.
  UNMARKED(null, "a file without the mark of any image format");

  private static final int START = 4096;
  private static final int LONGEST_TEXT = 1 << 20;
  private static final int TAR_MARK = 257;

  private final @Nullable LayerFormat format;
  private final String words;

  FileContent(@Nullable LayerFormat format, String words) {
    this.format = format;
    this.words = words;
  }

  /// The format to open it with; null if Varve cannot read it as an image.
  public @Nullable LayerFormat format() {
    return format;
  }

  /// For a sentence: `the file is ...`.
  public String words() {
    return words;
  }

  /// The text of a VM's configuration, in the encoding that it declares.
  public static String textOf(Storage configuration) throws IOException {
    int length = (int) Math.min(LONGEST_TEXT, configuration.size());
    return DeclaredText.decode(TarEntries.read(configuration, 0, length));
  }

  private record Mark(FileContent content, int offset, byte[] bytes) {
    Mark(FileContent content, String hex) {
      this(content, 0, java.util.HexFormat.of().parseHex(hex));
    }

    static Mark text(FileContent content, String text) {
      return new Mark(content, 0, text.getBytes(StandardCharsets.ISO_8859_1));
    }

    boolean isIn(byte[] start) {
      int end = offset + bytes.length;
      return end <= start.length && Arrays.equals(start, offset, end, bytes, 0, bytes.length);
    }
  }

  private static final List<Mark> MARKS =
      List.of(
          new Mark(GZIP, "1f8b08"),
          new Mark(XZ, "fd377a585a00"),
          new Mark(ZSTD, "28b52ffd"),
          new Mark(LZ4, "04224d18"),
          new Mark(SEVEN_ZIP, "377abcaf271c"),
          new Mark(LUKS, "4c554b53babe"),
          Mark.text(ZIP, "PK\3\4"),
          Mark.text(RAR, "Rar!\u001a\7"),
          Mark.text(QED, "QED\0"),
          Mark.text(PARALLELS, ParallelsLayer.OLDER),
          Mark.text(PARALLELS, ParallelsLayer.NEWER),
          Mark.text(BOCHS, "Bochs Virtual HD Image"),
          Mark.text(CLOOP, "#!/bin/sh\n#V2.0 Format\n"),
          Mark.text(VMA, "VMA\0"),
          Mark.text(WIM, "MSWIM\0\0\0"),
          Mark.text(EWF, "EVF\t\r\n\u00ff\0"));

  /// Detects the type from the start and the end of a file.
  public static FileContent of(Storage file) throws IOException {
    FileContent marked = byStart(TarEntries.read(file, 0, (int) Math.min(START, file.size())));
    return switch (marked) {
      case UNMARKED -> byEnd(file);
      case TAR -> hasDescription(file) ? OVA : TAR;
      default -> marked;
    };
  }

  private static boolean hasDescription(Storage archive) throws IOException {
    return TarEntries.of(archive).keySet().stream().anyMatch(Ovf::isDescription);
  }

  private static FileContent byStart(byte[] bytes) {
    ByteBuffer start = ByteBuffer.wrap(bytes);
    if (start.limit() >= 8 && start.getInt(0) == QcowLayer.MAGIC) {
      return start.getInt(4) == 1 ? QCOW1 : QCOW2;
    }
    for (Mark mark : MARKS) {
      if (mark.isIn(bytes)) {
        return mark.content;
      }
    }
    LayerFormat foreign = ForeignFormats.probe(start);
    if (foreign != null) {
      return ofForeign(foreign, start);
    }
    if (isBzip2(bytes)) {
      return BZIP2;
    }
    return new Mark(TAR, TAR_MARK, "ustar".getBytes(StandardCharsets.US_ASCII)).isIn(bytes)
        ? TAR
        : ofText(bytes);
  }

  private static FileContent ofForeign(LayerFormat format, ByteBuffer start) {
    return switch (format) {
      case VPC -> VHD;
      case VHDX -> VHDX;
      case VDI -> VDI;
      default -> VmdkHeader.holdsData(start) ? VMDK : VMDK_DESCRIPTOR;
    };
  }

  /// Matches `BZh` and, after the block size digit, the block signature (the digits of pi).
  private static boolean isBzip2(byte[] start) {
    return new Mark(BZIP2, 0, new byte[] {'B', 'Z', 'h'}).isIn(start)
        && new Mark(BZIP2, 4, new byte[] {0x31, 0x41, 0x59, 0x26, 0x53, 0x59}).isIn(start);
  }

  private static FileContent ofText(byte[] start) {
    String text = DeclaredText.decode(start);
    int end = text.indexOf('\0');
    // Editors add byte-order marks and whitespace, which defeat both QEMU's probe and ours.
    String written = end < 0 ? text : text.substring(0, end);
    if (written.contains("CID=") && written.contains("createType=\"")) {
      return VMDK_DESCRIPTOR;
    }
    if (end >= 0) {
      return UNMARKED;
    }
    if (text.contains("<Envelope") || text.contains(":Envelope")) {
      return OVF;
    }
    if (text.contains("<VirtualBox ")) {
      return VBOX;
    }
    return text.contains("virtualHW.version") || text.contains("config.version = ")
        ? VMX
        : UNMARKED;
  }

  /// A fixed VHD and a DMG have a signature only in their last sector.
  private static FileContent byEnd(Storage file) throws IOException {
    long at = file.size() - VhdLayer.FOOTER;
    if (at < 0) {
      return UNMARKED;
    }
    byte[] bytes = TarEntries.read(file, at, VhdLayer.FOOTER);
    ByteBuffer end = ByteBuffer.wrap(bytes);
    if (VhdLayer.isFixed(end)) {
      return VHD;
    }
    boolean dmg = Mark.text(DMG, "koly").isIn(bytes) && end.getInt(8) == bytes.length;
    return dmg ? DMG : UNMARKED;
  }
}

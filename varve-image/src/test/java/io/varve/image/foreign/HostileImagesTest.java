// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.CorruptImageException;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.UnsupportedImageException;
import io.varve.image.chain.Chain;
import io.varve.image.raw.RawLayer;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Small files that once caused an unchecked exception, or took hours or gigabytes.
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class HostileImagesTest {
  private final MemoryStorage file = new MemoryStorage("image");
  private final NewImageIds ids = new NewImageIds(new Random(1), 0);

  private static MemoryStorage text(String text) {
    return MemoryStorage.holding("text", text.getBytes(UTF_8));
  }

  private Layer open(LayerFormat format) throws IOException {
    return ForeignFormats.open(format, file.reopen(true), ExtentSource.NONE);
  }

  private static ByteBuffer littleEndian(int length) {
    return ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
  }

  @Test
  void refusesAMalformedDescriptorOrOneWithADtd() {
    for (String xml :
        List.of(
            "<Disk />" + "<!--".repeat(1 << 18),
            "<Disk " + "a".repeat(1 << 20) + " capacity='7'>",
            "<?xml version='1.0' encoding='none'?><Disk/>",
            "<!DOCTYPE Disk [<!ENTITY a '7'>]><Disk capacity='&a;'/>")) {
      assertThatThrownBy(() -> Ovf.ofDescription(text(xml)))
          .isInstanceOf(CorruptImageException.class);
    }
  }

  @Test
  void refusesADescriptorWithThousandsOfDisks() {
    assertThatThrownBy(() -> Ovf.ofDescription(text("<E>" + "<Disk a=''/>".repeat(2000) + "</E>")))
        .isInstanceOf(CorruptImageException.class)
        .hasMessageContaining("more than 1024 disks");
  }

  @Test
  void refusesABochsBitmapThatWouldOverflowTheOffsets() throws IOException {
    ByteBuffer image = littleEndian(1024).put(0, "Bochs Virtual HD Image".getBytes(UTF_8));
    image.put(32, "Redolog".getBytes(UTF_8)).put(48, "Growing".getBytes(UTF_8));
    image.putInt(64, 0x20000).putInt(68, 512).putInt(72, 1).putInt(76, -1).putInt(80, 4096);
    file.write(0, image.putLong(88, 4096).putInt(512, Integer.MIN_VALUE));

    assertThatThrownBy(() -> open(LayerFormat.BOCHS).lookup(GuestOffset.of(0), 512))
        .isInstanceOf(CorruptImageException.class);
  }

  /// A sparse extent with grains of 1 GiB, whose first grain table is in sector 2.
  private void sparseVmdk(long sectors) throws IOException {
    ByteBuffer header = littleEndian(1024).put(0, "KDMV".getBytes(UTF_8)).putInt(4, 1);
    header.putLong(12, sectors).putLong(20, 1 << 21).putInt(44, 512).putLong(56, 1);
    file.write(0, header.putInt(512, 2));
  }

  private Layer openVmdk(int extents, boolean writable) throws IOException {
    Storage descriptor =
        text(
            "CID=1\nparentCID=2\ncreateType=\"twoGbMaxExtentSparse\"\n"
                + "RW 1 SPARSE \"part\"\n".repeat(extents));
    return ForeignFormats.open(
        LayerFormat.VMDK, descriptor, _ -> file.reopen(!writable), _ -> {}, false, writable);
  }

  @Test
  void refusesExtentsWhoseSumOverflows() throws IOException {
    sparseVmdk(1L << 53);

    assertThatThrownBy(() -> openVmdk(2, false)).isInstanceOf(CorruptImageException.class);
  }

  @Test
  void refusesToCopyAHugeGrainFromTheParent() throws IOException {
    sparseVmdk(1 << 21);
    Layer overlay = openVmdk(1, true);
    Layer parent = RawLayer.open(MemoryStorage.holding("parent", new byte[] {1}), false);

    try (Chain chain = Chain.of(List.of(overlay, parent))) {
      assertThatThrownBy(() -> chain.write(GuestOffset.ZERO, ByteBuffer.allocate(512)))
          .isInstanceOf(UnsupportedImageException.class);
    }
  }

  @Test
  void refusesAVhdxRegionAtTheLastOffset() throws IOException {
    NewForeign.vhdx(file, 1 << 20, 0, 0, false, true, ids);
    ByteBuffer regions = VhdxHeader.bytes(file, 192 << 10, 64 << 10);
    VhdxHeader.seal(regions.putLong(64, Long.MAX_VALUE).putInt(72, 0), 4);
    file.write(192 << 10, regions.clear());

    assertThatThrownBy(() -> open(LayerFormat.VHDX)).isInstanceOf(CorruptImageException.class);
  }

  @Test
  void refusesToReadAVhdxBlockAtANegativeOffsetAfterACheck() throws IOException {
    NewForeign.vhdx(file, 1 << 20, 0, 0, false, true, ids);
    long table = VhdxRegions.read(file, VhdxHeader.read(file)).batOffset();
    file.write(table, littleEndian(8).putLong(0, -1L << 32 | 6));

    try (Layer layer = VhdxLayer.open(file.reopen(true), _ -> {}, true, false)) {
      assertThatThrownBy(() -> layer.readHeld(GuestOffset.of(0), ByteBuffer.allocate(512)))
          .isInstanceOf(CorruptImageException.class);
    }
  }

  @Test
  void endsTheCheckOfAVdiWhoseMapIsFarBeyondItsFile() throws IOException {
    NewForeign.vdi(file, 1 << 20, false, ids);
    file.write(0x180, littleEndian(4).putInt(0, (int) VdiLayer.MOST_BLOCKS));

    try (Layer layer = open(LayerFormat.VDI)) {
      assertThat(ForeignCheck.run(layer, _ -> {}).failure()).isNotNull();
    }
  }

  @Test
  void findsThatACloopLacksItsMillionsOfOffsets() throws IOException {
    file.write(128, ByteBuffer.allocate(8).putInt(0, 512).putInt(4, 60_000_000));

    for (int i = 0; i < 100; i++) {
      try (Layer layer = open(LayerFormat.CLOOP)) {
        assertThat(ForeignCheck.cutShort(layer)).isPresent();
      }
    }
  }
}

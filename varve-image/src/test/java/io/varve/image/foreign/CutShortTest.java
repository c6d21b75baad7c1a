// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.WritableLayer;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;

class CutShortTest {
  private static final int MIB = 1 << 20;
  private static final int GRAIN = 64 << 10;
  private static final long SIZE = 3 * MIB + 1024;

  private final NewImageIds ids = new NewImageIds(new Random(1), 0);
  private final MemoryStorage file = new MemoryStorage("image");

  /// Data at the end of the disk, and then in front of it, which comes last in the file.
  private void fill(LayerFormat format) throws IOException {
    try (WritableLayer layer =
        (WritableLayer)
            ForeignFormats.open(
                format, file.reopen(false), ExtentSource.NONE, _ -> {}, false, true)) {
      layer.write(GuestOffset.of(SIZE - 512), ByteBuffer.allocate(512), Below.NOTHING);
      layer.write(GuestOffset.of(MIB), ByteBuffer.allocate(512), Below.NOTHING);
    }
  }

  private Optional<String> lost(LayerFormat format) throws IOException {
    try (Layer layer = ForeignFormats.open(format, file.reopen(true), ExtentSource.NONE)) {
      return ForeignCheck.cutShort(layer);
    }
  }

  @Test
  void findsWhatAVdiLacks() throws IOException {
    NewForeign.vdi(file, SIZE, false, ids);
    assertThat(lost(LayerFormat.VDI)).isEmpty();
    fill(LayerFormat.VDI);
    long length = file.size();
    assertThat(lost(LayerFormat.VDI)).isEmpty();

    file.truncate(length - 512);
    assertThat(lost(LayerFormat.VDI)).get().asString().contains("block of guest offset 1048576");
    file.truncate(512);
    assertThat(lost(LayerFormat.VDI)).get().asString().contains("block map");
  }

  /// The last block in the file may hold the end of the disk, and no more than that.
  @Test
  void aVdiMayEndWhereItsDiskEnds() throws IOException {
    NewForeign.vdi(file, SIZE, true, ids);
    file.truncate(file.size() - MIB + 1024);
    assertThat(lost(LayerFormat.VDI)).isEmpty();
    file.truncate(file.size() - 512);
    assertThat(lost(LayerFormat.VDI)).isPresent();
  }

  @Test
  void findsWhatASparseVmdkLacks() throws IOException {
    NewVmdkOptions kind =
        new NewVmdkOptions("monolithicSparse", "ide", "4", "2147483647", false, null, 0);
    NewForeign.vmdk(file, "image", SIZE, kind, _ -> file, ids);
    fill(LayerFormat.VMDK);
    long length = file.size();
    assertThat(lost(LayerFormat.VMDK)).isEmpty();

    // The zeros at the end of the last grain.
    file.truncate(length - GRAIN + 512);
    assertThat(lost(LayerFormat.VMDK)).isEmpty();
    file.truncate(length - GRAIN);
    assertThat(lost(LayerFormat.VMDK)).get().asString().contains("grain of guest offset 1048576");
  }

  @Test
  void findsWhatAFlatVmdkLacks() throws IOException {
    String text =
        "CID=1\nparentCID=ffffffff\ncreateType=\"monolithicFlat\"\nRW 8 FLAT \"flat.vmdk\" 2\n";
    file.write(0, ByteBuffer.wrap(text.getBytes(StandardCharsets.UTF_8)));
    MemoryStorage flat = new MemoryStorage("flat.vmdk");
    flat.truncate(10 * 512);
    ExtentSource source = _ -> flat.reopen(true);
    try (Layer layer = ForeignFormats.open(LayerFormat.VMDK, file.reopen(true), source)) {
      assertThat(ForeignCheck.cutShort(layer)).isEmpty();
      flat.truncate(9 * 512);
      assertThat(ForeignCheck.cutShort(layer))
          .get()
          .asString()
          .startsWith("flat.vmdk ends at 4608");
    }
  }
}

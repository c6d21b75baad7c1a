// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.WritableLayer;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

class NewForeignTest {
  private static final long SIZE = 40 << 20;

  private final NewImageIds ids = new NewImageIds(new Random(1), 1_700_000_000);
  private final MemoryStorage file = new MemoryStorage("disk");

  @ParameterizedTest
  @EnumSource(names = {"VDI", "VPC", "VHDX", "VMDK"})
  void keepsWhatIsWrittenAcrossAReopening(LayerFormat format) throws IOException {
    make(format);
    ByteBuffer data = ByteBuffer.allocate(5000);
    new Random(2).nextBytes(data.array());
    for (long at : new long[] {SIZE - 5000, 0, (9 << 20) - 100}) {
      try (WritableLayer layer = open(format, true)) {
        layer.write(GuestOffset.of(at), data.clear(), Below.NOTHING);
      }
    }

    ByteBuffer found = ByteBuffer.allocate(5000);
    try (WritableLayer layer = open(format, false)) {
      for (long at : new long[] {SIZE - 5000, 0, (9 << 20) - 100}) {
        read(layer, at, found.clear());
        assertThat(found.array()).isEqualTo(data.array());
      }
      read(layer, 20 << 20, found.clear());
      assertThat(found.array()).containsOnly(0);
      assertThatThrownBy(() -> layer.write(GuestOffset.ZERO, data.clear(), Below.NOTHING))
          .isInstanceOf(ReadOnlyImageException.class);
    }
  }

  /// What lay beneath a grain fills the rest of it when a part is written.
  @Test
  void copiesWhatAVmdkShowedOfItsParent() throws IOException {
    make(LayerFormat.VMDK);
    try (WritableLayer layer = open(LayerFormat.VMDK, true)) {
      layer.write(GuestOffset.of(1000), ByteBuffer.allocate(1000), ones());
      ByteBuffer found = ByteBuffer.allocate(1001);
      read(layer, 999, found);
      assertThat(found.get(0)).isEqualTo((byte) 1);
      assertThat(found.get(1)).isZero();
      assertThat(layer.lookup(GuestOffset.of(1 << 20), 512).kind()).isEqualTo(ExtentKind.NONE);
    }
  }

  @Test
  void packsZerosIntoCompressedGrains() throws IOException {
    make("streamOptimized");
    ByteBuffer ones = ByteBuffer.wrap(new byte[200_000]);
    Arrays.fill(ones.array(), (byte) 1);
    try (WritableLayer layer = open(LayerFormat.VMDK, true)) {
      layer.write(GuestOffset.of(1 << 20), ones, Below.NOTHING);
      layer.zero(GuestOffset.of((1 << 20) + 100), 70_000, ZeroMode.KEEP, Below.NOTHING);
    }

    ByteBuffer found = ByteBuffer.allocate(200_000);
    try (WritableLayer layer = open(LayerFormat.VMDK, false)) {
      read(layer, 1 << 20, found);
    }
    Arrays.fill(ones.array(), 100, 70_100, (byte) 0);
    assertThat(Arrays.mismatch(found.array(), ones.array())).isEqualTo(-1);
  }

  /// A sector of zeros, and one alone: a reader of the stream ends there.
  @Test
  void endsAStreamWithItsMarker() throws IOException {
    make("streamOptimized");
    long empty = file.size();
    for (int i = 0; i < 2; i++) {
      try (WritableLayer layer = open(LayerFormat.VMDK, true)) {
        ByteBuffer ones = ByteBuffer.wrap(new byte[1 << 16]);
        Arrays.fill(ones.array(), (byte) 1);
        layer.write(GuestOffset.of((long) i << 16), ones, Below.NOTHING);
      }
      // Each grain takes one sector here.
      assertThat(file.size()).isEqualTo(empty + (i + 1) * 512L);
      ByteBuffer last = ByteBuffer.allocate(1024);
      file.read(file.size() - 1024, last);
      assertThat(last.getInt(8)).isPositive();
      assertThat(last.slice(512, 512)).isEqualTo(ByteBuffer.allocate(512));
    }
  }

  /// QEMU writes the number of the content without zeros in front.
  @Test
  void changesAShortContentNumberInItsPlace() throws IOException {
    String text = "version=1\nCID=abc\nparentCID=ffffffff\n";
    file.write(0, ByteBuffer.wrap(text.getBytes(StandardCharsets.US_ASCII)));

    VmdkDescriptor.renumber(file, 0, 0xabc);

    VmdkDescriptor changed = VmdkDescriptor.read(file, 0);
    assertThat(changed.cid(file)).isNotEqualTo(0xabc).isLessThan(0x1000);
    assertThat(changed.parentCid(file)).isEqualTo(0xffff_ffffL);
  }

  @ParameterizedTest
  @CsvSource({
    "20480, 302, 4, 17",
    "1, 1, 4, 17",
    "264241152, 64765, 16, 255",
    "267386880, 65535, 16, 255",
    "999999999, 65535, 16, 255"
  })
  void roundsADiskUpToItsGeometry(long sectors, int cylinders, int heads, int perTrack) {
    assertThat(NewVhd.Geometry.holding(sectors))
        .isEqualTo(new NewVhd.Geometry(cylinders, heads, perTrack));
  }

  private void make(LayerFormat format) throws IOException {
    switch (format) {
      case VDI -> NewForeign.vdi(file, SIZE, false, ids);
      case VPC -> NewForeign.vhd(file, SIZE, false, true, ids);
      case VHDX -> NewForeign.vhdx(file, SIZE, 0, 0, false, true, ids);
      default -> make("monolithicSparse");
    }
  }

  private void make(String vmdk) throws IOException {
    NewVmdkOptions options = new NewVmdkOptions(vmdk, "ide", "4", "1", false, null, 0);
    NewForeign.vmdk(file, "disk", SIZE, options, NewForeignTest::none, ids);
  }

  private static Storage none(String name) {
    throw new AssertionError("one file holds all, not " + name);
  }

  private WritableLayer open(LayerFormat format, boolean writable) throws IOException {
    return (WritableLayer)
        ForeignFormats.open(
            format,
            ForwardingStorage.handleOn(file),
            ExtentSource.NONE,
            AssertionError::new,
            false,
            writable);
  }

  private static void read(WritableLayer layer, long at, ByteBuffer dst) throws IOException {
    long position = at;
    while (dst.hasRemaining()) {
      long held = layer.readHeld(GuestOffset.of(position), dst);
      if (held < 0) {
        dst.put(new byte[(int) -held]);
      }
      position += Math.abs(held);
    }
  }

  private static Below ones() {
    return new Below() {
      @Override
      public boolean isNothing() {
        return false;
      }

      @Override
      public void read(GuestOffset at, ByteBuffer dst) {
        while (dst.hasRemaining()) {
          dst.put((byte) 1);
        }
      }

      @Override
      public boolean readsAsZero(GuestOffset at, long length) {
        return false;
      }
    };
  }
}

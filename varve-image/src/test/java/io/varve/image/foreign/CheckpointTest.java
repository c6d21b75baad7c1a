// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.BackingChainException;
import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WritableLayer;
import io.varve.image.chain.Chain;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// Differencing images of Hyper-V: what a checkpoint leaves.
class CheckpointTest {
  private static final int SECTOR = 512;

  /// More than one chunk of a VHDX, each of which has a bitmap of its own.
  private static final long SIZE = (4L << 30) + (40 << 20);

  private final NewImageIds ids = new NewImageIds(new Random(1), 1_700_000_000);

  @ParameterizedTest
  @EnumSource(names = {"VPC", "VHDX"})
  void eachSectorIsThatOfTheNewestImageThatHasIt(LayerFormat format) throws IOException {
    List<MemoryStorage> files = new ArrayList<>(List.of(empty(format)));
    List<Map<Long, Byte>> held = new ArrayList<>();
    for (int i = 1; i <= 3; i++) {
      Map<Long, Byte> sectors = sectors(i);
      MemoryStorage file = new MemoryStorage("checkpoint " + i);
      make(format, file, files.getLast(), sectors);
      files.add(file);
      held.addFirst(sectors);
    }

    List<Layer> layers = new ArrayList<>();
    for (MemoryStorage file : files.reversed()) {
      layers.add(open(format, file, false));
    }
    for (int i = 1; i < layers.size(); i++) {
      ForeignFormats.requireParent(layers.get(i - 1), layers.get(i));
    }
    try (Chain disk = Chain.of(layers)) {
      ByteBuffer found = ByteBuffer.allocate(40 * SECTOR);
      for (long place : PLACES) {
        disk.read(GuestOffset.of(place * SECTOR), found.clear());
        for (int i = 0; i < 40; i++) {
          byte expected = expected(held, place + i);
          assertThat(found.get(i * SECTOR)).as("sector %d", place + i).isEqualTo(expected);
          assertThat(found.get(i * SECTOR + SECTOR - 1)).isEqualTo(expected);
        }
      }
    }
  }

  /// First sectors of the stretches that are written to and read.
  private static final long[] PLACES = {
    0, 4080, 16_370, 100_000, (4L << 30) / SECTOR - 20, SIZE / SECTOR - 40
  };

  private static Map<Long, Byte> sectors(int seed) {
    Random random = new Random(seed);
    Map<Long, Byte> sectors = new TreeMap<>();
    for (long place : PLACES) {
      for (int i = 0; i < 40; i++) {
        if (random.nextInt(3) == 0) {
          sectors.put(place + i, (byte) (1 + random.nextInt(100)));
        }
      }
    }
    // A whole block, and so no bits for it, in a VHDX of this size.
    for (long i = 0; seed == 2 && i < (16 << 20) / SECTOR; i++) {
      sectors.put(98_304 + i, (byte) 77);
    }
    return sectors;
  }

  private static byte expected(List<Map<Long, Byte>> held, long sector) {
    for (Map<Long, Byte> sectors : held) {
      Byte fill = sectors.get(sector);
      if (fill != null) {
        return fill;
      }
    }
    return 0;
  }

  @ParameterizedTest
  @EnumSource(names = {"VPC", "VHDX"})
  void theParentIsNamedWithoutItsFolderAndKnownByItsContent(LayerFormat format) throws IOException {
    MemoryStorage parent = empty(format);
    MemoryStorage file = new MemoryStorage("checkpoint");
    make(format, file, parent, Map.of(7L, (byte) 7));
    MemoryStorage other = empty(format);
    try (Layer layer = open(format, file, false);
        Layer stranger = open(format, other, false)) {
      assertThat(layer.backing()).contains(new BackingReference("web 1.vhd", format.id()));
      assertThatThrownBy(() -> ForeignFormats.requireParent(layer, stranger))
          .isInstanceOf(BackingChainException.class)
          .hasMessageContaining("not the parent over which it was made");
    }
    assertThatThrownBy(() -> open(format, file, true))
        .isInstanceOf(UnsupportedImageException.class)
        .hasMessageContaining("are read, and not written");
  }

  /// What was written beneath a checkpoint may show through it anywhere.
  @Test
  void aParentThatHasChangedSinceIsRefused() throws IOException {
    MemoryStorage parent = empty(LayerFormat.VHDX);
    MemoryStorage file = new MemoryStorage("checkpoint");
    make(LayerFormat.VHDX, file, parent, Map.of(7L, (byte) 7));
    try (WritableLayer base = (WritableLayer) open(LayerFormat.VHDX, parent, true)) {
      base.write(GuestOffset.ZERO, ByteBuffer.allocate(SECTOR), Below.NOTHING);
    }
    try (Layer layer = open(LayerFormat.VHDX, file, false);
        Layer base = open(LayerFormat.VHDX, parent, false)) {
      assertThatThrownBy(() -> ForeignFormats.requireParent(layer, base))
          .isInstanceOf(BackingChainException.class);
    }
  }

  private MemoryStorage empty(LayerFormat format) throws IOException {
    MemoryStorage file = new MemoryStorage("parent");
    if (format == LayerFormat.VPC) {
      NewForeign.vhd(file, SIZE, false, true, ids);
    } else {
      NewForeign.vhdx(file, SIZE, 0, 0, false, false, ids);
    }
    return file;
  }

  private void make(
      LayerFormat format, MemoryStorage file, MemoryStorage parent, Map<Long, Byte> sectors)
      throws IOException {
    if (format == LayerFormat.VPC) {
      Checkpoint.vhd(file, parent, "C:\\VMs\\web 1.vhd", SIZE, sectors, ids);
    } else {
      Checkpoint.vhdx(file, parent, "web 1.vhd", SIZE, sectors, ids);
    }
  }

  private static Layer open(LayerFormat format, MemoryStorage file, boolean writable)
      throws IOException {
    return ForeignFormats.open(
        format, ForwardingStorage.handleOn(file), ExtentSource.NONE, _ -> {}, false, writable);
  }
}

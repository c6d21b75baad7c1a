// SPDX-License-Identifier: Apache-2.0
package io.varve.image.sparse;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Preallocation;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.device.ChainDevice;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.TestImages;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.CountingStorage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HoleMapTest {
  private static final int CLUSTER = 64 << 10;
  private static final long SIZE = 512L << 20;

  private final MemoryStorage file;

  HoleMapTest() throws IOException {
    file =
        TestImages.image(Qcow2CreateOptions.ofSize(SIZE).withPreallocation(Preallocation.METADATA));
  }

  private Qcow2Layer open(Qcow2Options options) throws IOException {
    return Qcow2Layer.open(ForwardingStorage.handleOn(file), options);
  }

  @Test
  void findsExactlyTheWrittenClustersWithoutRereadingTheIndex() throws IOException {
    BitSet written = new BitSet();
    Random random = new Random(1);
    try (Qcow2Layer layer = open(Qcow2Options.readWrite())) {
      for (int i = 0; i < 300; i++) {
        long at = i == 0 ? SIZE - 1 : random.nextLong(SIZE);
        layer.write(GuestOffset.of(at), ByteBuffer.wrap(new byte[] {1}), Below.NOTHING);
        written.set((int) (at / CLUSTER));
      }
    }
    CountingStorage counted = new CountingStorage(file);
    Qcow2Layer layer = Qcow2Layer.open(counted, Qcow2Options.readOnly().withCacheBytes(0));
    try (Chain chain = Chain.of(List.of(layer))) {
      SparseChain extents = new SparseChain(chain);
      BitSet found = new BitSet();
      for (long at = 0; at < SIZE; ) {
        ChainExtent extent = extents.where(at, SIZE - at);
        found.set((int) (at / CLUSTER), (int) (extent.end() / CLUSTER), !extent.readsAsZero());
        at = extent.end();
      }
      assertThat(found).isEqualTo(written);
      assertThat(counted.counters().snapshot().readBytes()).isLessThan(8L * CLUSTER);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void blockStatusTrustsOnlyTheHolesOfAReadOnlyLayer(boolean readOnly) throws IOException {
    Qcow2Options options = readOnly ? Qcow2Options.readOnly() : Qcow2Options.readWrite();
    try (Chain chain = Chain.of(List.of(open(options)))) {
      assertThat(new ChainDevice(chain, true).status(0, CLUSTER).zero()).isEqualTo(readOnly);
    }
  }

  @Test
  void ignoresTheHolesOfAFuseFileSystem() throws IOException {
    Storage fuse =
        new ForwardingStorage(file) {
          @Override
          public boolean hidesHoles() {
            return true;
          }
        };
    try (Qcow2Layer layer = Qcow2Layer.open(fuse, Qcow2Options.readOnly())) {
      assertThat(HoleMap.forReading().lookup(layer, 0, CLUSTER).kind()).isEqualTo(ExtentKind.DATA);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.chain.side.FamilyMap;
import io.varve.image.chain.side.FamilyMapWriter;
import io.varve.image.storage.internal.CountingStorage;
import io.varve.image.storage.internal.IoCounters;
import io.varve.testkit.SeededTest;
import io.varve.tests.image.FrozenTree.Node;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.io.TempDir;

/// A side file has no entries for the root of a chain, which holds most of the data.
class SideFileReadCostTest {
  private static final long SIZE = 1L << 30;
  private static final int BLOCK = 4096;

  /// Each has its entry in another block of the root's index.
  private static final int PLACES = 64;

  @TempDir Path folder;

  @SeededTest(2)
  void aReadOfTheRootIsOneReadOfItsFile(RandomGenerator random) throws IOException {
    FrozenTree tree = new FrozenTree(folder.resolve("layers"), random);
    Node top = chain(tree, random);
    IoCounters counters = new IoCounters();
    ChainOptions options =
        options(tree, top)
            .withMapBytes(1 << 20)
            .withWrap(file -> new CountingStorage(file, counters));
    try (Chain walked = tree.open(top, false);
        Chain mapped = Chain.open(tree.file(top), LayerFormat.QCOW2, options)) {
      for (int i = 0; i < 6; i++) {
        compare(mapped, walked, 0);
      }
      long before = counters.snapshot().readBytes();
      compare(mapped, walked, 0);

      assertThat(counters.snapshot().readBytes() - before).isLessThanOrEqualTo(PLACES * BLOCK);
      compare(mapped, walked, BLOCK);
    }
  }

  @SeededTest(2)
  void readsGoOnWhereLayersAreClosedForOthers(RandomGenerator random) throws IOException {
    FrozenTree tree = new FrozenTree(folder.resolve("layers"), random);
    Node top = chain(tree, random);
    try (Chain walked = tree.open(top, false);
        Chain mapped =
            Chain.open(tree.file(top), LayerFormat.QCOW2, options(tree, top).withOpenLayers(2))) {
      for (int i = 0; i < 7; i++) {
        compare(mapped, walked, 0);
      }
    }
  }

  /// The root holds a block at each place, and each of 16 layers above it replaces one.
  private static Node chain(FrozenTree tree, RandomGenerator random) throws IOException {
    Node top = tree.add(null, SIZE, 16, true);
    try (Chain root = tree.open(top, true)) {
      for (int place = 0; place < PLACES; place++) {
        root.write(at(place, 0), block(random));
      }
    }
    for (int i = 0; i < 16; i++) {
      top = tree.snapshot(top);
      try (Chain chain = tree.open(top, true)) {
        chain.write(at(random.nextInt(PLACES), 0), block(random));
      }
    }
    tree.freeze(top);
    return top;
  }

  private ChainOptions options(FrozenTree tree, Node top) throws IOException {
    FamilyMap family = new FamilyMap(folder.resolve("index"), new UUID(3, 3), tree.folder());
    try (FamilyMapWriter writer = FamilyMapWriter.open(family, tree::newId)) {
      writer.keep(top.id, Long.MAX_VALUE);
    }
    return ChainOptions.readOnly(OpenGate.confinedTo(List.of(tree.folder())))
        .withFrozenSource(family);
  }

  private static void compare(Chain mapped, Chain walked, int behind) throws IOException {
    for (int place = 0; place < PLACES; place++) {
      assertThat(read(mapped, at(place, behind))).isEqualTo(read(walked, at(place, behind)));
    }
  }

  private static GuestOffset at(int place, int behind) {
    return GuestOffset.of(SIZE / PLACES * place + behind);
  }

  private static ByteBuffer read(Chain chain, GuestOffset at) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(BLOCK);
    chain.read(at, bytes);
    return bytes.flip();
  }

  private static ByteBuffer block(RandomGenerator random) {
    byte[] bytes = new byte[BLOCK];
    random.nextBytes(bytes);
    return ByteBuffer.wrap(bytes);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.space;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.TestPools;
import io.varve.engine.internal.space.LayerSpaces.Kept;
import io.varve.engine.internal.space.LayerSpaces.LayerSpace;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class StoredLooksTest {
  private static final long HOUR = 3_600_000;
  private static final int COUNT = 20;

  /// No layer here has that size: where it shows, the file was not opened.
  private static final long MARK = 77;

  @TempDir Path root;
  private final List<Path> files = new ArrayList<>();
  private Path layers;

  @BeforeEach
  void makeLayers() throws IOException {
    layers = Files.createDirectories(root.resolve("layers"));
    for (int i = 0; i < COUNT; i++) {
      files.add(layers.resolve(i + ".qcow2"));
      TestPools.createImage(files.getLast(), 1 << 20);
    }
  }

  private LayerSpaces command() {
    return new LayerSpaces(() -> System.currentTimeMillis() + HOUR, root.resolve("home"));
  }

  private List<Long> sizes() throws IOException {
    LayerSpaces spaces = command();
    List<Long> sizes = new ArrayList<>();
    for (Path file : files) {
      sizes.add(spaces.of(file).size());
    }
    spaces.close();
    return sizes;
  }

  private Path stored() throws IOException {
    return LayerFiles.list(root.resolve("home/looks")).getFirst();
  }

  /// Changes what is stored, so that it shows where it was used.
  private void markAll() {
    StoredLooks looks = new StoredLooks(root.resolve("home/looks"));
    Map<Path, Kept> marked = new HashMap<>();
    looks
        .load(layers)
        .forEach((file, look) -> {
          LayerSpace space = look.space();
          LayerSpace other =
              new LayerSpace(
                  space.id(),
                  space.frozen(),
                  space.written(),
                  MARK,
                  space.runs(),
                  space.space(),
                  space.inside());
          marked.put(file, new Kept(look.state(), other, look.merge()));
        });
    assertThat(marked).hasSize(COUNT);
    looks.save(layers, marked);
  }

  @Test
  void theNextCommandOpensFewOfManyLayers() throws IOException {
    sizes();
    markAll();
    assertThat(sizes().stream().filter(size -> size == MARK)).hasSizeGreaterThan(COUNT / 2);
  }

  @Test
  void aLayerThatWasChangedIsReadAgain() throws IOException {
    sizes();
    markAll();
    try (Qcow2Layer layer = LayerFiles.openForWriting(files.getLast())) {
      layer.write(GuestOffset.ZERO, ByteBuffer.wrap(new byte[] {1}), Below.NOTHING);
    }
    assertThat(sizes().getLast()).isEqualTo(1 << 20);
  }

  @Test
  void aMergeIsLookedAtOnceAsLongAsItsFilesStay() throws IOException {
    LayerSpaces first = command();
    for (Path file : files) {
      first.of(file);
    }
    List<Path> others = List.of(files.get(1));
    assertThat(first.freed(files.getFirst(), others, () -> 5)).isEqualTo(5);
    first.close();

    LayerSpaces next = command();
    for (Path file : files) {
      next.of(file);
    }
    assertThat(next.freed(files.getFirst(), others, () -> 6)).isEqualTo(5);
    LayerFiles.freeze(files.get(1));
    next.of(files.get(1));
    assertThat(next.freed(files.getFirst(), others, () -> 6)).isEqualTo(6);
  }

  @Test
  void aDamagedFileIsAsNone() throws IOException {
    sizes();
    markAll();
    byte[] whole = Files.readAllBytes(stored());
    for (int cut : new int[] {0, 3, 9, 40, whole.length - 1}) {
      Files.write(stored(), Arrays.copyOf(whole, cut));
      assertThat(new StoredLooks(root.resolve("home/looks")).load(layers)).isEmpty();
    }
    whole[60] ^= 1;
    Files.write(stored(), whole);
    assertThat(sizes()).containsOnly(1L << 20);
  }
}

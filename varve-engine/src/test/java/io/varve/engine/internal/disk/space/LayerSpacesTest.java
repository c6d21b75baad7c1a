// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.TestPools;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class LayerSpacesTest {
  private static final long HOUR = 3_600_000;

  @TempDir Path folder;
  private Path file;

  @BeforeEach
  void makeALayer() throws IOException {
    file = folder.resolve("layer.qcow2");
    TestPools.createImage(file, 1 << 20);
  }

  @Test
  void readsALayerOnceAsLongAsItsFileStaysAsItIs() throws IOException {
    LayerSpaces spaces = new LayerSpaces(() -> System.currentTimeMillis() + HOUR, null);
    assertThat(spaces.of(file)).isSameAs(spaces.of(file));
  }

  @Test
  void readsItAgainAfterAChangeThatItsTimeHides() throws IOException {
    LayerSpaces spaces = new LayerSpaces(() -> System.currentTimeMillis() + HOUR, null);
    FileTime before = Files.getLastModifiedTime(file);
    assertThat(spaces.of(file).holdsAnything()).isFalse();
    write();
    Files.setLastModifiedTime(file, before);
    assertThat(spaces.of(file).holdsAnything()).isTrue();
  }

  @Test
  void keepsNothingOfAFileThatWasJustChanged() throws IOException {
    long changed = Files.getLastModifiedTime(file).toMillis();
    LayerSpaces spaces = new LayerSpaces(() -> changed + 1000, null);
    assertThat(spaces.of(file)).isNotSameAs(spaces.of(file));
  }

  private void write() throws IOException {
    try (Qcow2Layer layer = LayerFiles.openForWriting(file)) {
      layer.write(GuestOffset.ZERO, ByteBuffer.wrap(new byte[] {1}), Below.NOTHING);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Preallocation;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.internal.Zeros;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// A layer, whose own structures are holes at first, on a file system that is really full.
class FullStoreLayerTest {
  private static final int STORE = 24 << 20;
  private static final int MIB = 1 << 20;

  @TempDir Path folder;
  private ScratchFileSystem system;

  @BeforeEach
  void mount() throws IOException {
    system = ScratchFileSystem.tmpfs(folder, STORE);
  }

  @AfterEach
  void unmount() throws IOException {
    if (system != null) {
      system.close();
    }
  }

  /// With 8 KiB clusters the counts fill more than one piece of the refcount block.
  @ParameterizedTest
  @ValueSource(ints = {13, 16})
  void flushesWhatItTookThoughTheStoreIsFullNow(int clusterBits) throws IOException {
    Path file = create(clusterBits);
    int length = 18 * MIB;
    try (Qcow2Layer layer = open(file)) {
      for (int at = 0; at < length; at += MIB) {
        layer.write(GuestOffset.of(at), Stamp.data(at, MIB, 1), Below.NOTHING);
      }
      system.fill();
      layer.flush();
    }
    assertSound(file);
    try (Qcow2Layer layer = open(file)) {
      assertThat(read(layer, length - MIB)).isEqualTo(Stamp.data(length - MIB, MIB, 1));
    }
  }

  @Test
  void leavesSpaceToOthersThatItGotForAWriteWhichFailed() throws IOException {
    Path file = create(16);
    try (Qcow2Layer layer = open(file)) {
      layer.write(GuestOffset.of(0), Stamp.data(0, MIB, 1), Below.NOTHING);
      ByteBuffer tooMuch = ByteBuffer.allocate(STORE);
      assertThatThrownBy(() -> layer.write(GuestOffset.of(MIB), tooMuch, Below.NOTHING))
          .isInstanceOf(NoSpaceException.class);
      assertThat(Files.getFileStore(file).getUsableSpace()).isGreaterThan(STORE - 3L * MIB);
      layer.flush();
    }
    assertSound(file);
  }

  @ParameterizedTest
  @CsvSource({"FULL,true", "FULL,false", "FALLOC,true", "FALLOC,false"})
  void keepsNothingOfSpaceThatItCouldNotSetAside(Preallocation ahead, boolean asQemu)
      throws IOException {
    Path file = create(16);
    Qcow2Options options = Qcow2Options.readWrite().withQemuLayout(asQemu);
    try (Qcow2Layer layer =
        Qcow2Layer.open(FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER), options)) {
      long larger = layer.size() + 2L * STORE;
      assertThatThrownBy(() -> layer.resize(larger, Below.NOTHING, ahead))
          .isInstanceOf(NoSpaceException.class);
    }
    assertThat(Files.getFileStore(file).getUsableSpace()).isGreaterThan(STORE - MIB);
    assertSound(file);
  }

  /// A new layer as snapshots leave it: what is zero in its tables takes no space.
  private Path create(int clusterBits) throws IOException {
    Path file = system.root().resolve("layer.qcow2");
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(1L << 30).withClusterBits(clusterBits));
      ByteBuffer page = ByteBuffer.allocate(4096);
      for (long at = 0; at < storage.size(); at += page.capacity()) {
        storage.read(at, page.clear());
        if (Zeros.only(page.flip())) {
          storage.punch(at, page.capacity());
        }
      }
    }
    return file;
  }

  private static Qcow2Layer open(Path file) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER), Qcow2Options.readWrite());
  }

  private static ByteBuffer read(Qcow2Layer layer, long at) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(MIB);
    assertThat(layer.readHeld(GuestOffset.of(at), bytes)).isPositive();
    return bytes.flip();
  }

  private static void assertSound(Path file) throws IOException {
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
      var report = Qcow2Check.check(storage, CheckProgress.NONE);
      assertThat(report.verdict().exitCode()).as("%s", report).isZero();
    }
  }
}

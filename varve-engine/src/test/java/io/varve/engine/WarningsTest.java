// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A file that cannot be read causes a refusal or a warning. It is never skipped silently.
final class WarningsTest {
  @TempDir Path root;
  private final List<String> warnings = new ArrayList<>();
  private TestBed bed;
  private Varve varve;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    ProgressListener listener =
        new ProgressListener() {
          @Override
          public void progress(String phase, long doneBytes, long totalBytes) {}

          @Override
          public void warning(String message) {
            warnings.add(message);
          }
        };
    varve = Varve.open(bed.config.withProgress(listener));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Path file() {
    return varve.disks().show(at("d")).file();
  }

  @Test
  void aListWarnsThatItLacksTheSnapshotsOfAnUnreadableImage() throws IOException {
    QemuTools.require().snapshot(file(), "-c", "inside");
    assertThat(varve.snapshots().list(at("d"))).hasSize(1);
    assertThat(warnings).isEmpty();
    Files.writeString(file(), "not an image");

    assertThat(varve.snapshots().list(at("d"))).isEmpty();
    assertThat(warnings).singleElement().asString().contains("compute snapshots of " + POOL + "/d");
  }

  @Test
  void anOverlayThatVarveCannotOpenStillProtectsItsBackingFile() throws IOException {
    Path base = file();
    varve.snapshots().create(at("d"), "s", SnapshotKindChoice.STORAGE);
    Path overlay = base.resolveSibling("mine.qcow2");
    QemuTools.require().createOverlay(overlay, 4 * MIB, "compat=1.1", base.toString(), "qcow2");
    try (FileChannel header = FileChannel.open(overlay, StandardOpenOption.WRITE)) {
      // An incompatible feature of a future QEMU.
      header.write(ByteBuffer.allocate(Long.BYTES).putLong(0, 1L << 40), 72);
    }

    assertThatThrownBy(() -> varve.disks().delete(at("d"), true))
        .isInstanceOf(BusyException.class)
        .hasMessageContaining("mine.qcow2");
    assertThat(base).exists();
    assertThat(varve.disks().list(POOL)).hasSize(1);
  }
}

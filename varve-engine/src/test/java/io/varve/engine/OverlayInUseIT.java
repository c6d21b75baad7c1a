// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.QemuHolder;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A VM runs on an overlay outside of the pool, whose base is a snapshot's file. No verb can see
/// the overlay; it sees that a program reads the file.
final class OverlayInUseIT {
  private static final int SIZE = 32 * BLOCK;

  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", SIZE);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  /// @param before blocks that the snapshot holds, from the first on
  /// @param after blocks that the disk gets later
  private void keepsWhatItReads(int before, int after, Runnable verb) throws IOException {
    bed.write("d", 0, 1, before * BLOCK);
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    bed.write("d", 0, 2, after * BLOCK);
    Path overlay = root.resolve("elsewhere.qcow2");
    String base = bed.varve.snapshots().show(at("d@s")).file().toString();
    QemuTools.require()
        .img("create", "-q", "-fqcow2", "-Fqcow2", "-b" + base, overlay.toString())
        .ok();
    try (QemuHolder vm = QemuHolder.io(overlay)) {
      try {
        verb.run();
      } catch (BusyException _) {
        // It may be refused as well.
      }
      bed.runJobs();
      assertThat(vm.read(0, (long) before * BLOCK, 1)).doesNotContain("failed");
    }
  }

  private void delete() {
    bed.varve.snapshots().delete(List.of(at("d@s")), Duration.ZERO);
  }

  @Test
  void whileDataGoesDown() throws IOException {
    keepsWhatItReads(20, 1, this::delete);
  }

  @Test
  void whileDataGoesUp() throws IOException {
    keepsWhatItReads(2, 20, this::delete);
  }

  @Test
  void whenTheDiskIsDeleted() throws IOException {
    keepsWhatItReads(2, 20, () -> bed.varve.disks().delete(at("d"), true, Duration.ZERO));
  }

  @Test
  void whenTheDiskGoesBack() throws IOException {
    keepsWhatItReads(
        2,
        20,
        () -> {
          bed.varve.snapshots().revertAndDiscard(at("d@s"));
          delete();
        });
  }

  /// None of the two disks that stand on it sees those blocks any more.
  @Test
  void whenThePoolIsCompacted() throws IOException {
    keepsWhatItReads(
        20,
        10,
        () -> {
          bed.varve.clones().fast(at("d@s"), "c");
          bed.write("c", 0, 3, 10 * BLOCK);
          delete();
          bed.varve.pools().compact(TestBed.POOL, false);
        });
  }
}

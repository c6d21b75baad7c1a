// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Which new layers have subclusters, and what they are for.
final class SubclustersTest {
  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool();
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private boolean newestHasThem(String disk) throws IOException {
    Path file = bed.varve.disks().show(at(disk)).file();
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE), Qcow2Options.readOnly())) {
      return layer.info().extendedL2();
    }
  }

  private void snapshot(String disk, String name) {
    bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.STORAGE);
  }

  @Test
  void newDisksHaveThemWhereClustersAreLargeEnough() throws IOException {
    bed.varve.disks().create(POOL, "usual", DiskSpec.of(MIB));
    bed.varve.disks().create(POOL, "small", DiskSpec.of(MIB).withClusterSize(8 << 10));
    bed.varve.disks().create(POOL, "old", DiskSpec.of(MIB).withVersion(2));
    assertThat(newestHasThem("usual")).isTrue();
    assertThat(newestHasThem("small")).isFalse();
    assertThat(newestHasThem("old")).isFalse();
    snapshot("old", "s");
    assertThat(newestHasThem("old")).isFalse();
  }

  @Test
  void aFirstChangeAboveALayerWithoutThemCopiesNothing() throws IOException {
    bed.varve.disks().create(POOL, "d", DiskSpec.of(MIB).withExtendedL2(false));
    bed.write("d", 0, 1, 4 * BLOCK);
    snapshot("d", "s");
    assertThat(newestHasThem("d")).isTrue();
    try (DiskSession session = bed.varve.data().open(at("d"), true)) {
      // The first one makes a table of the index.
      session.write(0, Stamp.data(0, 4096, 2));
      long before = session.io().host().writeBytes();
      session.write(BLOCK + 8192, Stamp.data(0, 4096, 3));
      assertThat(session.io().host().writeBytes() - before).isEqualTo(4096);
    }
    bed.varve.clones().fast(at("d@s"), "c");
    assertThat(newestHasThem("c")).isTrue();
    bed.varve.snapshots().revertAndDiscard(at("d@s"));
    assertThat(newestHasThem("d")).isTrue();
  }

  @Test
  void aPoolCanDoWithoutThemAndKeepsThatInItsFolder() throws IOException {
    assertThat(bed.varve.pools().setExtendedL2(POOL, false).extendedL2()).isFalse();
    bed.withDisk("d", MIB);
    snapshot("d", "s");
    assertThat(newestHasThem("d")).isFalse();
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.varve.pools().show(POOL).extendedL2()).isFalse();
    assertThat(bed.varve.pools().setExtendedL2(POOL, true).extendedL2()).isTrue();
    snapshot("d", "t");
    assertThat(newestHasThem("d")).isTrue();
  }

  @Test
  void anExternalPoolHasNoLayersToSayThatOf() throws IOException {
    Path place = Files.createDirectories(root.resolve("outside"));
    bed.varve.pools().create(PoolSpec.external("x", place));
    assertThatThrownBy(() -> bed.varve.pools().setExtendedL2("x", true))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("external storage");
    bed.varve.disks().create("x", "d", DiskSpec.of(MIB));
    assertThat(bed.varve.pools().show("x").extendedL2()).isFalse();
  }
}

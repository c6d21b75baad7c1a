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
import io.varve.image.qcow2.Qcow2Info;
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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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
    return newest(disk).extendedL2();
  }

  private Qcow2Info newest(String disk) throws IOException {
    Path file = bed.varve.disks().show(at(disk)).file();
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE), Qcow2Options.readOnly())) {
      return layer.info();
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

  @ParameterizedTest
  @CsvSource({
    // GiB, the base's cluster size and subclusters; the resulting KiB of the base and of overlays
    "128, 0, true, 64, 64",
    "129, 0, true, 128, 128",
    "129, 0, false, 64, 128",
    "129, 64, true, 64, 128",
    "4096, 0, false, 64, 128",
    "256, 128, false, 128, 128",
    "257, 128, false, 128, 256",
    "4096, 32, true, 32, 32",
  })
  void clustersAreDoubledWhereTheIndexWouldOutgrowQemusCache(
      long gib, int chosenKib, boolean subclusters, int baseKib, int overlayKib)
      throws IOException {
    DiskSpec spec = DiskSpec.of(gib << 30).withClusterSize(chosenKib << 10);
    bed.varve.disks().create(POOL, "d", spec.withExtendedL2(subclusters));
    assertThat(newest("d").clusterSize()).isEqualTo(baseKib << 10);
    snapshot("d", "s");
    assertThat(newest("d").clusterSize()).isEqualTo(overlayKib << 10);
    snapshot("d", "t");
    assertThat(newest("d").clusterSize()).isEqualTo(overlayKib << 10);
    bed.varve.clones().fast(at("d@s"), "c");
    assertThat(newest("c").clusterSize()).isEqualTo(overlayKib << 10);
    bed.varve.snapshots().revertAndDiscard(at("d@s"));
    assertThat(newest("d").clusterSize()).isEqualTo(overlayKib << 10);
  }

  @Test
  void aDiskThatHasGrownGetsLargerClustersWithItsNextSnapshot() throws IOException {
    bed.withDisk("d", MIB);
    bed.varve.disks().resize(at("d"), 200L << 30, false);
    snapshot("d", "s");
    assertThat(newest("d").clusterSize()).isEqualTo(128 << 10);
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

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A disk with three snapshots, whose active layer was missing during a rescan.
class MissingActiveLayerTest {
  @TempDir Path root;
  private final List<String> warnings = new ArrayList<>();
  private final List<Path> frozen = new ArrayList<>();
  private TestBed bed;
  private Path active;

  @BeforeEach
  void rescanWithoutTheActiveLayer() throws IOException {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    for (int i = 1; i <= 3; i++) {
      bed.write("d", (long) i * BLOCK, i, BLOCK);
      frozen.add(bed.varve.disks().path(at("d")));
      bed.varve.snapshots().create(at("d"), "s" + i, SnapshotKindChoice.AUTO);
    }
    bed.write("d", 0, 4, BLOCK);
    active = bed.varve.disks().path(at("d"));
    Files.move(active, root.resolve("away"));
    bed.warningTo(warnings).pools().rescan("p", RescanSpec.REFUSE);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  @Test
  void theRescanWarns() {
    assertThat(warnings).singleElement().asString().contains("the active layer of d.");
  }

  @Test
  void itsSnapshotsStayUntilTheFileReturns() throws IOException {
    assertThatThrownBy(() -> bed.varve.snapshots().delete(at("d@s3")))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("the active layer of disk 'd' is missing");

    Files.move(root.resolve("away"), active);
    bed.varve.pools().rescan("p", RescanSpec.REFUSE);
    bed.varve.snapshots().delete(at("d@s3"));
    bed.runJobs();

    assertThat(bed.read("d", 0)).isEqualTo(4);
    assertThat(bed.read("d", 3L * BLOCK)).isEqualTo(3);
  }

  @Test
  void theFixForAnotherLostLayerBeginsWithARevert() throws IOException {
    Files.delete(frozen.get(1));

    assertThat(bed.varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments().toString())
        .contains("revert p/d@s1")
        .doesNotContain("snapshot delete");

    bed.varve.snapshots().revertAndDiscard(at("d@s1"));
    bed.varve.snapshots().delete(at("d@s3"));
    assertThat(bed.read("d", BLOCK)).isEqualTo(1);
  }

  @Test
  void theDiskCanBeDeleted() {
    bed.varve.disks().delete(at("d"), true, Duration.ZERO);

    assertThat(bed.layerFiles()).isEmpty();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A file of a disk is somewhere else for a time. A delete that is refused for that has done
/// nothing: when the file is back, all is there.
final class RefusedDeleteTest {
  private static final List<String> NAMES = List.of("s1", "s2", "s3");

  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void make() {
    bed = new TestBed(root).withPool().withDisk("d", MIB);
    for (int i = 0; i < NAMES.size(); i++) {
      bed.write("d", 0, i + 1, BLOCK);
      bed.varve.snapshots().create(at("d"), NAMES.get(i), SnapshotKindChoice.AUTO);
    }
    bed.write("d", 0, 9, BLOCK);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void refusedWithout(String snapshot, Duration grace) throws IOException {
    Path file = bed.varve.snapshots().show(at("d").at(snapshot)).file();
    Path away = Files.move(file, root.resolve("away.qcow2"));
    assertThatThrownBy(() -> bed.varve.disks().delete(at("d"), true, grace))
        .isInstanceOf(VarveException.class);
    Files.move(away, file);
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.read("d", 0)).isEqualTo(9);
    for (int i = 0; i < NAMES.size(); i++) {
      assertThat(bed.read("d@" + NAMES.get(i), 0)).isEqualTo(i + 1);
    }
  }

  @Test
  void leavesADiskThatClonesRead() throws IOException {
    bed.varve.clones().fast(at("d@s3"), "c");
    refusedWithout("s2", Duration.ZERO);
  }

  @Test
  void leavesADiskThatCouldComeBack() throws IOException {
    refusedWithout("s2", Duration.ofDays(1));
  }

  /// The books name a file that was merged into another one since they were copied.
  @Test
  void leavesADiskOfOldBooks() throws IOException {
    byte[] old = Files.readAllBytes(bed.books());
    bed.varve.snapshots().delete(List.of(at("d@s2")), Duration.ZERO);
    bed.runJobs();
    Files.write(bed.books(), old);
    assertThatThrownBy(() -> bed.varve.disks().delete(at("d"), true, Duration.ofDays(1)))
        .isInstanceOf(VarveException.class);
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.read("d", 0)).isEqualTo(9);
    assertThat(bed.read("d@s1", 0)).isEqualTo(1);
    assertThat(bed.read("d@s3", 0)).isEqualTo(3);
  }

  /// What the disk wrote to then went with a revert.
  @Test
  void leavesTheSnapshotsOfADiskWhoseNewestFileIsUnknown() throws IOException {
    byte[] old = Files.readAllBytes(bed.books());
    bed.varve.snapshots().revertAndDiscard(at("d@s3"));
    Files.write(bed.books(), old);
    assertThatThrownBy(() -> bed.varve.disks().delete(at("d"), true, Duration.ofDays(1)))
        .isInstanceOf(VarveException.class);
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    for (int i = 0; i < NAMES.size(); i++) {
      assertThat(bed.read("d@" + NAMES.get(i), 0)).isEqualTo(i + 1);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ReferenceDisk;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/// A merge that is too long for one night. Each night it moves a little and is paused, or killed.
/// Each day the disk is written to, and some nights a VM has it open.
final class RestingMergeIT {
  private static final int BLOCKS = 64;

  /// Blocks that are written to each day, so that the disk's own file hardly grows.
  private static final int HOT = 4;

  /// Pieces that a night has time for.
  private static final int NIGHT = 4;

  /// Layers of some hundred pieces in all, and nights that a kill or a VM cost.
  private static final int MOST_NIGHTS = 90;

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  private final ReferenceDisk expected = new ReferenceDisk((long) BLOCKS * BLOCK);
  private int number;

  @SeededTest(2)
  @Tag("slow")
  void endsThoughTheDiskIsWrittenToEachDay(RandomGenerator random, @TempDir Path root)
      throws IOException {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", expected.size())) {
      write(bed, random, BLOCKS / 2, BLOCKS);
      bed.varve.snapshots().create(at("d"), "stays", SnapshotKindChoice.AUTO);
      ReferenceDisk stays = expected.copy();
      // The lower a layer, the more it holds: the data above it goes down.
      List<String> gone = List.of("s1", "s2", "s3");
      for (String name : gone) {
        write(bed, random, 2 * BLOCKS / (1 + gone.indexOf(name) * 3), BLOCKS);
        bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO);
      }
      write(bed, random, random.nextInt(BLOCKS / 3), BLOCKS);
      bed.varve.snapshots().delete(gone.stream().map(name -> at("d").at(name)).toList());

      int nights = 0;
      while (job(bed).state() != JobState.DONE) {
        assertThat(++nights).as("nights").isLessThan(MOST_NIGHTS);
        if (random.nextInt(4) == 0) {
          try (DiskSession _ = bed.varve.data().open(at("d"), true)) {
            night(bed, random);
          }
        } else {
          night(bed, random);
        }
        write(bed, random, 1 + random.nextInt(4), HOT);
      }

      assertThat(bed.layerFiles()).hasSize(2);
      assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, true)).ailments()).isEmpty();
      QemuTools qemu = QemuTools.require();
      for (Path file : bed.layerFiles()) {
        qemu.check(file).assertClean();
      }
      qemu.assertReads(bed.varve.disks().show(at("d")).file(), expected, root);
      qemu.assertReads(bed.varve.snapshots().show(at("d@stays")).file(), stays, root);
    }
  }

  private static JobView job(TestBed bed) {
    return bed.varve.jobs().list(null, true).getFirst();
  }

  /// Some blocks here and there, so that a merge moves each by itself.
  private void write(TestBed bed, RandomGenerator random, int blocks, int among) {
    try (DiskSession session = bed.varve.data().open(at("d"), true)) {
      for (int i = 0; i < blocks; i++) {
        long at = (long) random.nextInt(among) * BLOCK;
        if (random.nextInt(8) == 0) {
          session.zero(at, BLOCK);
          expected.zero(at, BLOCK);
        } else {
          byte[] data = new byte[BLOCK / (1 + random.nextInt(2))];
          Arrays.fill(data, (byte) ++number);
          session.write(at, ByteBuffer.wrap(data));
          expected.write(at, ByteBuffer.wrap(data));
        }
      }
      session.flush();
    }
  }

  private static void night(TestBed bed, RandomGenerator random) {
    boolean killed = random.nextInt(6) == 0;
    int[] left = {NIGHT};
    EngineConfig config =
        bed.config.withProgress((_, _, _) -> {
          if (--left[0] == 0) {
            if (killed) {
              throw new Killed();
            }
            bed.varve.jobs().pause(job(bed).id().toString());
          }
        });
    try (Varve merging = Varve.open(config)) {
      merging.jobs().runAll(null);
    } catch (Killed _) {
      return;
    }
    if (job(bed).state() == JobState.PAUSED) {
      bed.varve.jobs().resume(job(bed).id().toString());
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A compaction gives up what nobody reads. What was deleted and can come back is read: it is whole
/// afterwards, wherever the compaction was cut.
final class CompactionUndeleteTest {
  private static final Duration DAY = Duration.ofDays(1);
  private static final int BLOCKS = 24;
  private static final int HISTORIES = 5;

  @TempDir Path root;

  private static final class Crash extends Error {
    private static final long serialVersionUID = 1L;
  }

  /// A disk and two clones with snapshots, of which some are gone and some can come back.
  private static final class Story implements AutoCloseable {
    private final SplittableRandom random;
    private final TestBed bed;
    private final Map<String, byte[]> contents = new HashMap<>();
    private final List<String> waiting = new ArrayList<>();
    private boolean diskWaits;

    Story(Path folder, long seed) {
      random = new SplittableRandom(seed);
      bed = new TestBed(folder).withPool().withDisk("d", (long) BLOCKS * BLOCK);
      grow("d", 5);
      clone("a");
      clone("b");
      delete();
      diskWaits = random.nextBoolean();
      bed.varve.disks().delete(at("d"), true, diskWaits ? DAY : Duration.ZERO);
      if (!diskWaits) {
        waiting.removeIf(address -> address.startsWith("d@"));
      }
      write("a");
      write("b");
    }

    private void grow(String disk, int snapshots) {
      for (int i = 0; i < snapshots; i++) {
        write(disk);
        String address = disk + "@s" + i;
        bed.varve.snapshots().create(at(disk), "s" + i, SnapshotKindChoice.AUTO);
        contents.put(address, bed.readAll(address));
      }
      write(disk);
    }

    private void write(String disk) {
      for (int i = 0; i < 4; i++) {
        int block = random.nextInt(BLOCKS - 4);
        int length = random.nextInt(1, 5) * BLOCK;
        bed.write(disk, (long) block * BLOCK, random.nextInt(1, 250), length);
      }
      contents.put(disk, bed.readAll(disk));
    }

    private void clone(String name) {
      bed.varve.clones().fast(at("d@s" + random.nextInt(1, 5)), name);
      grow(name, 2);
    }

    private void delete() {
      for (String address :
          contents.keySet().stream().filter(a -> a.contains("@")).sorted().toList()) {
        int fate = random.nextInt(3);
        if (fate > 0) {
          bed.varve.snapshots().delete(List.of(at(address)), fate == 1 ? DAY : Duration.ZERO);
          if (fate == 1) {
            waiting.add(address);
          }
        }
        if (fate == 2) {
          contents.remove(address);
        }
      }
    }

    /// By the policy, then by hand.
    void compact(Varve varve) {
      varve.pools().setCompaction(POOL, new CompactionPolicy(2, 1));
      assertThat(varve.jobs().runAll(null)).allMatch(job -> job.state() == JobState.DONE);
      varve.pools().compact(POOL, false);
      assertThat(varve.jobs().runAll(null)).allMatch(job -> job.state() == JobState.DONE);
    }

    void assertWhole() {
      if (diskWaits) {
        bed.varve.disks().undelete(at("d"), null);
      } else {
        contents.keySet().removeIf(address -> address.equals("d") || address.startsWith("d@"));
      }
      waiting.forEach(address -> bed.varve.snapshots().undelete(at(address), null));
      contents.forEach(
          (address, bytes) -> assertThat(bed.readAll(address)).as(address).isEqualTo(bytes));
      DoctorSpec deep = new DoctorSpec(false, true);
      assertThat(bed.varve.upkeep().doctor(POOL, deep).ailments())
          .allMatch(ailment -> ailment.kind() == Kind.DEEP_CHAIN);
    }

    @Override
    public void close() {
      bed.close();
    }
  }

  @Test
  void whatCanComeBackIsWholeAfterwards() throws IOException {
    for (int seed = 0; seed < HISTORIES; seed++) {
      try (Story story = new Story(Files.createTempDirectory(root, "story"), seed)) {
        story.compact(story.bed.varve);
        story.assertWhole();
      } catch (VarveException | AssertionError e) {
        throw new AssertionError("history " + seed + ": " + e.getMessage(), e);
      }
    }
  }

  @Test
  @Tag("slow")
  void soItIsWhereverACompactionWasCut() throws IOException {
    boolean more = true;
    int cut = 0;
    for (; more; cut += 3) {
      int last = cut;
      try (Story story = new Story(Files.createTempDirectory(root, "cut"), 3)) {
        AtomicInteger steps = new AtomicInteger();
        Varve cuttable =
            story.bed.again((_, _) -> {
              if (steps.getAndIncrement() == last) {
                throw new Crash();
              }
            });
        try {
          story.compact(cuttable);
          more = false;
        } catch (Crash _) {
          story.compact(story.bed.varve);
        }
        story.assertWhole();
      }
    }
    assertThat(cut).isGreaterThan(4);
  }
}

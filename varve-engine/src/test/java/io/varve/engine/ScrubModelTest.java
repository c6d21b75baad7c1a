// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Random operations with killed and cancelled jobs. Good data never raises an alarm, and a flipped
/// bit is reported for everything that still reads it.
@Tag("slow")
final class ScrubModelTest {
  private static final ScrubSpec ALL = ScrubSpec.of("p");
  private static final int SIZE = 12 * BLOCK;

  @TempDir Path root;
  private TestBed bed;
  private RandomGenerator random;
  private final List<String> history = new ArrayList<>();
  private int names;

  @SeededTest(2)
  void checksumsSurviveEveryOperation(Seed seed) throws IOException {
    random = seed.random();
    try (TestBed opened = new TestBed(root)) {
      bed = opened;
      bed.varve
          .pools()
          .create(PoolSpec.virtual("p", bed.folder).withExtendedL2(random.nextBoolean()));
      int cluster = List.of(4096, BLOCK, BLOCK, 4 * BLOCK).get(random.nextInt(4));
      bed.varve.disks().create("p", "d", DiskSpec.of(SIZE).withClusterSize(cluster));
      Integrity integrity = Internals.of(bed.varve).integrity();
      for (int step = 0; step < 45; step++) {
        change();
        if (random.nextInt(3) == 0) {
          reorganize();
        }
        if (random.nextInt(3) == 0) {
          ScrubResult result = integrity.scrub(ALL);
          assertThat(result.damage()).as("%s", history).isEmpty();
          assertThat(result.failed()).as("%s", history).isEmpty();
        }
      }
      bed.varve.disks().list("p").forEach(disk -> snapshot(disk.name()));
      assertThat(bed.runJobs()).as("%s", history).allMatch(job -> job.state() == JobState.DONE);
      assertThat(integrity.scrub(ALL).damage()).as("%s", history).isEmpty();
      assertThat(integrity.status("p").pending()).isZero();
      rotIsNeverHidden(integrity);
    }
  }

  /// This history cancels a merge that was killed before it had copied anything.
  @Test
  void aCancelledMergeRaisesNoAlarm() throws IOException {
    checksumsSurviveEveryOperation(new Seed(702371961217L));
  }

  /// This history cancels an upward merge after a downward one has changed the lower layer.
  @Test
  void aCancelledMergeExposesNoChangedBlock() throws IOException {
    checksumsSurviveEveryOperation(new Seed(1042206533232L));
  }

  private void rotIsNeverHidden(Integrity integrity) throws IOException {
    Map<String, byte[]> good = new HashMap<>();
    states().forEach(state -> good.put(state, bed.readAll(state)));
    List<Path> files = bed.layerFiles();
    for (int flips = 0, tries = 0; flips < 2 && tries < 200; tries++) {
      flips += BitRot.inData(pick(files), random.nextInt(SIZE)) ? 1 : 0;
    }
    for (int step = 0; step < 12; step++) {
      reorganize();
      if (random.nextInt(4) == 0) {
        snapshot(disk());
        integrity.update(ALL);
      }
    }
    bed.varve.upkeep().doctor("p", new DoctorSpec(true, false));
    List<String> named =
        integrity.scrub(ALL).damage().stream()
            .flatMap(each -> each.affected().stream())
            .map(each -> each.subject().substring(2))
            .toList();
    for (String state : states()) {
      if (good.containsKey(state) && !Arrays.equals(good.get(state), bed.readAll(state))) {
        assertThat(named).as("%s", history).contains(state);
      }
    }
  }

  private void change() {
    String disk = disk();
    long size = bed.varve.disks().show(at(disk)).size();
    int offset = random.nextInt((int) size / 512) * 512;
    int length = (int) Math.min(size - offset, random.nextBoolean() ? 4096 : 3 * BLOCK);
    int choice = random.nextInt(14);
    history.add("change %d of %s at %d+%d".formatted(choice, disk, offset, length));
    List<String> snapshots = snapshots(disk);
    switch (choice) {
      case 0, 1, 2, 3 -> snapshot(disk);
      case 4 -> {
        try (DiskSession session = bed.varve.data().open(at(disk), true)) {
          session.zero(offset, length);
        }
      }
      case 5 -> bed.varve.disks().resize(at(disk), SIZE - 512L * random.nextInt(400), true);
      case 6, 7 -> {
        if (!snapshots.isEmpty()) {
          bed.varve.clones().fast(at(pick(snapshots)), "c" + names++);
        }
      }
      case 8 -> {
        if (!snapshots.isEmpty()) {
          bed.varve.snapshots().revertAndDiscard(at(pick(snapshots)));
        }
      }
      case 9 -> bed.varve.disks().rename(at(disk), "r" + names++);
      default -> {}
    }
    if (choice != 5 && choice != 8 && choice != 9) {
      bed.write(disk, offset, 1 + random.nextInt(255), choice == 4 ? 512 : length);
    }
  }

  /// Changes no content.
  private void reorganize() {
    String disk = disk();
    List<String> snapshots = snapshots(disk);
    int choice = random.nextInt(6);
    history.add("reorganize %d of %s".formatted(choice, disk));
    if (choice < 4 && !snapshots.isEmpty()) {
      bed.varve.snapshots().delete(at(pick(snapshots)));
    } else if (choice == 4) {
      bed.varve.pools().compact("p", false);
    } else {
      try {
        bed.varve.clones().flatten(at(disk));
      } catch (RefusedException e) {
        history.add(e.reason());
      }
    }
    int cut = random.nextInt(12);
    if (bed.diesAt(cut, varve -> varve.jobs().runAll(null))) {
      history.add("killed at " + cut);
      if (random.nextInt(3) == 0) {
        bed.varve
            .jobs()
            .list("p", false)
            .forEach(job -> bed.varve.jobs().cancel(job.id().toString()));
        history.add("cancelled");
      }
    }
  }

  private void snapshot(String disk) {
    bed.varve.snapshots().create(at(disk), "s" + names++, SnapshotKindChoice.AUTO);
  }

  private String disk() {
    return pick(bed.varve.disks().list("p")).name();
  }

  private List<String> snapshots(String disk) {
    return bed.varve.snapshots().list(at(disk)).stream()
        .map(each -> disk + "@" + each.name())
        .toList();
  }

  private List<String> states() {
    return bed.varve.disks().list("p").stream()
        .flatMap(disk -> Stream.concat(Stream.of(disk.name()), snapshots(disk.name()).stream()))
        .toList();
  }

  private <T> T pick(List<T> all) {
    return all.get(random.nextInt(all.size()));
  }
}

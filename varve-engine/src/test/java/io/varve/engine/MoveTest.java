// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Moves disks and VMs from the pool `p` to the pool `q`.
class MoveTest {
  private static final String TARGET = "q";
  private static final DiskSpec SMALL = DiskSpec.of(4 * BLOCK);

  @TempDir(factory = MemoryFolder.class)
  Path memory;

  /// On another file system than [#memory].
  @TempDir Path elsewhere;

  private TestBed bed(boolean sameFileSystem) throws IOException {
    Path root = Files.createTempDirectory(memory, "");
    TestBed bed = new TestBed(root).withPool();
    Path target = Files.createTempDirectory(sameFileSystem ? root : elsewhere, "");
    bed.varve.pools().create(PoolSpec.virtual(TARGET, target));
    bed.varve.disks().create(POOL, "a", SMALL);
    snapshot(bed, "a", "first", 1);
    return bed;
  }

  private static void snapshot(TestBed bed, String disk, String name, int value) {
    bed.write(disk, 0, value, BLOCK);
    bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private static Relocation move(Varve varve, boolean withClones) {
    return varve.relocations().moveDisk(at("p/a"), TARGET, withClones, false);
  }

  /// Everything that is recorded about the snapshots of a disk.
  private static List<String> record(TestBed bed, String disk) {
    Varve varve = bed.varve;
    Map<UUID, SnapshotRemark> remarks = varve.schedules().remarks(at(disk));
    List<String> facts = new ArrayList<>(bed.tree(disk));
    for (SnapshotView each : varve.snapshots().list(at(disk))) {
      facts.add(each.id() + " " + each.created() + " " + remarks.get(each.id()));
    }
    varve.snapshots().holds(at(disk)).forEach(hold -> facts.add(hold.holder() + hold.reason()));
    return facts;
  }

  private static void assertOnlyInTarget(TestBed bed) {
    assertThat(bed.layerFiles()).isEmpty();
    assertThat(bed.varve.disks().list(POOL)).isEmpty();
    assertThat(new PoolContents(bed).intents()).isEmpty();
    for (String pool : List.of(POOL, TARGET)) {
      assertThat(bed.varve.upkeep().doctor(pool, DoctorSpec.LOOK).ailments()).isEmpty();
    }
  }

  @Test
  void theWholeTreeMovesWithEverythingThatIsRecordedAboutIt() throws IOException {
    try (TestBed bed = bed(false)) {
      Varve varve = bed.varve;
      snapshot(bed, "a", "branch", 2);
      varve.snapshots().revertAndDiscard(at("a@first"));
      snapshot(bed, "a", "trashed", 3);
      snapshot(bed, "a", "last", 4);
      bed.write("a", BLOCK, 5, BLOCK);
      varve.snapshots().hold(at("a@branch"), "audit", "until May");
      varve.schedules().describe(at("a@first"), "as installed");
      varve.schedules().expire(at("a@last"), TestBed.START.plus(Duration.ofDays(9)));
      Keep keep = Keep.parse("24h");
      varve
          .schedules()
          .set(new Schedule(varve.schedules().subject("p/a"), keep, Cadence.of(keep), 90, false));
      varve.snapshots().delete(List.of(at("a@trashed")), Duration.ofDays(1));
      Map<String, ByteBuffer> contents = new PoolContents(bed).ofDisks();
      List<String> record = record(bed, "a");

      assertThat(varve.relocations().moveDisk(at("a"), TARGET, false, true).done()).isFalse();
      assertThat(varve.disks().list(TARGET)).isEmpty();
      assertThat(move(varve, false).disks().getFirst().copyBytes()).isPositive();

      assertOnlyInTarget(bed);
      assertThat(new PoolContents(bed).ofDisks()).isEqualTo(contents);
      assertThat(record(bed, "a"))
          .isEqualTo(record.stream().map(fact -> fact.replace("p/a", "q/a")).toList());
      assertThat(varve.schedules().list().getFirst().schedule().subject().name()).isEqualTo("q/a");
      varve.snapshots().undelete(at("q/a@trashed"), null);
      assertThat(bed.read("q/a@trashed", 0)).isEqualTo(3);
    }
  }

  @Test
  void clonesMoveOnlyOnRequest() throws IOException {
    try (TestBed bed = bed(true)) {
      bed.varve.clones().fast(at("a@first"), "c");

      for (String disk : List.of("a", "c")) {
        assertThatThrownBy(() -> bed.varve.relocations().moveDisk(at(disk), TARGET, false, false))
            .isInstanceOfSatisfying(
                RefusedException.class, e -> assertThat(e.cure()).endsWith("clone flatten p/c"));
      }
      assertThat(move(bed.varve, true).disks()).hasSize(2).allMatch(disk -> disk.copyBytes() == 0);

      assertOnlyInTarget(bed);
      assertThat(bed.varve.snapshots().show(at("q/a@first")).clones()).hasSize(1);
    }
  }

  @Test
  void refusesATakenNameAnUnfinishedJobAndAVmWithoutLibvirt() throws IOException {
    try (TestBed bed = bed(true)) {
      Varve varve = bed.varve;
      varve.disks().create(TARGET, "a", SMALL);
      assertThatThrownBy(() -> move(varve, false)).isInstanceOf(AlreadyExistsException.class);
      varve.disks().delete(at("q/a"), false);

      varve.snapshots().delete(at("a@first"));
      assertThatThrownBy(() -> move(varve, false)).hasMessageContaining("has not finished");
      bed.runJobs();

      try (FakeVm vm = new FakeVm("plain", varve.disks().show(at("a")).file())) {
        varve.vms().add("vm", vm.address());
        assertThatThrownBy(() -> move(varve, false)).hasMessageContaining("no persistent libvirt");
      }
      move(varve, false);
      assertThat(varve.vms().snapshot("vm", "s", VmSnapshotSpec.PLAIN).disks().getFirst().disk())
          .isEqualTo("q/a");
    }
  }

  /// The VM has two families, and the first also has a clone without a VM. Both are written between
  /// the kill and the second run.
  @ParameterizedTest
  @CsvSource({"true, true", "false, false"})
  void aSecondMoveCompletesAKilledOne(boolean running, boolean sameFileSystem) throws IOException {
    Consumer<Varve> move = v -> v.relocations().moveVm("vm", TARGET, true, false);
    boolean died = true;
    for (int cut = 0; died; cut += Effort.stride()) {
      try (TestBed bed = bed(sameFileSystem)) {
        Varve varve = bed.varve;
        varve.clones().fast(at("a@first"), "c");
        varve.disks().create(POOL, "b", SMALL);
        Path[] files = {varve.disks().show(at("a")).file(), varve.disks().show(at("b")).file()};
        try (FakeVm vm = new FakeVm("moved", files).persistent()) {
          varve.vms().add("vm", vm.address());
          varve.vms().snapshot("vm", "state", new VmSnapshotSpec(false, true));
          if (!running) {
            vm.shutDown();
          }

          died = bed.diesAt(cut, move);
          if (running) {
            vm.write("vda", BLOCK, 7, BLOCK);
          } else {
            // As a start of the VM would, which recovers nothing.
            try (FakeVm started = new FakeVm("started", vm.definedFile("vda"))) {
              started.write("vda", BLOCK, 7, BLOCK);
            }
          }
          move.accept(varve);

          assertThat(varve.vms().show("vm").snapshots())
              .as("killed at step %d", cut)
              .singleElement()
              .matches(state -> state.memoryBytes() > 0 && state.problem() == null);
          vm.shutDown();
          assertThat(vm.definedFile("vda")).isEqualTo(varve.disks().show(at("q/a")).file());
          assertThat(vm.definedFile("vdb")).isEqualTo(varve.disks().show(at("q/b")).file());
          assertThat(List.of(bed.read("a", 0), bed.read("a", BLOCK), bed.read("c", 0)))
              .containsExactly(1, 7, 1);
          assertThat(bed.folder.resolve("states")).isEmptyDirectory();
          assertOnlyInTarget(bed);
        }
      }
    }
  }
}

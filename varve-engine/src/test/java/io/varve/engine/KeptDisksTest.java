// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.TestMachine.Writers;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Undo;
import io.varve.engine.vm.VmRollbacks.Outcome;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The state that a revert keeps includes the disks that the snapshot lacks. Snapshot `two` has the
/// disks `a` and `b`, and `three` also has `c`, which contains 7 now.
class KeptDisksTest {
  private static final Spec NAMED = new Spec("mine", false, true, false, false);
  private static final Spec DISCARD = new Spec(null, false, true, false, false);
  private static final Spec DEFAULT =
      new Spec(null, TestBed.START.plus(Undo.PERIOD), false, true, false, false);

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private static TestMachine machine(Path folder, boolean virtual) throws IOException {
    TestMachine machine = new TestMachine(folder, Writers.FILES, virtual);
    machine.vm.comparesDefinitions = true;
    machine.vm.shutDown();
    machine.bed.varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN);
    attach(machine, "vdc", "p", "c");
    machine.bed.varve.vms().snapshot("shop", "three", VmSnapshotSpec.PLAIN);
    machine.bed.write("c", 0, 7, BLOCK);
    return machine;
  }

  private static void attach(TestMachine machine, String device, String pool, String disk) {
    Path file = machine.bed.varve.disks().create(pool, disk, DiskSpec.of(4L * BLOCK)).file();
    machine.vm.definedFiles().put(device, file);
  }

  private static Outcome revert(Varve varve, String snapshot, Spec spec) {
    return Internals.of(varve).rollbacks().run("shop", snapshot, spec);
  }

  private static void assertRestores(TestMachine machine, String kept) throws IOException {
    revert(machine.bed.varve, "three", DISCARD);
    assertThat(revert(machine.bed.varve, kept, DISCARD).vm().excluded()).isEmpty();
    machine.vm.shutDown();
    assertThat(machine.bed.read("c", 0)).isEqualTo(7);
  }

  @ParameterizedTest
  @CsvSource({
    "true, false, true",
    "true, false, false",
    "true, true, true",
    "true, true, false",
    "false, false, true",
    "false, true, false"
  })
  void aDiskThatIsDetachedIsKept(boolean virtual, boolean running, boolean named)
      throws IOException {
    try (TestMachine machine = machine(root, virtual)) {
      if (running) {
        machine.vm.start();
      }

      Undo undo = revert(machine.bed.varve, "two", named ? NAMED : DEFAULT).undo();

      assertThat(machine.vm.definedFiles()).doesNotContainKey("vdc");
      assertThat(machine.bed.read("c", 0)).isEqualTo(7);
      assertRestores(machine, undo.snapshot());
    }
  }

  @Test
  void aListKeepsItToo() throws IOException {
    try (TestMachine machine = machine(root, true)) {
      Internals.of(machine.bed.varve).groups().revert("two", Map.of("shop", "two"), NAMED);

      assertRestores(machine, "mine");
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aDiskThatStaysAttachedIsOnlyPartOfANamedState(boolean running) throws IOException {
    try (TestMachine machine = machine(root, true)) {
      if (running) {
        machine.vm.start();
      }

      revert(machine.bed.varve, "two", DEFAULT.withDefinition(true, false));
      revert(machine.bed.varve, "two", NAMED.withDefinition(true, false));

      assertThat(machine.snapshots("c")).containsExactly("three", "mine");
      assertThat(machine.vm.definedFile("vdc")).isEqualTo(machine.bed.varve.disks().path(at("c")));
      assertRestores(machine, "mine");
    }
  }

  @Test
  void theUndoOfAGuestWithServedDisksLeavesOutADiskThatStaysAttached() throws IOException {
    try (TestMachine machine = new TestMachine(root, Writers.MIXED, true)) {
      machine.bed.varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN);
      machine.vm.shutDown();
      attach(machine, "vdc", "p", "c");
      machine.vm.start();

      Undo undo = revert(machine.bed.varve, "two", DEFAULT).undo();

      assertThat(machine.snapshots("b")).contains(undo.snapshot());
      assertThat(machine.snapshots("c")).isEmpty();
    }
  }

  @Test
  void theChangesOfADiskThatReturnsAreKept() throws IOException {
    try (TestMachine machine = machine(root, true)) {
      revert(machine.bed.varve, "two", DISCARD);

      Undo undo = revert(machine.bed.varve, "three", DEFAULT).undo();

      assertThat(machine.bed.read("c", 0)).isZero();
      assertThat(machine.bed.read("c@" + undo.snapshot(), 0)).isEqualTo(7);
    }
  }

  @Test
  void onlyADetachedDiskThatDoesNotReturnIsReported() throws IOException {
    try (TestMachine machine = machine(root, true)) {
      List<String> warnings = new ArrayList<>();
      Varve varve = machine.bed.warningTo(warnings);
      machine.vm.definedFiles().remove("vdc");
      revert(varve, "three", DISCARD);
      machine.vm.definedFiles().remove("vdc");
      Internals.of(varve).groups().revert("three", Map.of("shop", "three"), DISCARD);
      assertThat(warnings).isEmpty();

      machine.vm.definedFiles().remove("vdc");
      revert(varve, "two", DISCARD);
      assertThat(warnings).singleElement().asString().contains("no longer has the disk p/c");
    }
  }

  @Test
  void aDiskThatCannotJoinTheSnapshotIsNamed() throws IOException {
    try (TestMachine machine = machine(root, true)) {
      Path folder = Files.createDirectory(root.resolve("x"));
      machine.bed.varve.pools().create(PoolSpec.external("x", folder));
      attach(machine, "vdd", "x", "d");
      List<String> warnings = new ArrayList<>();

      revert(machine.bed.warningTo(warnings), "two", NAMED);

      assertThat(warnings).singleElement().asString().contains("shop@mine", "x/d");
      assertThat(machine.bed.read("c@mine", 0)).isEqualTo(7);
    }
  }

  @Test
  void afterAKillAllDisksAreKeptOrNoneIsReverted() throws IOException {
    Set<Boolean> outcomes = new TreeSet<>();
    for (int cut = 0; ; cut++) {
      try (TestMachine machine = machine(root.resolve("cut-" + cut), true)) {
        machine.bed.write("b", 0, 2, BLOCK);
        boolean died = machine.bed.diesAt(cut, varve -> revert(varve, "two", NAMED));
        machine.bed.varve.vms().recover();

        String when = "killed before step " + cut;
        boolean reverted = machine.bed.read("b", 0) == 0;
        outcomes.add(reverted);
        assertThat(machine.bed.read("c", 0)).as(when).isEqualTo(7);
        assertThat(machine.vm.definedFiles().containsKey("vdc")).as(when).isEqualTo(!reverted);
        assertThat(machine.snapshots("c").contains("mine")).as(when).isEqualTo(reverted);
        if (reverted) {
          assertRestores(machine, "mine");
        }
        if (!died) {
          break;
        }
      }
    }
    assertThat(outcomes).containsExactly(false, true);
  }
}

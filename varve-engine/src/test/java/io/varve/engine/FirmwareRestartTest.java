// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.TestMachine.Writers;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.vm.VmFile;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Restarts a VM whose disks, UEFI variables and TPM state had the content 1 at snapshot `one`, and
/// have 2 now.
class FirmwareRestartTest {
  private static final VmRevertSpec RESTART = new VmRevertSpec("kept", true);
  private static final List<String> FILES = List.of("uefi-vars", "tpm-tpm2-00.permall");

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private static TestMachine machine(Path folder, Writers writers, boolean virtual)
      throws IOException {
    TestMachine machine = new TestMachine(folder, writers, virtual);
    FILES.forEach(name -> machine.vm.has(new VmFile(name, folder.resolve(name))));
    write(machine, folder, 1);
    machine.bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    write(machine, folder, 2);
    return machine;
  }

  private static void write(TestMachine machine, Path folder, int value) throws IOException {
    machine.write(value);
    for (String name : FILES) {
      Files.writeString(folder.resolve(name), Integer.toString(value));
    }
  }

  /// The contents of the disk and the files, without duplicates.
  private static Set<Integer> contents(TestMachine machine, Path folder) throws IOException {
    Set<Integer> contents = new TreeSet<>(Set.of(machine.content()));
    for (String name : FILES) {
      contents.add(Integer.valueOf(Files.readString(folder.resolve(name))));
    }
    return contents;
  }

  @ParameterizedTest
  @CsvSource({"FILES, true", "SERVED, true", "MIXED, true", "FILES, false"})
  void theGuestBootsWithTheOldStateAndTheKeptSnapshotHasTheNewOne(Writers writers, boolean virtual)
      throws IOException {
    try (TestMachine machine = machine(root, writers, virtual)) {
      Vms vms = machine.bed.varve.vms();
      List<String> atBoot = new ArrayList<>();
      machine.vm.whileStarting =
          () -> {
            assertThat(root.resolve("uefi-vars")).hasContent("1");
            atBoot.add("checked");
          };

      assertThat(vms.revert("shop", "one", RESTART).status()).isEqualTo(VmStatus.RUNNING);

      assertThat(atBoot).hasSize(1);
      assertThat(contents(machine, root)).containsExactly(1);
      assertThat(vms.show("shop").snapshots().getLast().reached()).isEqualTo(Consistency.CRASH);
      vms.revert("shop", "kept", VmRevertSpec.DISCARD);
      assertThat(contents(machine, root)).containsExactly(2);
    }
  }

  @ParameterizedTest
  @CsvSource({"FILES, true", "SERVED, true", "FILES, false"})
  @Tag("slow")
  void disksAndFirmwareAgreeAfterAKillAtEveryStep(Writers writers, boolean virtual)
      throws IOException {
    Set<Integer> outcomes = new TreeSet<>();
    for (int cut = 0; ; cut++) {
      Path folder = root.resolve("cut-" + cut);
      try (TestMachine machine = machine(folder, writers, virtual)) {
        if (!machine.bed.diesAt(
            cut, varve -> machine.connect(varve).vms().revert("shop", "one", RESTART))) {
          break;
        }
        String when = "killed before step " + cut;

        machine.bed.varve.vms().recover();

        assertThat(machine.status()).as(when).isEqualTo(VmStatus.RUNNING);
        Set<Integer> contents = contents(machine, folder);
        assertThat(contents).as(when).hasSize(1);
        outcomes.addAll(contents);
        if (contents.contains(1)) {
          machine.bed.varve.vms().revert("shop", "kept", VmRevertSpec.DISCARD);
          assertThat(contents(machine, folder)).as(when).containsExactly(2);
        }
      }
    }
    assertThat(outcomes).containsExactly(1, 2);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.varve.engine.TestMachine.Writers;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmRollbacks;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What a revert refuses before it stops the guest, and what its preview says about that. Snapshot
/// `one` has memory.
class RevertChecksTest {
  private static final Spec PLAIN = new Spec(null, false, false, false, false);
  private static final Spec RESTART = new Spec(null, false, true, false, false);
  private static final Spec RESUME = new Spec(null, true, false, false, false);

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private TestMachine machine;
  private Varve varve;

  @BeforeEach
  void start() throws IOException {
    machine = new TestMachine(root, Writers.FILES, true);
    varve = machine.bed.varve;
    machine.write(1);
    varve.vms().snapshot("shop", "one", new VmSnapshotSpec(false, true));
    machine.write(2);
  }

  @AfterEach
  void stop() throws IOException {
    machine.close();
  }

  private Path file(String disk) {
    return varve.disks().show(at(disk)).file();
  }

  private Map<Path, Integer> pool() throws IOException {
    Map<Path, Integer> files = new TreeMap<>();
    try (Stream<Path> all = Files.walk(machine.bed.folder)) {
      for (Path file : all.filter(Files::isRegularFile).toList()) {
        files.put(file, Arrays.hashCode(Files.readAllBytes(file)));
      }
    }
    return files;
  }

  private void requireRefused(Spec spec, String reason) throws IOException {
    VmRollbacks reverts = Internals.of(varve).rollbacks();
    Map<Path, Integer> before = pool();
    List<String> told = machine.vm.told();

    Throwable predicted = catchThrowable(() -> reverts.preview("shop", "one", spec));

    assertThat(predicted).hasMessageContaining(reason);
    assertThat(pool()).isEqualTo(before);
    assertThatThrownBy(() -> reverts.run("shop", "one", spec)).hasMessage(predicted.getMessage());
    assertThat(machine.vm.told()).isEqualTo(told);
  }

  @Test
  void aPreviewChangesNothing() throws IOException {
    Map<Path, Integer> before = pool();
    List<String> told = machine.vm.told();

    for (Spec spec : List.of(RESTART, RESUME, new Spec("kept", true, false, true, false))) {
      assertThat(Internals.of(varve).rollbacks().preview("shop", "one", spec).refusal()).isNull();
    }
    assertThat(Internals.of(varve).rollbacks().preview("shop", "one", PLAIN).refusal())
        .hasMessageContaining("is running");

    assertThat(pool()).isEqualTo(before);
    assertThat(machine.vm.told()).isEqualTo(told);
  }

  @Test
  void aNameThatIsTaken() throws IOException {
    requireRefused(new Spec("one", false, true, false, false), "one");
  }

  @Test
  void aMissingLayer() throws IOException {
    Files.delete(varve.snapshots().show(at("b@one")).file());

    requireRefused(RESUME, "is missing");
  }

  @Test
  void aDiskThatAnotherProgramHasOpen() throws IOException {
    machine.vm.shutDown();

    try (FakeVm _ = new FakeVm("other-" + root.getFileName(), file("b"))) {
      requireRefused(PLAIN, file("b").toString());
    }
  }

  @Test
  void aDiskThatTheNextStartWouldNotHave() throws IOException {
    machine.vm.define("vdb", varve.disks().create("p", "c", DiskSpec.of(4L * BLOCK)).file());

    requireRefused(RESUME, "lacks vdb (p/b)");
  }

  @Test
  void disksThatHaveChangedPlaces() throws IOException {
    machine.vm.define("vda", file("b"));
    machine.vm.define("vdb", file("a"));
    requireRefused(RESUME, "has p/a as vdb, and had it as vda");

    machine.vm.shutDown();
    varve.vms().revert("shop", "one", VmRevertSpec.DISCARD);
    machine.vm.define("vda", file("b"));
    machine.vm.define("vdb", file("a"));
    assertThatThrownBy(() -> varve.vms().resume("shop")).hasMessageContaining("had it as vda");
  }

  @Test
  void memoryIsNotResumedOnADiskThatHasGrown() throws IOException {
    machine.vm.shutDown();
    varve.vms().revert("shop", "one", VmRevertSpec.DISCARD);
    varve.disks().resize(at("b"), 8L * BLOCK, false);

    assertThatThrownBy(() -> varve.vms().resume("shop")).hasMessageContaining("have changed");

    assertThat(Internals.of(varve).rollbacks().run("shop", "one", RESUME).vm().status())
        .isEqualTo(VmStatus.RUNNING);
    assertThat(varve.disks().show(at("b")).size()).isEqualTo(4L * BLOCK);
  }

  @Test
  void aClockThatCannotBeSetIsReported() {
    List<String> warnings = new ArrayList<>();

    try (Varve engine = machine.bed.warningTo(warnings)) {
      Internals.of(engine).rollbacks().run("shop", "one", RESUME);
    }

    assertThat(warnings).singleElement().asString().contains("clock of VM 'shop' is behind");
  }
}

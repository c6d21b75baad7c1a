// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What Varve knows of a VM, and what the VM's program is told of its disks.
class KnownVmTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 16L * BLOCK);
    vm = startVm();
    bed.varve.vms().add("shop", vm.address());
  }

  private FakeVm startVm() throws IOException {
    return new FakeVm("known-" + root.getFileName(), file("a"));
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  private void take(String name) {
    bed.varve.snapshots().create(at("a"), name, SnapshotKindChoice.AUTO);
  }

  @Test
  void aVmHasOneName() {
    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> bed.varve.vms().add("again", vm.address()))
        .withMessageContaining("'shop'");
    vm.alsoAt("other-" + root.getFileName());
    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> bed.varve.vms().add("again", "fake:other-" + root.getFileName()))
        .withMessageContaining("'shop'");
    assertThat(bed.varve.vms().list()).hasSize(1);
  }

  @Test
  void aVmThatIsGoneIsForgottenUnderItsName() throws IOException {
    Varve hasty = Varve.open(bed.config.withPause(_ -> {}));
    assertThat(hasty.vms().add("other", "fake:nobody").cure())
        .isEqualTo("Start the VM, or unregister it: varve vm remove other.");
    bed.varve.vms().remove("other");
  }

  @Test
  void aVmThatIsBeingStartedIsWaitedFor() throws Exception {
    bed.varve.vms().remove("shop");
    vm.close();
    AtomicInteger pauses = new AtomicInteger();
    Pause starting =
        _ -> {
          try {
            if (pauses.incrementAndGet() == 4) {
              vm = startVm();
            }
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        };
    VmView added = Varve.open(bed.config.withPause(starting)).vms().add("shop", vm.address());

    assertThat(added.status()).isEqualTo(VmStatus.RUNNING);
  }

  @Test
  void tellsBeforeAQuestionThatADiskIsInUse() throws IOException {
    take("one");
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.disks().requireUnused(at("a")))
        .withMessageContaining("VM 'shop' is running on disk");
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.disks().requireUnused(at("a@one")))
        .satisfies(e -> assertThat(e.cure()).endsWith("varve vm revert shop@one --restart."));
    vm.close();
    bed.varve.disks().requireUnused(at("a"));
  }

  /// Varve dies before each step of a verb in turn.
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aDefinitionFollowsAfterAKillButNotForALook(boolean reverts) throws IOException {
    take("one");
    vm.shutDown();
    boolean died = true;
    for (int cut = 0; died; cut++) {
      String name = "cut-" + cut;
      died =
          bed.diesAt(
              cut,
              varve -> {
                if (reverts) {
                  varve.snapshots().revertAndDiscard(at("a@one"));
                } else {
                  varve.snapshots().create(at("a"), name, SnapshotKindChoice.AUTO);
                }
              });
      Path defined = vm.definedFile("vda");
      bed.varve.vms().show("shop");
      bed.varve.disks().show(at("a"));
      if (died) {
        assertThat(vm.definedFile("vda")).as("after a look at step %d", cut).isEqualTo(defined);
      }
      bed.read("a", 0);
      assertThat(vm.definedFile("vda")).as("after step %d", cut).isEqualTo(file("a"));
    }
  }
}

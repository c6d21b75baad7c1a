// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Clones of a VM with two disks and UEFI variables.
class VmCloneTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;
  private String test;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("shop", 16L * BLOCK).withDisk("b", 16L * BLOCK);
    vm = new FakeVm("clone-" + root.getFileName(), file("shop"), file("b"));
    test = "test-" + root.getFileName();
    vm.has(new VmFile("uefi-vars", Files.writeString(root.resolve("shop_VARS.fd"), "old")));
    bed.varve.vms().add("shop", vm.address());
    vm.write("vda", 0, 1, BLOCK);
    vm.write("vdb", 0, 2, BLOCK);
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    vm.write("vda", 0, 3, BLOCK);
    Files.writeString(root.resolve("shop_VARS.fd"), "new");
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  private VmCloneOutcome make(String snapshot, boolean full) {
    return bed.varve.vms().clone("shop", snapshot, List.of(test), full).getFirst();
  }

  @Test
  void aVmOfPlainQemuIsClonedForTheUserToStart() throws IOException {
    VmCloneOutcome made = make("one", false);

    assertThat(made.address()).isNull();
    assertThat(bed.read(test, 0)).isEqualTo(1);
    assertThat(bed.read(test + "-b", 0)).isEqualTo(2);
    assertThat(made.files()).containsExactly(root.resolve(test + "_VARS.fd"));
    assertThat(made.files().getFirst()).hasContent("old");
  }

  @Test
  void aCloneOfPlainQemuIsKnownAndDeletedWithItsVariables() throws IOException {
    Path variables = make("one", false).files().getFirst();
    assertThat(bed.varve.vms().show(test).disks())
        .extracting(VmDiskView::disk)
        .containsExactly("p/" + test, "p/" + test + "-b");

    try (FakeVm started = new FakeVm("at-" + test, file(test), file(test + "-b"))) {
      assertThat(bed.varve.vms().add(test, started.address()).status()).isEqualTo(VmStatus.RUNNING);
    }
    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> bed.varve.vms().add(test, "fake:elsewhere"));

    bed.varve.vms().delete(test, new VmDeleteSpec(null, false));
    assertThat(variables).doesNotExist();
    assertThat(root.resolve("shop_VARS.fd")).exists();
    assertThat(make("one", false).files()).containsExactly(variables);
  }

  @Test
  void aVmWithADefinitionIsClonedWithIt() throws IOException {
    vm.shutDown();
    make("one", false);
    VmView clone = bed.varve.vms().show(test);

    assertThat(clone.disks())
        .extracting(VmDiskView::device, VmDiskView::disk)
        .containsExactly(
            org.assertj.core.groups.Tuple.tuple("vda", "p/" + test),
            org.assertj.core.groups.Tuple.tuple("vdb", "p/" + test + "-b"));
    assertThat(bed.varve.vms().list()).hasSize(2);
  }

  @Test
  void whatItIsNowIsClonedWhileItRuns() {
    bed.varve.vms().clone("shop", null, List.of("x", "y"), false);

    assertThat(bed.read("x", 0)).isEqualTo(3);
    assertThat(bed.read("y-b", 0)).isEqualTo(2);
    assertThat(bed.varve.vms().show("shop").snapshots()).hasSize(2);
  }

  @Test
  void aCloneWaitsForAnotherProcessAtEachStepOfItsSnapshot() {
    vm.acceptManyClients();
    int step = 0;
    while (cloneDuringSnapshot(step)) {
      assertThat(bed.read("x" + step++, 0)).isEqualTo(3);
    }
    assertThat(step).isGreaterThan(2);
  }

  /// Returns false if a snapshot has fewer steps.
  private boolean cloneDuringSnapshot(int step) {
    CompletableFuture<Boolean> waits = new CompletableFuture<>();
    CompletableFuture<Boolean> taken = new CompletableFuture<>();
    Pause untilTaken =
        _ -> {
          waits.complete(true);
          taken.join();
        };
    List<CompletableFuture<?>> clones = new ArrayList<>();
    AtomicInteger steps = new AtomicInteger();
    try (Varve cloning =
            Varve.open(bed.config.withLockWait(Duration.ofHours(1)).withPause(untilTaken));
        Varve other =
            bed.again((_, _) -> {
              if (steps.getAndIncrement() == step) {
                clones.add(
                    CompletableFuture.runAsync(
                        () -> cloning.vms().clone("shop", null, List.of("x" + step), false)));
                CompletableFuture.anyOf(waits, clones.getFirst()).join();
              }
            })) {
      try {
        other.vms().snapshot("shop", "s" + step, VmSnapshotSpec.PLAIN);
      } finally {
        taken.complete(true);
      }
      clones.forEach(CompletableFuture::join);
    }
    return !clones.isEmpty();
  }

  @Test
  void aFullCloneLeavesNoSnapshot() {
    make(null, true);

    assertThat(bed.read(test, 0)).isEqualTo(3);
    assertThat(bed.varve.vms().show("shop").snapshots()).hasSize(1);
    assertThat(bed.varve.disks().show(at(test)).clonedFrom()).isNull();
  }

  /// The merge beneath the original is stopped.
  @Test
  void aFullCloneIsMadeWhateverComesOfItsSnapshot() {
    AtomicBoolean stopped = new AtomicBoolean();
    StepHook stop =
        (verb, _) -> {
          if (verb.equals("merge")) {
            stopped.set(true);
            throw new CancellationException();
          }
        };
    try (Varve other = bed.again(stop)) {
      other.vms().clone("shop", null, List.of(test), true);
    }

    assertThat(stopped).isTrue();
    assertThat(bed.read(test, 0)).isEqualTo(3);
  }

  /// The snapshot is one of both disks, and the clone has one.
  @Test
  void aVmWithADiskThatItOnlyReadsIsClonedWithItsUefiVariables() {
    vm.readOnly("vdb");
    VmCloneOutcome made = make("one", false);

    assertThat(made.disks()).hasSize(1);
    assertThat(made.files().getFirst()).hasContent("old");
  }

  @Test
  void aCloneHasTheDisksOfItsSnapshotUnderAnyName() throws IOException {
    bed.withDisk("later", 16L * BLOCK);
    vm.plug("vdc", file("later"));
    bed.varve.snapshots().rename(at("b@one"), "other");

    VmCloneOutcome made = make("one", false);
    assertThat(made.disks())
        .extracting(each -> each.snapshot())
        .containsExactly("p/shop@one", "p/b@other");
    assertThat(made.left()).containsExactly("vdc");
    assertThat(made.files().getFirst()).hasContent("old");
  }

  /// They are left of an earlier clone of that name.
  @Test
  void refusesToOverwriteUefiVariables() throws IOException {
    Path file = Files.writeString(root.resolve(test + "_VARS.fd"), "earlier");

    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> make("one", false))
        .satisfies(e -> assertThat(e.code()).isEqualTo(ProblemCode.FILE_EXISTS))
        .satisfies(e -> assertThat(e.reason()).contains(file.toString()))
        .satisfies(e -> assertThat(e.cure()).startsWith("Delete that file"));
    assertThat(file).hasContent("earlier");
    assertThat(bed.varve.disks().list(null)).hasSize(2);
  }

  /// The name of the second disk is taken.
  @Test
  void nothingIsLeftOfACloneThatFailed() {
    bed.withDisk(test + "-b", BLOCK);

    assertThatExceptionOfType(AlreadyExistsException.class).isThrownBy(() -> make(null, false));
    assertThat(bed.varve.disks().list(null)).hasSize(3);
    assertThat(bed.varve.vms().show("shop").snapshots()).hasSize(1);
    assertThat(root.resolve(test + "_VARS.fd")).doesNotExist();
  }

  @Test
  void aDefinitionThatCannotBeStoredTakesTheDisksBack() throws IOException {
    vm.shutDown();
    try (FakeVm _ = new FakeVm(test)) {
      assertThatExceptionOfType(VarveException.class).isThrownBy(() -> make("one", false));
    }
    assertThat(bed.varve.disks().list(null)).hasSize(2);
    assertThat(root.resolve(test + "_VARS.fd")).doesNotExist();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmStorage;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Kills an adoption or a release before each step, lets the guest write, and repeats the command.
class RelocationCrashTest {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  /// Two images. The first has a backing file with a relative name.
  private static Path[] images(Path root) throws IOException {
    Path images = Files.createDirectories(root.resolve("images"));
    Qcow2CreateOptions plain = Qcow2CreateOptions.ofSize(8 * BLOCK);
    image(images.resolve("base.qcow2"), plain, 0, 1);
    image(images.resolve("a.qcow2"), plain.withBacking(Overlays.reference("base.qcow2")), 1, 2);
    image(images.resolve("b.qcow2"), plain, 0, 3);
    return new Path[] {images.resolve("a.qcow2"), images.resolve("b.qcow2")};
  }

  private static void image(Path file, Qcow2CreateOptions options, int block, int value)
      throws IOException {
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(storage, options);
    }
    try (FakeVm writer = new FakeVm("writer", file)) {
      writer.write("vda", (long) block * BLOCK, value, BLOCK);
    }
  }

  private static FakeVm vm(boolean running, Path... files) throws IOException {
    FakeVm vm = new FakeVm("relocated", files).persistent();
    if (!running) {
      vm.shutDown();
    }
    return vm;
  }

  private static Consumer<Varve> adopt(FakeVm vm, boolean copy) {
    return v ->
        v.relocations().adopt(new VmAdoptSpec(vm.address(), "vm", POOL, List.of(), copy, false));
  }

  private static void assertHealthy(TestBed bed) {
    assertThat(bed.varve.upkeep().doctor(POOL, DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"true, false", "true, true", "false, false", "false, true"})
  void aSecondAdoptionCompletesAKilledOne(boolean running, boolean copy) throws IOException {
    boolean died = true;
    for (int cut = 0; died; cut += Effort.stride()) {
      Path root = Files.createTempDirectory(folder, "");
      try (TestBed bed = new TestBed(root).withPool();
          FakeVm vm = vm(running, images(root))) {
        // Without a record, the backing file would count as a template and not be moved.
        var base =
            new VmStorage.Member(
                "vda", false, root.resolve("images/base.qcow2"), "qcow2", List.of());
        vm.records.add(
            new VmStorage.Snapshot(
                "base",
                "",
                Instant.EPOCH,
                null,
                true,
                true,
                false,
                null,
                List.of(base),
                null,
                true));
        died = bed.diesAt(cut, adopt(vm, copy));
        if (running) {
          vm.write("vda", 2 * BLOCK, 4, BLOCK);
          vm.write("vdb", BLOCK, 5, BLOCK);
        }
        adopt(vm, copy).accept(bed.varve);
        vm.shutDown();

        assertThat(vm.definedFile("vda")).isEqualTo(bed.varve.disks().show(at("vm")).file());
        assertThat(vm.definedFile("vdb")).isEqualTo(bed.varve.disks().show(at("vm-vdb")).file());
        assertThat(IntStream.range(0, 3).map(i -> bed.read("vm", (long) i * BLOCK)))
            .as("killed at step %d", cut)
            .containsExactly(1, 2, running ? 4 : 0);
        assertThat(IntStream.range(0, 2).map(i -> bed.read("vm-vdb", (long) i * BLOCK)))
            .containsExactly(3, running ? 5 : 0);
        assertThat(bed.read("vm@base", BLOCK)).isZero();
        assertThat(TestBed.files(root.resolve("images"))).hasSize(copy ? 3 : 0);
        assertHealthy(bed);
      }
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aFailureBeforeTheSwitchLeavesEverythingAsItWas(boolean copy) throws IOException {
    try (TestBed bed = new TestBed(folder).withPool();
        FakeVm vm = vm(true, images(folder))) {
      Map<String, String> before = PoolContents.ofFiles(folder.resolve("images"));
      Varve failing =
          bed.again((_, step) -> {
            if (step.equals("switch") || step.equals("pivot")) {
              throw new IllegalStateException("on purpose");
            }
          });

      assertThatThrownBy(() -> adopt(vm, copy).accept(failing)).hasMessageContaining("on purpose");

      assertThat(PoolContents.ofFiles(folder.resolve("images"))).isEqualTo(before);
      assertThat(vm.file("vda")).hasFileName("a.qcow2");
      assertThat(vm.hasBlockJob()).isFalse();
      assertThat(bed.layerFiles()).isEmpty();
      assertThat(bed.varve.vms().list()).isEmpty();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aSecondReleaseCompletesAKilledOne(boolean running) throws IOException {
    boolean died = true;
    for (int cut = 0; died; cut += Effort.stride()) {
      Path root = Files.createTempDirectory(folder, "");
      Path out = Files.createDirectory(root.resolve("out"));
      try (TestBed bed = new TestBed(root).withPool();
          FakeVm vm = vm(running, images(root))) {
        adopt(vm, false).accept(bed.varve);
        Consumer<Varve> release = v -> v.relocations().release("vm", out, false);
        died = bed.diesAt(cut, release);
        if (running) {
          vm.write("vda", 2 * BLOCK, 4, BLOCK);
        }
        if (died) {
          release.accept(bed.varve);
        }
        vm.shutDown();

        assertThat(TestBed.files(out))
            .as("killed at step %d", cut)
            .containsExactlyInAnyOrder(vm.definedFile("vda"), vm.definedFile("vdb"));
        assertThat(bed.varve.vms().list()).isEmpty();
        // An import refuses a file that has a backing file.
        bed.varve.disks().importImage(POOL, "back", out.resolve("vm.qcow2"), LayerFormat.QCOW2);
        assertThat(IntStream.range(0, 3).map(i -> bed.read("back", (long) i * BLOCK)))
            .containsExactly(1, 2, running ? 4 : 0);
        assertHealthy(bed);
      }
    }
  }

  @Test
  void aRefreshGivesUpIfItsCopyDoesNotConverge() throws IOException {
    try (TestBed bed = new TestBed(folder).withPool();
        FakeVm vm = vm(true, images(folder))) {
      adopt(vm, false).accept(bed.varve);
      bed.varve.snapshots().delete(at("vm@base"));
      Path active = vm.file("vda");
      vm.countLayers();
      vm.outrunsCopies = true;

      assertThatThrownBy(() -> bed.varve.jobs().runAll(POOL))
          .isInstanceOf(RefusedException.class)
          .hasMessageContaining("does not catch up");

      assertThat(vm.hasBlockJob()).isFalse();
      assertThat(vm.file("vda")).isEqualTo(active);
      assertThat(bed.varve.vms().show("vm").status()).isEqualTo(VmStatus.RUNNING);
      assertHealthy(bed);
    }
  }
}

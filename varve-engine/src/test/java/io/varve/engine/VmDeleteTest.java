// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import io.varve.image.qcow2.format.Header;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Deletes of a VM with two disks, and of its states.
class VmDeleteTest {
  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 16L * BLOCK).withDisk("b", 16L * BLOCK);
    vm = new FakeVm("delete-" + root.getFileName(), file("a"), file("b"));
    bed.varve.vms().add("shop", vm.address());
    bed.varve.vms().snapshot("shop", "one", new VmSnapshotSpec(false, true));
    vm.write("vda", 0, 1, BLOCK);
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  private Path states() {
    return bed.folder.resolve("states");
  }

  @Test
  void aStateGoesFromAllDisksWithItsMemory() {
    assertThat(bed.varve.vms().previewDelete("shop", "one")).hasSize(2);
    assertThat(bed.varve.vms().delete("shop", "one", null)).containsOnlyKeys(at("p/a"), at("p/b"));

    assertThat(bed.varve.vms().show("shop").snapshots()).isEmpty();
    assertThat(states()).isEmptyDirectory();
    assertThatExceptionOfType(NotFoundException.class)
        .isThrownBy(() -> bed.varve.vms().delete("shop", "one", null));
  }

  @Test
  void whatIsLeftOfAStateGoesToo() {
    bed.varve.snapshots().delete(at("a@one"));

    assertThat(bed.varve.vms().delete("shop", "one", null)).containsOnlyKeys(at("p/b"));
    assertThat(bed.varve.snapshots().list(at("b"))).isEmpty();
  }

  @Test
  void aStateThatIsHeldOnOneDiskStaysOnAll() {
    bed.varve.snapshots().hold(at("b@one"), "ann", "audit");

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().delete("shop", "one", null));
    assertThat(bed.varve.snapshots().list(at("a"))).hasSize(1);
  }

  @Test
  void aVmThatRunsIsRefused() {
    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().delete("shop", VmDeleteSpec.PLAIN))
        .satisfies(e -> assertThat(e.code()).isEqualTo(ProblemCode.VM_RUNS));
    assertThat(bed.varve.disks().list(null)).hasSize(2);
  }

  @Test
  void aVmGoesWithItsDisksAndItsDefinition() throws IOException {
    vm.shutDown();
    assertThat(bed.varve.vms().previewDelete("shop")).containsOnlyKeys(at("p/a"), at("p/b"));
    bed.varve.vms().delete("shop", new VmDeleteSpec(Duration.ZERO, false));

    assertThat(bed.varve.vms().list()).isEmpty();
    assertThat(bed.varve.disks().list(null)).isEmpty();
    assertThat(bed.layerFiles()).isEmpty();
    assertThat(states()).isEmptyDirectory();
    assertThat(vm.isKnown()).isFalse();
  }

  @Test
  void aVmThatHoldsASnapshotStaysWhole() throws IOException {
    bed.varve.snapshots().hold(at("b@one"), "ann", "audit");
    vm.shutDown();

    assertThatExceptionOfType(RefusedException.class)
        .isThrownBy(() -> bed.varve.vms().delete("shop", VmDeleteSpec.PLAIN));
    assertThat(bed.varve.disks().list(null)).hasSize(2);
  }

  @Test
  void aVmWithADamagedDiskCanBeDeleted() throws IOException {
    vm.close();
    // A file without the first bytes of an image would be a stranger's.
    Files.write(file("a"), ByteBuffer.allocate(BLOCK).putInt(Header.MAGIC).array());

    assertThat(bed.varve.vms().previewDelete("shop")).hasSize(2);
    bed.varve.vms().delete("shop", VmDeleteSpec.PLAIN);
    assertThat(bed.varve.disks().list(null)).isEmpty();
  }

  @Test
  void onlyTheDefaultGracePeriodEndsIfSpaceIsShort() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(root, 64 << 20);
        TestBed own = new TestBed(small.root()).withPool()) {
      for (String name : List.of("default", "explicit")) {
        own.withDisk(name, BLOCK);
        try (FakeVm guest =
            new FakeVm(name + root.getFileName(), own.varve.disks().path(at(name)))) {
          own.varve.vms().add(name, guest.address());
          own.varve.vms().snapshot(name, "one", VmSnapshotSpec.PLAIN);
        }
        Duration grace = name.equals("explicit") ? Duration.ofHours(1) : null;
        own.varve.vms().delete(name, new VmDeleteSpec(grace, false));
      }
      own.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
      assertThat(own.varve.disks().deleted(null)).hasSize(2);

      small.fill();
      own.varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);

      assertThat(own.varve.disks().deleted(null))
          .extracting(DeletedDiskView::disk)
          .containsExactly("p/explicit");
    }
  }

  /// Varve dies between the disks; nothing tells of the VM but what it had last.
  @Test
  void aDeleteThatWasCutShortIsMadeAgain() throws IOException {
    vm.close();
    bed.varve.disks().delete(at("a"), true, Duration.ZERO);
    bed.varve.vms().delete("shop", VmDeleteSpec.PLAIN);

    assertThat(bed.varve.disks().list(null)).isEmpty();
    assertThat(bed.varve.vms().list()).isEmpty();
  }

  /// The file of the first disk is still there, and the definition names it.
  @Test
  void aDeleteWithGraceThatWasCutShortIsMadeAgain() throws IOException {
    vm.shutDown();
    Duration grace = Duration.ofDays(1);
    bed.varve.disks().delete(at("a"), true, grace);
    bed.varve.vms().delete("shop", new VmDeleteSpec(grace, true));

    assertThat(bed.varve.disks().list(null)).isEmpty();
    assertThat(vm.isKnown()).isFalse();
    bed.varve.disks().undelete(at("a"), null);
    assertThat(bed.read("a", 0)).isEqualTo(1);
  }

  /// Nothing tells of the VM but what it had last.
  @Test
  void aDiskThatHasTheNameOfAnotherSinceStays() throws IOException {
    vm.close();
    bed.varve.disks().rename(at("a"), "old");
    bed.withDisk("a", BLOCK);

    assertThat(bed.varve.vms().previewDelete("shop")).containsOnlyKeys(at("p/old"), at("p/b"));
    bed.varve.vms().delete("shop", VmDeleteSpec.PLAIN);
    assertThat(bed.varve.disks().list(null)).extracting(DiskView::name).containsOnly("a");
  }

  @Test
  void aDiskWithTheNameOfADeletedOneStays() throws IOException {
    vm.close();
    bed.varve.disks().delete(at("a"), true, Duration.ZERO);
    bed.withDisk("a", BLOCK);

    assertThatExceptionOfType(NotFoundException.class)
        .isThrownBy(() -> bed.varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN));
    bed.varve.vms().delete("shop", VmDeleteSpec.PLAIN);
    assertThat(bed.varve.disks().list(null)).extracting(DiskView::name).containsOnly("a");
  }

  /// As an older version of Varve noted it.
  @Test
  void aNoteWithoutIdsIsRead() throws IOException {
    vm.close();
    Path note = bed.config.home().resolve("vms").resolve("shop");
    Files.writeString(
        note, new Args().with("address", vm.address()).with("disks", "p/a p/b").encode());

    assertThat(bed.varve.vms().previewDelete("shop")).containsOnlyKeys(at("p/a"), at("p/b"));
  }

  @Test
  void itsDisksComeBackWithTheirSnapshotsAndMemory() throws IOException {
    vm.close();
    bed.varve.vms().delete("shop", new VmDeleteSpec(Duration.ofDays(1), false));
    bed.varve.disks().undelete(at("a"), null);
    bed.varve.disks().undelete(at("b"), null);

    assertThat(bed.read("a", 0)).isEqualTo(1);
    assertThat(bed.varve.vms().stateOf(at("b@one")).orElseThrow().memoryBytes()).isPositive();
    assertThat(Files.exists(states())).isTrue();
  }
}

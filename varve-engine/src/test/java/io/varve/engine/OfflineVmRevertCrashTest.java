// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The revert of a VM that is off is killed. Recovery decides by the images, and not by their
/// modification times.
class OfflineVmRevertCrashTest {
  private static final List<String> DISKS = List.of("a", "b");

  @TempDir Path root;
  private TestBed bed;
  private Path[] files;

  @AfterEach
  void end() {
    bed.close();
  }

  /// The disks contain 1 in the snapshot, and 2 afterwards.
  private void crashInRevert(String pool, int version, String step) throws IOException {
    bed = new TestBed(root).withPool();
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("x"))));
    for (String disk : DISKS) {
      bed.varve.disks().create(pool, disk, DiskSpec.of(16L * BLOCK).withVersion(version));
      bed.write(disk, 0, 1, BLOCK);
    }
    try (FakeVm vm = startVm(paths())) {
      bed.varve.vms().add("shop", vm.address());
    }
    bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    DISKS.forEach(disk -> bed.write(disk, 0, 2, BLOCK));
    files = paths();
    assertThat(bed.diesBefore(step, v -> v.vms().revert("shop", "one", VmRevertSpec.DISCARD)))
        .isTrue();
  }

  private Path[] paths() {
    return DISKS.stream().map(disk -> bed.varve.disks().path(at(disk))).toArray(Path[]::new);
  }

  private FakeVm startVm(Path... disks) throws IOException {
    return new FakeVm("offline-" + root.getFileName(), disks);
  }

  @ParameterizedTest
  @CsvSource({"p,3,drop,1", "p,2,drop,1", "x,3,commit,1", "x,3,change,2", "x,2,change,2"})
  void aChangedTimeChangesNothing(String pool, int version, String step, int content)
      throws IOException {
    crashInRevert(pool, version, step);
    Files.setLastModifiedTime(files[1], FileTime.fromMillis(2_000_000_000_000L));

    assertThat(DISKS).allSatisfy(disk -> assertThat(bed.read(disk, 0)).isEqualTo(content));
  }

  @Test
  void aWriteToOneDiskRollsBothBack() throws IOException {
    crashInRevert("p", 3, "drop");
    try (FakeVm vm = startVm(files[1])) {
      vm.write("vda", 0, 9, BLOCK);
    }

    assertThat(bed.read("a", 0)).isEqualTo(2);
    assertThat(bed.read("b", 0)).isEqualTo(9);
  }

  @Test
  void theRecoveryOfOneDiskIncludesTheOther() throws IOException {
    crashInRevert("p", 3, "drop");

    bed.varve.disks().path(at("a"));

    assertThat(files[1]).doesNotExist();
  }

  /// Once the intent is gone, nothing could correct the definition.
  @ParameterizedTest
  @CsvSource({"snapshot", "revert"})
  void theDefinitionIsUpdatedBeforeTheCommit(String operation) throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", BLOCK).withDisk("b", BLOCK);
    try (FakeVm vm = startVm(paths()).persistent()) {
      bed.varve.vms().add("shop", vm.address());
      vm.shutDown();
      bed.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);

      bed.diesBefore(
          "commit",
          varve -> {
            if (operation.equals("revert")) {
              varve.vms().revert("shop", "one", VmRevertSpec.DISCARD);
            } else {
              varve.vms().snapshot("shop", "two", VmSnapshotSpec.PLAIN);
            }
          });

      List<Path> defined = List.of(vm.definedFile("vda"), vm.definedFile("vdb"));
      assertThat(defined).containsExactly(paths());
    }
  }

  @ParameterizedTest
  @CsvSource({"p,3,drop", "p,2,drop", "x,3,change", "x,2,change"})
  void aWriteWithAnUnchangedTimeIsKept(String pool, int version, String step) throws IOException {
    crashInRevert(pool, version, step);
    for (Path file : files) {
      FileTime time = Files.getLastModifiedTime(file);
      try (FakeVm vm = startVm(file)) {
        vm.write("vda", 0, 9, BLOCK);
      }
      Files.setLastModifiedTime(file, time);
    }

    assertThat(DISKS).allSatisfy(disk -> assertThat(bed.read(disk, 0)).isEqualTo(9));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.FakeVm.Answer;
import io.varve.image.chain.side.FamilyMap;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermission;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Storage snapshots of a disk that a VM has open.
class LiveSnapshotTest {
  private static final long SIZE = 16L * BLOCK;

  @TempDir Path root;
  private TestBed bed;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("d", SIZE);
    bed.write("d", 0, 1, 2 * BLOCK);
    vm = new FakeVm("shop-" + root.getFileName(), file());
    bed.varve.vms().add("shop", vm.address());
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file() {
    return bed.varve.disks().path(at("d"));
  }

  private void take(String name) {
    bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO);
  }

  private List<String> names() {
    // A verb that was cut short is finished or undone by the next one.
    file();
    return bed.varve.snapshots().list(at("d")).stream().map(each -> each.name()).toList();
  }

  @Test
  void keepsTheStateAndLetsTheVmWriteOn() throws IOException {
    vm.write("vda", 0, 2, BLOCK);
    take("one");
    vm.write("vda", BLOCK, 3, BLOCK);

    assertThat(vm.file("vda")).isEqualTo(file());
    assertThat(bed.read("d@one", 0)).isEqualTo(2);
    assertThat(bed.read("d@one", BLOCK)).isEqualTo(1);
    vm.close();
    assertThat(bed.read("d", 0)).isEqualTo(2);
    assertThat(bed.read("d", BLOCK)).isEqualTo(3);
    assertThat(bed.varve.upkeep().doctor(TestBed.POOL, DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @Test
  void clonesOfOneDiskAreAllFrozenAndNotedInTheirSideFile() throws IOException {
    take("one");
    List<String> clones = IntStream.range(0, 12).mapToObj(i -> "c" + i).toList();
    bed.varve.clones().fast(at("d@one"), clones);
    Path[] files =
        clones.stream().map(each -> bed.varve.disks().path(at(each))).toArray(Path[]::new);
    Path layers = LayerFiles.folderOf(file());
    Path index = layers.resolveSibling(PoolDirectory.INDEX);
    String family =
        String.valueOf(LayerFiles.list(index).getFirst().getFileName()).substring(0, 36);
    FamilyMap map = new FamilyMap(index, UUID.fromString(family), layers);

    try (FakeVm many = new FakeVm("many-" + root.getFileName(), files)) {
      bed.varve.vms().add("many", many.address());
      for (String name : List.of("a", "b", "c")) {
        List<SnapshotView> taken =
            bed.varve.vms().snapshot("many", name, VmSnapshotSpec.PLAIN).disks();

        assertThat(taken).map(each -> at(each.disk()).disk()).isEqualTo(clones);
        for (SnapshotView each : taken) {
          assertThat(map.isUnchanged(PoolDirectory.layerOf(each.file()).orElseThrow())).isTrue();
          assertThat(Files.getPosixFilePermissions(each.file()))
              .doesNotContain(PosixFilePermission.OWNER_WRITE);
        }
      }
    }
  }

  /// Its clients come back to it, and it has the file open before it names the disk.
  @Test
  void waitsForAServerThatHasJustStarted() throws IOException {
    vm.close();
    bed.withDisk("served", SIZE);
    DiskHost host = Internals.of(bed.varve).diskHost();
    host.open(at("served"), new DiskHost.Claim("serve:fake", "nbd", ClientProcess.UNKNOWN)).close();
    try (FakeVm server =
        new FakeVm("server-" + root.getFileName(), bed.varve.disks().path(at("served")))) {
      host.register("serve:fake", server.startAsServer(3));
      bed.varve.snapshots().create(at("served"), "one", SnapshotKindChoice.AUTO);
      assertThat(server.file("vda")).isEqualTo(bed.varve.disks().path(at("served")));
    }
  }

  @ParameterizedTest
  @EnumSource(
      value = Answer.class,
      names = {"REFUSED", "LOST_BEFORE"})
  void leavesNothingWhereTheVmDidNotSwitch(Answer answer) throws IOException {
    vm.answer(answer);
    int files = bed.layerFiles().size();
    assertThatExceptionOfType(VarveException.class).isThrownBy(() -> take("one"));

    assertThat(names()).isEmpty();
    assertThat(bed.layerFiles()).hasSize(files);
    vm.answer(Answer.DONE);
    take("one");
    assertThat(names()).containsExactly("one");
  }

  @Test
  void aDiskWithAMissingLayerGetsNoOther() throws IOException {
    Path base = file();
    take("one");
    take("two");
    Files.move(base, root.resolve("away"));
    Path written = vm.file("vda");
    List<Path> files = bed.layerFiles();

    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> take("three"))
        .withMessageContaining(base.toString());
    assertThat(vm.file("vda")).isEqualTo(written);
    assertThat(bed.layerFiles()).isEqualTo(files);
  }

  @Test
  void knowsTheSnapshotWhereTheAnswerWasLostAfterTheSwitch() throws IOException {
    vm.answer(Answer.LOST_AFTER);
    assertThatExceptionOfType(VarveException.class).isThrownBy(() -> take("one"));
    vm.write("vda", 0, 9, BLOCK);

    assertThat(names()).containsExactly("one");
    assertThat(vm.file("vda")).isEqualTo(file());
    assertThat(bed.read("d@one", 0)).isEqualTo(1);
  }

  /// QEMU may still be at the order, and may have stored more than the layer's name.
  @Test
  void recoveryLetsTheOrderEndAndTellsTheStoredDefinition() {
    vm.define("vda", file());
    vm.answer(Answer.LOST_AFTER);
    assertThatExceptionOfType(VarveException.class).isThrownBy(() -> take("one"));

    assertThat(names()).containsExactly("one");
    assertThat(vm.told()).first().isEqualTo("let go of 0");
    assertThat(vm.definedFile("vda")).isEqualTo(file());
  }

  @Test
  void aLookLeavesTheStoredDefinitionToTheNextVerb() {
    Path before = file();
    vm.define("vda", before);
    bed.diesBefore(
        "seal", varve -> varve.snapshots().create(at("d"), "one", SnapshotKindChoice.AUTO));

    bed.varve.disks().show(at("d"));
    assertThat(vm.definedFile("vda")).isEqualTo(before);
    take("two");
    assertThat(names()).containsExactly("one", "two");
    assertThat(vm.definedFile("vda")).isNotEqualTo(before);
  }

  @Test
  void knowsTheSnapshotWhereTheVmSwitchedAfterVarveHadGivenUp() throws IOException {
    vm.answer(Answer.LATE);
    assertThatExceptionOfType(VarveException.class).isThrownBy(() -> take("one"));
    vm.write("vda", 0, 9, BLOCK);

    assertThat(names()).containsExactly("one");
    assertThat(vm.file("vda")).isEqualTo(file());
    vm.close();
    assertThat(bed.read("d", 0)).isEqualTo(9);
  }

  /// Varve dies before a step; the VM goes on, or dies too; the next look puts it right.
  @ParameterizedTest
  @ValueSource(
      strings = {
        "state",
        "overlay",
        "flush",
        "switch",
        "seal",
        "freeze",
        "protect",
        "commit",
        "complete"
      })
  void isWholeOrUndoneAfterAKill(String step) throws IOException {
    for (boolean vmLives : new boolean[] {true, false}) {
      String name = step + (vmLives ? "-lives" : "-dies");
      assertThat(
              bed.diesBefore(
                  step, varve -> varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO)))
          .isTrue();
      vm.write("vda", 2 * BLOCK, 7, BLOCK);
      if (!vmLives) {
        vm.close();
      }
      boolean taken = !List.of("state", "overlay", "flush", "switch").contains(step);

      assertThat(names().contains(name)).isEqualTo(taken);
      if (vmLives) {
        assertThat(vm.file("vda")).isEqualTo(file());
        vm.close();
      }
      assertThat(bed.read("d", 2 * BLOCK)).isEqualTo(7);
      assertThat(bed.read("d", 0)).isEqualTo(1);
      assertThat(bed.layerFiles()).hasSize(1 + names().size());
      vm = new FakeVm("shop-" + root.getFileName(), file());
    }
  }

  /// Crashes between the VM's switch and the freeze. Returns the old layer.
  private Path crashAfterSwitch() {
    Path old = file();
    assertThat(
            bed.diesBefore(
                "freeze",
                varve -> varve.snapshots().create(at("d"), "one", SnapshotKindChoice.AUTO)))
        .isTrue();
    return old;
  }

  @Test
  void aVmThatWasStartedOnTheOldLayerKeepsItsWrites() throws IOException {
    Path old = crashAfterSwitch();
    vm.close();
    FileTime time = Files.getLastModifiedTime(old);
    vm = new FakeVm("shop-" + root.getFileName(), old);
    vm.write("vda", 0, 7, BLOCK);
    vm.close();
    Files.setLastModifiedTime(old, time);

    assertThat(names()).isEmpty();
    assertThat(bed.read("d", 0)).isEqualTo(7);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void theAdministratorChoosesIfBothLayersSeemWritten(boolean keepsNew) throws IOException {
    Path old = crashAfterSwitch();
    Path next = vm.file("vda");
    vm.write("vda", 0, 7, BLOCK);
    vm.close();
    Files.setLastModifiedTime(next, FileTime.fromMillis(0));
    assertThatExceptionOfType(BusyException.class)
        .isThrownBy(this::file)
        .satisfies(e -> assertThat(e.cure()).contains("touch " + next));

    if (keepsNew) {
      Files.setLastModifiedTime(next, Files.getLastModifiedTime(old));
    } else {
      Files.move(next, root.resolve("away"));
    }
    assertThat(file()).isEqualTo(keepsNew ? next : old);
    assertThat(bed.read("d", 0)).isEqualTo(keepsNew ? 7 : 1);
  }

  @Test
  void tellsTheVmToLookAgainWhenLayersWereMergedBeneathIt() {
    take("one");
    vm.write("vda", 0, 2, BLOCK);
    take("two");
    vm.write("vda", 0, 3, BLOCK);
    take("three");
    bed.varve.snapshots().delete(at("d@two"));
    bed.runJobs();

    assertThat(vm.told()).anyMatch(each -> each.startsWith("look again at vda"));
  }

  /// They cannot become one with what the VM writes to.
  @Test
  void deletedSnapshotsBecomeOneLayerBeneathTheVm() throws IOException {
    for (String name : List.of("one", "two", "three")) {
      take(name);
      vm.write("vda", 0, name.length(), BLOCK);
    }
    names().forEach(name -> bed.varve.snapshots().delete(at("d@" + name)));
    bed.runJobs();

    assertThat(bed.layerFiles()).hasSize(2);
    vm.close();
    bed.runJobs();
    assertThat(bed.layerFiles()).hasSize(1);
    assertThat(bed.read("d", 0)).isEqualTo(5);
  }

  /// Varve died around the switch, and the catalog is lost as well.
  @ParameterizedTest
  @ValueSource(strings = {"switch", "freeze"})
  void aRescanFindsTheLayerThatTheVmWritesTo(String step) {
    assertThat(
            bed.diesBefore(
                step, varve -> varve.snapshots().create(at("d"), "one", SnapshotKindChoice.AUTO)))
        .isTrue();
    bed.close();
    bed = new TestBed(root, new MemoryCatalog(), StepHook.NONE);
    bed.varve.pools().rescan(bed.folder);

    assertThat(file()).isEqualTo(vm.file("vda"));
  }
}

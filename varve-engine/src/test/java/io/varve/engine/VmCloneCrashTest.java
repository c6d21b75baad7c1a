// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmTemplates;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.FakeVmLink;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.testkit.Effort;
import io.varve.testkit.Extended;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// `vm clone` of a VM with two disks and UEFI variables is killed, and recovered.
@Tag("slow")
class VmCloneCrashTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private TestBed bed;
  private FakeVm vm;
  private String clone;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root).withPool().withDisk("shop", 4L * BLOCK).withDisk("b", 4L * BLOCK);
    clone = "copy-" + root.getFileName();
    vm = new FakeVm("crash-" + root.getFileName(), file("shop"), file("b"));
    vm.has(new VmFile("uefi-vars", Files.writeString(root.resolve("shop_VARS.fd"), "boot order")));
    bed.varve.vms().add("shop", vm.address());
    vm.write("vda", 0, 1, BLOCK);
    vm.write("vdb", 0, 2, BLOCK);
  }

  @AfterEach
  void end() throws IOException {
    vm.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve.disks().show(at(disk)).file();
  }

  private Path variables(String name) {
    return root.resolve(name + "_VARS.fd");
  }

  private Consumer<Varve> cloning(boolean full, String... names) {
    return varve -> varve.vms().clone("shop", null, List.of(names), full);
  }

  private static boolean isDefined(String name) throws IOException {
    try {
      new FakeVmLink().connect(name).close();
      return true;
    } catch (VmGoneException _) {
      return false;
    }
  }

  private List<String> disks() {
    return bed.varve.disks().list(null).stream().map(DiskView::name).toList();
  }

  private List<String> vms() {
    return bed.varve.vms().list().stream().map(VmView::name).toList();
  }

  private void recover() {
    bed.varve.vms().recover();
    assertThat(new PoolContents(bed).intents()).isEmpty();
  }

  private void assertWhole(String name, boolean defined) throws IOException {
    assertThat(bed.varve.vms().show(name).disks())
        .extracting(VmDiskView::disk)
        .containsExactly("p/" + name, "p/" + name + "-b");
    assertThat(bed.read(name, 0)).isEqualTo(1);
    assertThat(bed.read(name + "-b", 0)).isEqualTo(2);
    assertThat(variables(name)).hasContent("boot order");
    assertThat(isDefined(name)).isEqualTo(defined);
  }

  private void assertAbsent(String name) throws IOException {
    assertThat(disks()).noneMatch(disk -> disk.startsWith(name));
    assertThat(vms()).doesNotContain(name);
    assertThat(variables(name)).doesNotExist();
    assertThat(isDefined(name)).isFalse();
  }

  private void assertSnapshots(int count) {
    for (String disk : List.of("shop", "b")) {
      assertThat(bed.varve.snapshots().list(at(disk))).hasSize(count);
    }
  }

  @Test
  @Extended
  void anInstantCloneThatSurvivesBecomesIndependent() throws IOException {
    vm.shutDown();
    VmTemplates.Setup setup = VmTemplates.Setup.EXACT_COPY.withStorage(null, true);
    boolean died = true;
    for (int cut = 0; died; cut += Effort.stride()) {
      String name = clone + "-" + cut;
      died =
          bed.diesAt(
              cut,
              varve ->
                  Internals.of(varve).templates().clone("shop", null, List.of(name), false, setup));
      recover();
      bed.varve.jobs().runAll("p");

      assertSnapshots(0);
      if (vms().contains(name)) {
        assertWhole(name, true);
        assertThat(bed.varve.disks().show(at(name)).depth()).isOne();
        assertThat(bed.varve.disks().show(at(name + "-b")).depth()).isOne();
      } else {
        assertAbsent(name);
      }
    }
  }

  /// The original runs as plain QEMU, or is off and has a definition.
  @ParameterizedTest
  @CsvSource({"false, false", "false, true", "true, false", "true, true"})
  void leavesAWholeCloneOrNothingAtEveryStep(boolean defined, boolean full) throws IOException {
    if (defined) {
      vm.shutDown();
    }
    Set<Boolean> outcomes = new HashSet<>();
    boolean died = true;
    for (int cut = 0; died; cut++) {
      died = bed.diesAt(cut, cloning(full, clone));
      recover();

      boolean whole = vms().contains(clone);
      if (died) {
        outcomes.add(whole);
      }
      assertSnapshots(whole && !full ? 1 : 0);
      if (whole) {
        assertWhole(clone, defined);
        deleteClone(defined);
      }
      assertAbsent(clone);
      bed.runJobs();
    }
    vm.close();
    assertThat(bed.read("shop", 0)).isEqualTo(1);
    assertThat(outcomes).containsExactlyInAnyOrder(true, false);
    assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, false)).ailments()).isEmpty();
  }

  /// Writes 7 to the second block of the first disk.
  private final class Marking implements VmTemplates.Preparation {
    @Override
    public void check(List<Path> snapshot) {
      assertThat(disks()).containsExactlyInAnyOrder("shop", "b");
    }

    @Override
    public void apply(List<Path> overlays) throws IOException {
      try (FakeVm tool = new FakeVm("tool-" + clone, overlays.toArray(Path[]::new))) {
        tool.write("vda", BLOCK, 7, BLOCK);
      }
    }
  }

  private Consumer<Varve> preparing(boolean full, String... names) {
    byte[] seed = new byte[BLOCK];
    Arrays.fill(seed, (byte) 5);
    VmTemplates.Setup setup = new VmTemplates.Setup(_ -> seed, new Marking(), true);
    return varve ->
        Internals.of(varve).templates().clone("shop", null, List.of(names), full, setup);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void leavesAPreparedCloneWithItsSeedOrNothingAtEveryStep(boolean full) throws IOException {
    vm.shutDown();
    boolean died = true;
    for (int cut = 0; died; cut++) {
      died = bed.diesAt(cut, preparing(full, clone));
      recover();
      bed.runJobs();
      if (!died || vms().contains(clone)) {
        assertThat(bed.read(clone, 0)).isEqualTo(1);
        assertThat(bed.read(clone, BLOCK)).isEqualTo(7);
        assertThat(bed.read(clone + "-seed", 0)).isEqualTo(5);
        deleteClone(true);
        bed.runJobs();
      }
      assertAbsent(clone);
      assertThat(disks()).containsExactlyInAnyOrder("shop", "b");
      assertThat(bed.read("shop", BLOCK)).isZero();
      assertSnapshots(0);
    }
    assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, false)).ailments()).isEmpty();
  }

  @Test
  void preparedClonesShareOneLayer() throws IOException {
    vm.shutDown();
    preparing(false, clone + "-1", clone + "-2").accept(bed.varve);
    List<Path> first = BackingName.chain(file(clone + "-1"));
    // The second layer is the snapshot that a reset returns to.
    assertThat(first).hasSize(4);
    assertThat(BackingName.chain(file(clone + "-2"))).containsAll(first.subList(2, 4));
  }

  private void deleteClone(boolean defined) throws IOException {
    bed.varve.vms().delete(clone, new VmDeleteSpec(null, defined));
    Files.deleteIfExists(variables(clone));
    bed.varve
        .snapshots()
        .list(at("shop"))
        .forEach(snapshot -> bed.varve.vms().delete("shop", snapshot.name(), null));
  }

  @Test
  void theRollbackCanBeKilledAtEveryStep() throws IOException {
    boolean died = true;
    int cut = 0;
    for (; died; cut++) {
      assertThat(bed.diesBefore("record", cloning(false, clone))).isTrue();
      died = bed.diesAt(cut, varve -> varve.vms().recover());
      recover();

      assertAbsent(clone);
      assertSnapshots(0);
      bed.runJobs();
    }
    assertThat(cut).isGreaterThan(5);
  }

  @Test
  void repeatingTheCommandSucceeds() throws IOException {
    assertThat(bed.diesBefore("define", cloning(false, clone))).isTrue();
    cloning(false, clone).accept(bed.varve);

    assertWhole(clone, false);
    assertSnapshots(1);
  }

  @Test
  void aBatchKeepsTheClonesThatWereDefined() throws IOException {
    vm.shutDown();
    assertThat(bed.diesBefore("register", cloning(false, clone + "-1", clone + "-2"))).isTrue();
    recover();

    assertWhole(clone + "-1", true);
    assertAbsent(clone + "-2");
  }

  @Test
  void doctorReportsAndRemovesAnUnfinishedClone() throws IOException {
    assertThat(bed.diesBefore("define", cloning(false, clone))).isTrue();
    assertThat(bed.varve.vms().show("shop").problem()).contains("vm-clone");

    assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(true, false)).ailments())
        .filteredOn(finding -> finding.kind() == DoctorReport.Kind.JOURNAL)
        .singleElement()
        .matches(DoctorReport.Ailment::mended);
    assertAbsent(clone);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aDiskThatWasWrittenSinceIsKept(boolean full) throws IOException {
    assertThat(bed.diesBefore("define", cloning(full, clone))).isTrue();
    try (FakeVm started = new FakeVm("started-" + clone, file(clone), file(clone + "-b"))) {
      started.write("vdb", 0, 9, BLOCK);
    }
    recover();

    assertThat(bed.read(clone, 0)).isEqualTo(1);
    assertThat(bed.read(clone + "-b", 0)).isEqualTo(9);
    assertThat(variables(clone)).exists();
  }

  @Test
  void whatOthersCreatedUnderTheSameNamesIsKept() throws IOException {
    vm.shutDown();
    bed.varve.disks().create(POOL, "other", DiskSpec.of(BLOCK));
    assertThat(bed.diesBefore("firmware", cloning(false, clone))).isTrue();
    Files.writeString(variables(clone), "another VM");
    try (FakeVm _ = new FakeVm(clone, file("other"))) {
      recover();
      assertThat(isDefined(clone)).isTrue();
    }

    assertThat(disks()).containsExactlyInAnyOrder("shop", "b", "other");
    assertThat(variables(clone)).hasContent("another VM");
  }
}

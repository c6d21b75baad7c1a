// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.Copies.Snapshotting;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmFile;
import io.varve.image.LayerFormat;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The disks of a VM are replicated from one atomic snapshot.
class VmReplicationTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;
  private FakeVm vm;

  @BeforeEach
  void start() throws IOException {
    here = new TestBed(root.resolve("here")).withPool().withDisk("a", MIB).withDisk("b", MIB);
    there = new TestBed(root.resolve("there")).withPool();
    link = new ReplicaLink(here, there);
    Path outside = root.resolve("outside.qcow2");
    here.varve.disks().exportImage(at("a"), outside, ExportSpec.of(LayerFormat.QCOW2));
    Disks disks = here.varve.disks();
    vm =
        new FakeVm(
            "replicated-" + root.getFileName(), disks.path(at("a")), disks.path(at("b")), outside);
    here.varve.vms().add("shop", vm.address());
  }

  @AfterEach
  void close() throws IOException {
    vm.close();
    here.close();
    there.close();
  }

  private String position(String replica) {
    return there.varve.disks().show(at(replica)).parent();
  }

  private void assertReplicasAreOnTheOnlyVmSnapshot() {
    assertThat(here.varve.vms().show("shop").snapshots())
        .singleElement()
        .satisfies(snapshot -> {
          assertThat(snapshot.reached()).isNotNull();
          assertThat(snapshot.problem()).isNull();
          assertThat(List.of(position("a"), position("b"))).containsOnly(snapshot.name());
        });
  }

  @ParameterizedTest
  @ValueSource(strings = {"vm:shop", "pool:p"})
  void allDisksAreSentFromOneSnapshotAndTheRestIsNamed(String what) {
    for (int value = 1; value < 3; value++) {
      vm.write("vdb", 0, value, BLOCK);
      ReplicaLink.Results results = link.sendAll(what, Snapshotting.IF_CHANGED);
      assertThat(results.failed()).isEmpty();
      assertThat(results.warnings()).singleElement().asString().contains("vdc", "is not sent");
      assertReplicasAreOnTheOnlyVmSnapshot();
      assertThat(there.read("b", 0)).isEqualTo(value);
    }
  }

  @Test
  void oneRunUsesOneSnapshotForAllConnections() {
    Copies.Run run = here.varve.copies().begin(List.of("p/a", "p/b"), Snapshotting.IF_CHANGED);
    link.sendAll(run, List.of("p/a"));
    vm.write("vdb", 0, 1, BLOCK);
    link.sendAll(run, List.of("p/b"));
    assertReplicasAreOnTheOnlyVmSnapshot();
    assertThat(there.read("b", 0)).isZero();
  }

  @Test
  void scheduledSnapshotsOfSingleDisksAreNotEnough() {
    Keep keep = Keep.parse("24h");
    Schedules schedules = here.varve.schedules();
    for (String disk : List.of("disk:a", "disk:b")) {
      schedules.set(new Schedule(schedules.subject(disk), keep, Cadence.of(keep), 100, false));
    }
    schedules.run(null, false, _ -> {}, Schedules.Hooks.NONE);
    link.sendAll("vm:shop", Snapshotting.UNLESS_SCHEDULED);
    assertThat(position("b")).isEqualTo(position("a"));
    assertThat(here.varve.vms().show("shop").snapshots())
        .anyMatch(each -> each.name().equals(position("a")) && each.reached() != null);
  }

  @Test
  void withoutANewSnapshotTheNewestCommonOneIsSent() {
    here.varve.vms().snapshot("shop", "both", VmSnapshotSpec.PLAIN);
    here.varve.snapshots().create(at("a"), "single", SnapshotKindChoice.AUTO);
    assertThat(link.sendAll("vm:shop", Snapshotting.NEVER).warnings())
        .anyMatch(each -> each.contains("after shop@both"));
    assertReplicasAreOnTheOnlyVmSnapshot();
  }

  @Test
  void noReplicaMovesUnlessAllHaveTheSnapshot() {
    link.sendAll("vm:shop", Snapshotting.IF_CHANGED);
    String before = position("a");
    there.varve.disks().rename(at("b"), "aside");
    there.withDisk("b", MIB);
    assertThat(link.sendAll("vm:shop", Snapshotting.IF_CHANGED).failed())
        .containsOnlyKeys("p/a", "p/b");
    assertThat(position("a")).isEqualTo(before);
    assertThat(here.varve.copies().list()).allMatch(copy -> copy.behind() > 0);
  }

  private ReplicaState stateOf(String disk, String snapshot) {
    ReplicaInventory all = link.read(ReplicaReader::list);
    return all.stateOf(all.disk(disk).orElseThrow().snapshotNamed(snapshot).orElseThrow().id())
        .orElseThrow();
  }

  private String file(ReplicaState state, String name) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    link.read(reader -> {
      reader.copyFile(state.id(), name, out);
      return true;
    });
    return out.toString(StandardCharsets.UTF_8);
  }

  @Test
  void aStateGainsDisksAndMemoryButKeepsItsFiles() throws IOException {
    vm.readOnly("vdc");
    vm.has(new VmFile("uefi-vars", Files.writeString(root.resolve("vars"), "first")));
    here.varve.vms().snapshot("shop", "one", new VmSnapshotSpec(false, true));
    link.sendAll("disk:a", Snapshotting.NEVER);
    assertThat(stateOf("a", "one").missingDisks()).containsExactly("vdb");

    Path stored = TestBed.files(here.folder.resolve("states")).getFirst();
    Files.writeString(stored.resolve("file-uefi-vars"), "other");
    assertThat(link.sendAll("vm:shop", Snapshotting.NEVER).warnings())
        .anyMatch(each -> each.contains("--memory"));
    assertThat(stateOf("b", "one").missingDisks()).isEmpty();
    assertThat(stateOf("b", "one").files()).containsOnlyKeys("definition", "file-uefi-vars");

    List<String> disks = List.of("p/a", "p/b");
    Copies.Run run = here.varve.copies().begin(disks, Snapshotting.NEVER);
    run.includeMemory(true);
    link.sendAll(run, disks);
    assertThat(file(stateOf("a", "one"), "memory")).startsWith("memory of");
    assertThat(file(stateOf("a", "one"), "file-uefi-vars")).isEqualTo("first");
    assertThat(TestBed.files(there.folder.resolve("states")))
        .singleElement()
        .satisfies(state -> assertThat(state.resolve("received")).exists());

    here.varve.vms().snapshot("shop", "two", new VmSnapshotSpec(false, true));
    link.sendAll("vm:shop", Snapshotting.NEVER);
    assertThat(stateOf("a", "two").files()).as("the choice is remembered").containsKey("memory");
  }

  @Test
  void theOnlyDiskOfAVmIsSentWithItsDefinition() throws IOException {
    here.withDisk("c", MIB).varve.snapshots().create(at("c"), "disk-only", SnapshotKindChoice.AUTO);
    try (FakeVm single =
        new FakeVm("single-" + root.getFileName(), here.varve.disks().path(at("c")))) {
      here.varve.vms().add("single", single.address());

      CopyOutcome outcome = link.send("c");

      assertThat(file(stateOf("c", outcome.snapshot()), "definition")).startsWith("single-");
      assertThat(link.read(ReplicaReader::list).disksOf("single")).hasSize(1);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "..%2F..%2Fvarve-books 1",
        "state 1",
        "file-a%2Fb 1",
        "definition 99999999999",
        "definition 1"
      })
  void aStateWithAnInvalidFileIsRefused(String file) {
    here.varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    ReplicaLink changed =
        link.filtered(text -> text.replaceFirst("\nfile definition \\d+", "\nfile " + file));

    assertThat(changed.breakingAfter(1L << 40).sendAll("vm:shop", Snapshotting.NEVER).failed())
        .containsOnlyKeys("p/a", "p/b");
    assertThat(link.read(ReplicaReader::list).states()).isEmpty();
  }

  @Test
  void aDiskThatIsNotSelectedIsNamed() {
    assertThat(link.send("p/a").warnings()).anyMatch(each -> each.contains("p/b of VM 'shop'"));
  }

  @Test
  void aReadOnlyDriveCausesNoWarning() {
    vm.readOnly("vdc");
    assertThat(link.sendAll("vm:shop", Snapshotting.IF_CHANGED).warnings()).isEmpty();
  }
}

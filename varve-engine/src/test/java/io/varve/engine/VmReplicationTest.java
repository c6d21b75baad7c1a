// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.Copies.Snapshotting;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import io.varve.image.LayerFormat;
import java.io.IOException;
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
      assertThat(results.warnings())
          .singleElement()
          .asString()
          .contains("vdc", "is not replicated");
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
    schedules.run(null, false, _ -> {});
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

  @Test
  void aDiskThatIsNotSelectedIsNamed() {
    assertThat(link.send("p/a").warnings()).anyMatch(each -> each.contains("p/b of VM 'shop'"));
  }
}

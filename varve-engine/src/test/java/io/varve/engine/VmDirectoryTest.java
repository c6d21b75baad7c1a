// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.protection.replication.source.FollowFiles;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Settings and disks belong to a VM's id, whatever its name is.
class VmDirectoryTest {
  @TempDir Path root;
  private TestBed bed;
  private Varve varve;
  private VmDirectory vms;
  private FakeVm shop;

  @BeforeEach
  void start() throws IOException {
    bed = new TestBed(root.resolve("bed")).withPool().withDisk("a", MIB).withDisk("b", MIB);
    varve = bed.varve;
    varve.pools().create(PoolSpec.virtual("other", root.resolve("other")));
    vms = Internals.of(varve).vmDirectory();
    shop = addShop("a");
  }

  @AfterEach
  void close() throws IOException {
    shop.close();
    bed.close();
  }

  private FakeVm addShop(String disk) throws IOException {
    FakeVm vm = new FakeVm(disk + root.getFileName(), varve.disks().path(at(disk)));
    varve.vms().add("shop", vm.address());
    return vm;
  }

  private void schedule(String what) {
    Keep keep = Keep.parse("24h");
    varve
        .schedules()
        .set(new Schedule(varve.schedules().subject(what), keep, Cadence.of(keep), 100, false));
  }

  private List<String> scheduled() {
    return varve.schedules().list().stream().map(each -> each.schedule().subject().name()).toList();
  }

  @Test
  void aRenamedVmKeepsEverything() throws IOException {
    Optional<UUID> id = vms.id("shop");
    schedule("vm:shop");
    varve.vms().snapshot("shop", "one", VmSnapshotSpec.PLAIN);
    varve.copies().follow("vm:shop", "other", true);
    // As an earlier release stored them.
    Path home = root.resolve("bed/home");
    new FollowFiles(home).put(new FollowFiles.Follow("vm:shop", "usb", null));
    Files.writeString(
        Files.createDirectory(home.resolve("verify"))
            .resolve(UUID.nameUUIDFromBytes("shop".getBytes(StandardCharsets.UTF_8)).toString()),
        "vm=shop\ntimeout=1000\nevery=1d\n");

    vms.rename("shop", "store", VmDirectory.DiskVeto.NONE);

    try (FakeVm _ = addShop("b")) {
      assertThat(vms.id("store")).isEqualTo(id).isNotEqualTo(vms.id("shop"));
      assertThat(scheduled()).containsExactly("store");
      assertThat(varve.vms().show("store").snapshots()).hasSize(1);
      assertThat(varve.copies().followed())
          .containsExactly(
              new Copies.Followed("vm:store", "other", List.of("p/a")),
              new Copies.Followed("vm:store", "usb", List.of("p/a")));
      assertThat(Internals.of(varve).verifications().schedules())
          .extracting(each -> each.spec().vm())
          .containsExactly("store");
      assertThatThrownBy(() -> vms.rename("store", "shop", VmDirectory.DiskVeto.NONE))
          .isInstanceOf(AlreadyExistsException.class);
    }
  }

  @Test
  void onlyTheSameVmGetsTheScheduleOfARemovedOne() throws IOException {
    Optional<UUID> id = vms.id("shop");
    schedule("vm:shop");
    varve.vms().remove("shop");
    varve.vms().add("shop", shop.address());
    assertThat(vms.id("shop")).isEqualTo(id);
    varve.vms().remove("shop");
    try (FakeVm _ = addShop("b")) {
      assertThat(vms.id("shop")).isNotEqualTo(id);
      assertThat(scheduled()).hasSize(1).doesNotContain("shop");
    }
  }

  @Test
  void aNamesakeIsNotReplicatedUntilItIsFollowed() throws IOException {
    varve.copies().follow("vm:shop", "other", true);
    varve.vms().remove("shop");
    try (FakeVm _ = addShop("b")) {
      assertThat(varve.copies().followed())
          .singleElement()
          .matches(each -> each.disks().isEmpty() && each.what().startsWith("vm:shop-"));
      varve.copies().follow("vm:shop", "other", true);
      vms.endSuspended(vms.suspended().getFirst().name());
      assertThat(varve.copies().followed())
          .containsExactly(new Copies.Followed("vm:shop", "other", List.of("p/b")));
    }
  }

  @Test
  void aStoppedVmStaysScheduledWhenItsDiskIsRenamedAndMoved() throws IOException {
    schedule("pool:p");
    shop.close();
    varve.disks().rename(at("a"), "c");
    assertThat(varve.vms().show("shop").disks())
        .extracting(VmDiskView::disk)
        .containsExactly("p/c");
    assertThat(varve.relocations().moveDisk(at("c"), "other", false, true).notes())
        .anyMatch(note -> note.contains("'shop'"));
    varve.relocations().moveVm("shop", "other", false, false);
    assertThat(scheduled()).contains("shop");
    varve.schedules().run(null, false, _ -> {}, Schedules.Hooks.NONE);
    assertThat(varve.vms().show("shop").snapshots()).hasSize(1);
  }

  @Test
  void aLostDiskIsReportedToThoseWhoSeeItsPool() throws IOException {
    shop.close();
    UUID disk = varve.disks().show(at("a")).id();
    VmDirectory limited =
        Internals.of(Internals.of(varve).view(ProgressListener.NONE, Set.of("other")))
            .vmDirectory();
    assertThat(vms.vmsOf(disk)).containsExactly("shop");
    assertThat(limited.vmsOf(disk)).isEmpty();

    varve.disks().delete(at("a"), true, Duration.ofHours(1));
    assertThat(vms.list().getFirst().lost()).containsExactly("p/a");
    assertThat(limited.list()).isEmpty();
    assertThat(varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments())
        .extracting(DoctorReport.Ailment::kind)
        .containsExactly(DoctorReport.Kind.VM_DEFINITION);

    varve.disks().undelete(at("a"), null);
    assertThat(vms.list().getFirst().lost()).isEmpty();
  }
}

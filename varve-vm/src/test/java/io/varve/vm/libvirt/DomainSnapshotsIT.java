// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.image.storage.ImageUse;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;

/// Snapshots inside the images of a domain whose guest writes to two disks.
///
/// Tests that need the guest booted come first. The others end it, and leave one that boots.
@Tag("interop")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("libvirt")
class DomainSnapshotsIT {
  private static final String BOOTS = "writing after ";

  private static LibvirtDaemon daemon;
  private static List<Path> images;

  @BeforeAll
  static void start() throws IOException {
    daemon = LibvirtDaemon.start();
    images = List.of(image("a"), image("b"));
    daemon.defineGuest("shop", "", images.get(0), images.get(1));
    daemon.virsh("start", "shop").ok();
    daemon.console("shop").awaitProgress();
  }

  @AfterAll
  static void stop() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  private static Path image(String name) throws IOException {
    Path image = daemon.images().resolve(name + ".qcow2");
    QemuTools.require().create(image, 64 << 20, "cluster_size=64k");
    LibvirtDaemon.give(image);
    return image;
  }

  private static RunningVm connect() throws VmException {
    return new LibvirtLink().connect(daemon.uri() + "#shop");
  }

  private static String snapshots(int disk) throws IOException {
    return QemuTools.require().img("snapshot", "-U", "-l", images.get(disk).toString()).ok().out();
  }

  private static String stored() throws IOException {
    return daemon.virsh("dumpxml", "--inactive", "shop").ok().out();
  }

  @Test
  @Order(1)
  void aGuestGoesOnWhereItWas() throws Exception {
    try (RunningVm vm = connect()) {
      List<VmDisk> disks = vm.disks();
      assertThat(vm.inside().memoryBytes()).isEqualTo(128 << 20);
      assertThatThrownBy(() -> vm.inside().take(disks, "plain", false))
          .isInstanceOfSatisfying(
              VmException.class, e -> assertThat(e.cure()).contains("--memory"));

      assertThat(vm.inside().takeWithMemory(disks, "one").memory()).isTrue();
      assertThat(snapshots(0)).contains(" one ");
      assertThat(snapshots(1)).contains(" one ");
      daemon.console("shop").awaitProgress();
      String before = stored();

      SwitchOutcome back = vm.inside().load(disks, "one");
      assertThat(back.memory()).isTrue();
      assertThat(back.troubles()).isEmpty();
      assertThat(vm.inside().settle()).isTrue();
      vm.inside().forget();
      assertThat(vm.inside().settle()).isFalse();
      assertThat(vm.state()).isEqualTo(VmState.RUNNING);
      daemon.console("shop").awaitProgress();
      assertThat(Files.readString(daemon.console("shop").file())).doesNotContain(BOOTS);
      assertThat(stored()).isEqualTo(before);

      vm.inside().delete(disks.getFirst(), "one", "1");
      assertThat(snapshots(0) + snapshots(1)).doesNotContain(" one ");
      assertThat(daemon.virsh("snapshot-list", "shop").ok().out()).isBlank();
      daemon.console("shop").awaitProgress();
    }
  }

  /// The process ends, and another one is started, which cannot read the memory.
  @Test
  void aGuestWhoseMemoryDoesNotFitStartsAnew() throws Exception {
    try (RunningVm vm = connect()) {
      List<VmDisk> disks = vm.disks();
      vm.inside().takeWithMemory(disks, "small");
      startWith("160M");

      SwitchOutcome back = vm.inside().load(disks, "small");
      assertThat(back.memory()).isFalse();
      assertThat(back.troubles()).singleElement().asString().contains("was rebooted");
      assertThat(vm.inside().settle()).isTrue();
      vm.inside().forget();
      daemon.console("shop").awaitLine(BOOTS);
    } finally {
      startWith("128M");
    }
  }

  private static void startWith(String memory) throws IOException {
    daemon.virsh("destroy", "shop").ok();
    daemon.virsh("setmaxmem", "shop", memory, "--config").ok();
    daemon.virsh("setmem", "shop", memory, "--config").ok();
    daemon.virsh("start", "shop").ok();
  }

  /// libvirt goes on with an order whose sender was killed.
  @Test
  @Order(2)
  void recoveryWaitsForARevertOnItsWay() throws Exception {
    try (RunningVm vm = connect()) {
      List<VmDisk> disks = vm.disks();
      vm.inside().takeWithMemory(disks, "ordered");
      FutureTask<SwitchOutcome> order =
          new FutureTask<>(() -> {
            try (RunningVm other = connect()) {
              return other.inside().load(disks, "ordered");
            }
          });
      Thread.ofPlatform().start(order);
      // From then on the sender only waits, which to libvirt is as if it had been killed.
      while (!order.isDone() && vm.state() == VmState.RUNNING) {
        TimeUnit.MILLISECONDS.sleep(5);
      }

      assertThat(vm.inside().settle()).isTrue();

      assertThat(vm.state()).isEqualTo(VmState.RUNNING);
      assertThat(order.get().memory()).isTrue();
      vm.inside().forget();
      daemon.console("shop").awaitProgress();
    }
  }

  /// libvirt fails the query for a job that has no statistics.
  @Test
  void theJobOfADomainCanBeQueriedThroughoutARevert() throws Exception {
    try (RunningVm vm = connect();
        LibvirtConnection watch = LibvirtConnection.open(daemon.uri());
        LibvirtDomain domain = watch.domain("shop")) {
      List<VmDisk> disks = vm.disks();
      vm.inside().takeWithMemory(disks, "watched");
      for (int i = 0; i < 5; i++) {
        FutureTask<SwitchOutcome> load = new FutureTask<>(() -> vm.inside().load(disks, "watched"));
        Thread.ofPlatform().start(load);
        while (!load.isDone()) {
          assertThat(domain.migration().isOutgoing()).isFalse();
        }
        assertThat(load.get().memory()).isTrue();
        vm.inside().forget();
      }
    }
  }

  @Test
  void letsGoOfItsImagesAndStartsOnThemAgain() throws Exception {
    try (RunningVm vm = connect()) {
      List<VmDisk> disks = vm.disks();
      String before = stored();
      vm.inside().letGo(disks);
      assertThat(vm.state()).isEqualTo(VmState.OFF);
      assertThat(ImageUse.of(images.getFirst()).read()).isFalse();

      vm.inside().giveBack(List.of(back(disks.get(0))));
      assertThat(vm.state()).isEqualTo(VmState.OFF);
      vm.inside().giveBack(List.of(back(disks.get(1))));
      assertThat(vm.state()).isEqualTo(VmState.RUNNING);
      assertThat(stored()).isEqualTo(before);
      daemon.console("shop").awaitLine(BOOTS);

      daemon.virsh("destroy", "shop").ok();
      vm.inside().giveBack(List.of(back(disks.get(0))));
      assertThat(vm.state()).isEqualTo(VmState.OFF);
      daemon.virsh("start", "shop").ok();
    }
  }

  private static NewLayer back(VmDisk disk) {
    return new NewLayer(disk, disk.file(), UUID.randomUUID());
  }
}

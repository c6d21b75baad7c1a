// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.Varve;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/// Snapshots a running VM while it writes, reverts it, and resumes a clone of it.
final class VmStory {
  private static final String DISK = "main/kiosk";
  private static final int SOME = 10;

  private final Scene scene;
  private final Optional<Tool> qemu;

  VmStory(Scene scene, Optional<Tool> qemu) {
    this.scene = scene;
    this.qemu = qemu;
  }

  void tell() throws IOException {
    scene.narrator.scene("Snapshot and revert a running VM");
    if (qemu.isEmpty()) {
      scene.narrator.say(
          "skipped: qemu-system-x86_64 is not installed (Debian: apt-get install"
              + " qemu-system-x86)");
      return;
    }
    scene.quietly("disk", "create", DISK, "16M");
    boot(DiskAddress.parseDisk(DISK));
    Path disk = Path.of(scene.printed("disk", "path", DISK).getFirst());
    scene.narrator.command(
        "qemu-system-x86_64 -drive file=$(varve disk path kiosk) -qmp unix:$DIR/qmp ... &", "");
    try (DemoVm vm = DemoVm.start(qemu.get(), scene.folder, List.of(disk))) {
      count(vm);
      resumeClone(qemu.get());
    }
    scene.quietly("vm", "remove", "kiosk");
  }

  private void boot(DiskAddress disk) throws IOException {
    try (Varve varve = scene.engine();
        DiskSession session = varve.data().open(disk, true)) {
      session.write(0, ByteBuffer.wrap(TinyGuest.bootSector()));
      session.flush();
    }
  }

  private void count(DemoVm vm) throws IOException {
    scene.narrator.guest(
        "boots from the disk and counts orders, up to number " + vm.awaitMore(SOME), "");
    scene.varve("vm", "add", "kiosk", "--qmp", DemoVm.monitor(scene.folder).toString());
    scene.varve("vm", "snapshot", "kiosk@noon");
    int kept = number(DISK + "@noon");
    scene.narrator.guest(
        "has reached number %d; @noon contains number %d".formatted(vm.awaitMore(SOME), kept), "");
    long told = vm.told();
    scene.varve("vm", "revert", "kiosk@noon", "--restart", "--discard", "--yes");
    vm.awaitMore(SOME);
    int first = vm.firstBack(told);
    scene.verdicts.add(first == kept + 1, "the guest restarted and continued with number " + first);
  }

  private void resumeClone(Tool program) throws IOException {
    scene.narrator.scene("Start a clone from the running VM's memory");
    scene.varve("vm", "snapshot", "kiosk@warm", "--memory");
    int kept = number(DISK + "@warm");
    scene.quietly("vm", "clone", "kiosk@warm", "twin");
    scene.narrator.command("varve vm clone kiosk@warm twin", "");
    scene.narrator.say(
        "with libvirt, --resume does the following, and renews the guest's identity");
    scene.narrator.command(
        "qemu-system-x86_64 -drive file=$(varve disk path twin) -incoming defer ... &", "");
    Path folder = Files.createDirectory(scene.folder.resolve("twin"));
    Path disk = Path.of(scene.printed("disk", "path", "main/twin").getFirst());
    try (DemoVm twin = DemoVm.start(program, folder, List.of(disk), "-incoming", "defer")) {
      twin.awaitMonitor();
      scene.quietly("vm", "add", "twin", "--qmp", DemoVm.monitor(folder).toString());
      scene.varve("vm", "resume", "twin");
      int reached = twin.awaitMore(SOME);
      scene.verdicts.add(
          reached > kept,
          "the clone has counted from number %d to %d, without a boot".formatted(kept, reached));
    }
    scene.quietly("vm", "remove", "twin");
  }

  /// Reads the counter from a disk or snapshot.
  private int number(String state) throws IOException {
    Path raw = scene.folder.resolve("number.raw");
    scene.quietly("disk", "export", state, raw.toString(), "--format", "raw");
    try (var bytes = Files.newByteChannel(raw)) {
      ByteBuffer number = ByteBuffer.allocate(Short.BYTES).order(ByteOrder.LITTLE_ENDIAN);
      bytes.position(TinyGuest.NUMBER_AT).read(number);
      return number.getShort(0) & 0xffff;
    } finally {
      Files.delete(raw);
    }
  }
}

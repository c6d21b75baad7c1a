// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.vm.qmp.BlockNodes.Device;
import io.varve.vm.qmp.BlockNodes.Served;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// A disk of the server that a guest gets, or gives back, while it runs. What a call leaves that is
/// cut short, the next one takes away: a node that no device uses.
///
/// @param longest how long the guest is waited for until it lets go
record Plug(Monitor monitor, BlockNodes nodes, GivenDisk given, Duration longest) {
  private static final Duration BETWEEN_LOOKS = Duration.ofMillis(200);
  private static final int MAX_REMOVALS = 25;

  /// Returns the device.
  String in() throws VmException {
    Optional<Served> there = served();
    if (there.isPresent()) {
      return sameProtocol(there.get().disk());
    }
    Optional<VhostDisk> vhost = VhostDisk.find(monitor, given);
    if (vhost.isPresent()) {
      return sameProtocol(vhost.get().disk());
    }
    String file = deviceOfFile();
    if (file != null) {
      throw new VmException(
          "its guest has the disk's file open as %s, and a disk in use cannot be replaced"
              .formatted(file),
          "Shut the VM down, and start it with the options that 'varve attach' prints"
              + " without --vm.");
    }
    String node = GivenDisk.nodeOf(given.name());
    if (given.isVhost()) {
      VhostDisk.add(monitor, node, given.socket());
      return node;
    }
    closeUnused();
    open(node);
    try {
      new Slots(monitor).add(node);
    } catch (NoAnswerException e) {
      throw e;
    } catch (VmException e) {
      close(node);
      throw e;
    }
    return node;
  }

  private String sameProtocol(ServedDisk disk) throws VmException {
    if (disk.isVhost() != given.isVhost()) {
      throw new VmException(
          "its guest has the disk over the other protocol, as " + disk.device(),
          "Shut the VM down, and start it with the options that 'varve attach' prints"
              + " without --vm.");
    }
    return disk.device();
  }

  private Optional<Served> served() {
    return nodes.served().stream().filter(disk -> disk.comesFrom(given)).findFirst();
  }

  private @Nullable String deviceOfFile() {
    for (Path file : given.files()) {
      for (Device device : nodes.devices()) {
        if (BlockNodes.isSame(device.disk().file(), file)) {
          return device.disk().device();
        }
      }
    }
    return null;
  }

  private void open(String node) throws VmException {
    try {
      monitor.ask(
          "blockdev-add",
          "driver",
          "nbd",
          "node-name",
          node,
          "server",
          Json.object("type", "unix", "path", given.socket().toString()),
          "export",
          given.name(),
          "reconnect-delay",
          GivenDisk.PATIENCE_SECONDS,
          "discard",
          "unmap");
    } catch (RefusalException e) {
      String why = String.valueOf(e.getMessage());
      throw why.contains("Permission denied")
          ? new VmException(why, "Give QEMU's user access: start the server with --group GROUP.", e)
          : e;
    }
  }

  private void closeUnused() throws VmException {
    for (String node : given.nodes()) {
      close(node);
    }
  }

  private void close(String node) throws VmException {
    try {
      monitor.ask("blockdev-del", "node-name", node);
    } catch (RefusalException _) {
      // There is none, or a device uses it.
    }
  }

  /// Returns the device; null if the guest does not have it from the server.
  @Nullable String out() throws VmException {
    Optional<VhostDisk> vhost = VhostDisk.find(monitor, given);
    if (vhost.isPresent()) {
      return out(vhost.get());
    }
    Optional<Served> there = served();
    if (there.isEmpty()) {
      String file = deviceOfFile();
      if (file != null) {
        throw new VmException(
            "the guest has the disk's file open as %s, and not the server's disk".formatted(file),
            "Shut the VM down, then try again.");
      }
      closeUnused();
      return null;
    }
    String device = there.get().disk().device();
    // A guest that had to be given a disk runs without it.
    requirePossible(device, there.get().first() && !given.nodes().contains(device));
    order(device, there.get().path().replaceFirst("/virtio-backend$", ""));
    awaitRelease(device, () -> has(there.get().path()));
    List<String> used = there.get().nodes();
    removeBackEnd(() -> {
      ChainLook.letGo(monitor, used);
      return BlockNodes.of(monitor).nodes().stream().anyMatch(node -> used.contains(node.name()));
    });
    return device;
  }

  /// QEMU releases a device's back end a moment after the device has disappeared. If something else
  /// uses it, it stays connected, and the detach reports that.
  ///
  /// @param attempt tries to remove it, and holds if it is still there
  private void removeBackEnd(Presence attempt) throws VmException {
    for (int i = 0; attempt.holds() && i < MAX_REMOVALS; i++) {
      monitor.event(BETWEEN_LOOKS);
    }
  }

  private String out(VhostDisk disk) throws VmException {
    String device = disk.disk().device();
    requirePossible(device, disk.isFirst(monitor));
    order(device, disk.device().path());
    awaitRelease(device, () -> GuestDevices.of(monitor).contains(disk.device()));
    removeBackEnd(() -> !VhostDisk.removeUnused(monitor, disk.chardev()));
    return device;
  }

  private interface Presence {
    boolean holds() throws VmException;
  }

  private void awaitRelease(String device, Presence present) throws VmException {
    long end = System.nanoTime() + longest.toNanos();
    while (present.holds()) {
      if (System.nanoTime() > end) {
        throw new VmException(
            "the guest did not release " + device,
            "A guest that is booting or hung does not respond. Check it and try again, or"
                + " shut it down.");
      }
      // That of the device's end comes at once.
      monitor.event(BETWEEN_LOOKS);
    }
  }

  private void requirePossible(String device, boolean first) throws VmException {
    if (!monitor.isRunning()) {
      throw new VmException(
          "the VM is paused, so its guest cannot release " + device, "Resume it, then try again.");
    }
    if (first) {
      throw new VmException(
          device + " is the first disk of the VM, and its guest may run from it",
          "Shut the VM down, then try again.");
    }
  }

  private void order(String device, String path) throws VmException {
    try {
      monitor.ask("device_del", "id", path);
    } catch (RefusalException e) {
      // An earlier call may have asked the guest. QEMU shows a disk for a moment after its device.
      String why = String.valueOf(e.getMessage());
      if (!why.contains("in the process of unplug") && !why.contains("not found")) {
        throw new VmException(
            "the guest cannot release %s: %s".formatted(device, e.getMessage()),
            "Shut the VM down, then try again.",
            e);
      }
    }
  }

  private boolean has(String path) throws VmException {
    try {
      for (Answer device : monitor.ask("query-blockstats").parts("return")) {
        if (device.textOrNone("qdev").equals(path)) {
          return true;
        }
      }
    } catch (VmGoneException _) {
      // The disk went with the VM.
    }
    return false;
  }
}

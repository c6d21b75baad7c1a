// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// Makes a domain that runs write into new layers.
///
/// libvirt adds them to the VM, switches to them and thaws the guest by itself, also where Varve
/// ends meanwhile. It does not tell how long the guest stood: the pause of an outcome is zero.
record Switch(Domain domain, List<NewLayer> layers, SwitchOrder order) {
  private static final int FLAGS =
      LibvirtDomain.SNAPSHOT_NO_METADATA
          | LibvirtDomain.SNAPSHOT_REUSE_EXT
          | LibvirtDomain.SNAPSHOT_ATOMIC;

  SwitchOutcome run() throws VmException, LibvirtException {
    VmState before = domain.state();
    requirePossible(before);
    Definition running = domain.now();
    for (NewLayer layer : layers) {
      requireUnused(running, layer);
    }
    StoredDefinition stored = new StoredDefinition(domain);
    Definition settings = domain.calls().persistent() ? stored.read() : null;
    List<String> troubles = new ArrayList<>();
    int frozen = order.quiesce() ? domain.calls().fileSystems() : 0;
    try {
      domain.calls().snapshot(SnapshotXml.of(running, layers, order.memory()), flags());
    } catch (LibvirtException e) {
      requireSwitched(running, e);
      troubles.add(goOn(before, e));
    }
    try {
      stored.follow(layers, running, settings);
    } catch (LibvirtException e) {
      troubles.add(
          "The stored definition of '%s' names layers that may be merged away: %s."
              .formatted(domain.name(), e.getMessage()));
    }
    // libvirt deletes the memory where it meets an error after the switch.
    boolean memory = order.memory() != null && Files.exists(order.memory());
    return new SwitchOutcome(frozen, memory, Duration.ZERO, troubles);
  }

  private int flags() {
    int kind =
        order.memory() == null ? LibvirtDomain.SNAPSHOT_DISK_ONLY : LibvirtDomain.SNAPSHOT_LIVE;
    return FLAGS | kind | (order.quiesce() ? LibvirtDomain.SNAPSHOT_QUIESCE : 0);
  }

  private void requirePossible(VmState state) throws VmException {
    if (state == VmState.OFF) {
      throw new VmException(
          "'" + domain.name() + "' does not run", "Try again: its disks are free.");
    }
    if (order.quiesce()) {
      requireRunning(domain, state);
    }
    if (order.quiesce() && order.memory() != null) {
      throw new VmException(
          "libvirt does not keep the memory of a guest that is frozen",
          "Ask for one of the two: with its memory, a guest goes on where it was.");
    }
  }

  static void requireRunning(Domain domain, VmState state) throws VmException {
    if (state != VmState.RUNNING) {
      // Its agent would carry out the order later, and nobody would thaw the guest.
      throw new VmException(
          "'" + domain.name() + "' is paused: its guest cannot freeze its file systems",
          "Resume it, or do not ask the guest to freeze.");
    }
  }

  /// A layer that is handed over twice becomes its own base.
  private void requireUnused(Definition running, NewLayer layer) throws VmException {
    String device = layer.disk().device();
    if (running.disks().stream().anyMatch(disk -> disk.chain().contains(layer.file()))) {
      throw new VmException("'" + domain.name() + "' has " + layer.file() + " open already", "");
    }
    Optional<Path> file = running.disk(device).flatMap(DefinedDisk::file);
    if (!file.equals(Optional.of(layer.disk().file()))) {
      throw new VmException(
          "disk %s of '%s': expected %s, found %s"
              .formatted(
                  device,
                  domain.name(),
                  layer.disk().file(),
                  file.map(Path::toString).orElse("none")),
          "Try again: another program has changed the disk.");
    }
  }

  /// libvirt returns an error also where it switched all disks and only what comes after failed.
  private void requireSwitched(Definition running, LibvirtException e) throws VmException {
    Definition now;
    try {
      if (domain.state() == VmState.OFF) {
        throw new NoAnswerException("'" + domain.name() + "' ended: " + e.getMessage(), e);
      }
      now = domain.now();
    } catch (LibvirtException _) {
      throw new NoAnswerException("libvirt does not answer any more: " + e.getMessage(), e);
    }
    for (NewLayer layer : layers) {
      Optional<Path> file = now.disk(layer.disk().device()).flatMap(DefinedDisk::file);
      if (!file.equals(Optional.of(layer.file()))) {
        throw new VmException(
            "libvirt did not switch '" + domain.name() + "': " + e.getMessage(),
            new FileGuard(running).cure(e, layers),
            e);
      }
    }
  }

  /// Lets the guest run as it did, and returns what to tell of it.
  private String goOn(VmState before, LibvirtException e) {
    try {
      if (before == VmState.RUNNING && domain.state() == VmState.PAUSED) {
        domain.calls().resume();
      }
      if (order.quiesce()) {
        domain.calls().thaw();
      }
      return "libvirt met an error after the switch: " + e.getMessage() + ".";
    } catch (LibvirtException again) {
      return "The guest does not go on: " + again.getMessage() + ". See virsh resume, domfsthaw.";
    }
  }
}

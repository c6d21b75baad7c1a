// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.random.RandomGenerator;

/// Recovers a VM after an interrupted operation.
final class Mending {
  private final Monitor monitor;
  private final RandomGenerator chance;

  Mending(Monitor monitor, RandomGenerator chance) {
    this.monitor = monitor;
    this.chance = chance;
  }

  void run(List<NewLayer> unused, boolean thaw) throws VmException {
    if (thaw) {
      thaw();
    }
    BlockNodes nodes = new DriveSwap(monitor).recover();
    if (Mark.MEMORY.in(nodes).isPresent()) {
      Migration migration = new Migration(monitor);
      migration.cancel();
      migration.end(Mark.MEMORY.in(nodes).get().size());
    }
    if (Mark.RESET.in(nodes).isPresent()) {
      if (Exchange.hasBegun(nodes)) {
        GuestReset.run(monitor);
      }
      Mark.RESET.clear(monitor);
    }
    if (Mark.RESUME.in(nodes).isPresent()) {
      requireFiles(nodes);
      new Standstill(monitor).go();
    }
    for (NewLayer layer : unused) {
      // A refusal is passed on: the layer is in use, and its file must stay.
      NewNodes.closeUnused(monitor, nodes, layer);
    }
  }

  /// What a guest writes into a deleted file is lost.
  private static void requireFiles(BlockNodes nodes) throws VmException {
    for (BlockNodes.Device device : nodes.devices()) {
      if (device.disk().writable() && Files.notExists(device.disk().file())) {
        throw new VmException(
            "the VM is paused, and the file of its disk " + device.disk().device() + " is gone",
            "Quit QEMU and start it with the file that 'varve disk path' prints.");
      }
    }
  }

  private void thaw() {
    try {
      Path agent = AgentSocket.find(monitor).orElse(null);
      if (agent != null) {
        long number = chance.nextLong(1, 1L << 52);
        GuestFreeze.thaw(agent, number, monitor.patience().agent(), monitor.patience().agent());
      }
    } catch (VmException _) {
      // An agent that does not run has frozen nothing since the guest was started.
    }
  }
}

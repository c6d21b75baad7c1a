// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.util.ArrayList;
import java.util.List;

/// Replaces the contents of a VM's disks while it is paused, and resets it. A VM that was already
/// paused stays paused.
///
/// QEMU has no transaction for this. An interrupted restart is repeated with the same layers; until
/// then the VM carries [Mark#RESET].
final class Restart {
  private final Monitor monitor;
  private final DriveSwap drives;
  private final BlockNodes nodes;
  private final NewNodes opened;
  private final Standstill still;
  private final List<Device> devices = new ArrayList<>();
  private final List<String> replacements = new ArrayList<>();

  Restart(Monitor monitor) throws VmException {
    this.monitor = monitor;
    drives = new DriveSwap(monitor);
    nodes = drives.recover();
    opened = new NewNodes(monitor);
    still = new Standstill(monitor);
  }

  /// @param goes whether to resume the guest; otherwise [Mark#RESUME] stays
  void on(List<NewLayer> layers, boolean goes) throws VmException {
    // An earlier attempt may have reached some disks.
    open(layers.stream().filter(layer -> !nodes.has(layer)).toList());
    boolean resumes = Mark.RESUME.in(nodes).isPresent() || still.mark();
    if (resumes) {
      still.stop();
    }
    boolean begun = Exchange.hasBegun(nodes);
    if (!begun) {
      Exchange.mark(monitor, nodes, devices);
    }
    exchange(resumes, begun);
    GuestReset.run(monitor);
    Mark.RESET.clear(monitor);
    if (resumes && goes) {
      still.go();
    }
    drives.close(nodes, layers.stream().map(layer -> layer.disk().file()).toList());
    ChainLook.letGo(monitor, nodes);
  }

  private void open(List<NewLayer> layers) throws VmException {
    for (NewLayer layer : layers) {
      devices.add(nodes.require(layer.disk()));
    }
    Preconditions.requireReplaceable(monitor, nodes, devices);
    try {
      for (int i = 0; i < layers.size(); i++) {
        NewNodes.closeUnused(monitor, nodes, layers.get(i));
        replacements.add(opened.stack(DiskSettings.of(monitor, devices.get(i)), layers.get(i)));
      }
    } catch (VmException e) {
      opened.close(e);
      throw e;
    }
  }

  /// @param begun an earlier attempt has replaced some disks
  private void exchange(boolean resumes, boolean begun) throws VmException {
    for (int i = 0; i < devices.size(); i++) {
      Device device = devices.get(i);
      try {
        drives.swap(device.path(), device.root(), replacements.get(i));
      } catch (RefusalException e) {
        if (i > 0 || begun) {
          throw new NoAnswerException(
              "the VM is paused with only some of its disks reverted: " + e.getMessage(), e);
        }
        Mark.RESET.clear(monitor);
        if (resumes) {
          still.go();
        }
        opened.close(e);
        throw e;
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore.live;

import io.varve.engine.DiskSession;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.vm.relocate.Handover;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/// Moves the guest's writes from its overlays into the restored disks, and points the VM at these.
///
/// The file that the VM names for a device is the only one that counts. The target of an attempt
/// that did not reach the switch is discarded, so every attempt starts from the same state.
///
/// @param devices in the order of the overlays
public record OverlaySwitch(
    Context context, RestoreOverlays overlays, List<String> devices, VmSession runner, Host host) {
  /// The callbacks from the switch to its restore.
  public interface Host {
    /// Gives a disk an empty active layer on its snapshot, and returns that.
    Path reset(int disk) throws IOException;

    Path activeLayer(int disk);

    DiskSession open(int disk);

    /// Records that the guest is about to be paused, or is running again.
    void paused(boolean paused);
  }

  public void run() throws IOException {
    List<Path> files = runner.vm().disks().stream().map(VmDisk::file).toList();
    List<Integer> disks =
        IntStream.range(0, devices.size())
            .filter(i -> files.contains(overlays.file(i)))
            .boxed()
            .toList();
    if (runner.vm().state() == VmState.OFF) {
      for (int disk : disks) {
        copyAtRest(disk);
      }
    } else if (!disks.isEmpty()) {
      mirror(disks);
    }
  }

  private Handover prepare(int disk) throws IOException {
    return handover(disk, host.reset(disk));
  }

  private Handover handover(int disk, Path active) {
    return new Handover(
        context,
        overlays.poolDir(),
        overlays.id(),
        new Handover.Device(runner.name(), devices.get(disk), overlays.file(disk), active));
  }

  /// Ends the pause of the switch, unless libvirt has lost track of a pivot.
  public void resume() throws IOException {
    for (int disk = 0; disk < devices.size(); disk++) {
      handover(disk, host.activeLayer(disk))
          .requireAgreement(runner, "varve vm restore --resume " + runner.name());
    }
    if (runner.vm().state() == VmState.PAUSED) {
      runner.vm().resume();
    }
    host.paused(false);
  }

  private void copyAtRest(int disk) throws IOException {
    try (Qcow2Layer overlay = overlays.lock(disk)) {
      Handover handover = prepare(disk);
      try (DiskSession session = host.open(disk)) {
        RestoreOverlays.copy(overlay, session, context.progress("copy " + devices.get(disk)));
      }
      handover.complete(runner, false);
    }
  }

  private void mirror(List<Integer> disks) throws IOException {
    VmStorage storage = Handover.storageOf(runner);
    for (int disk : disks) {
      Handover.requireCopyable(runner, devices.get(disk));
    }
    List<Handover> handovers = new ArrayList<>();
    for (int disk : disks) {
      if (storage.copyOf(devices.get(disk)) != null) {
        storage.endCopy(devices.get(disk), false);
      }
      handovers.add(prepare(disk));
      // The start of a copy pauses the guest too.
      if (runner.vm().state() == VmState.RUNNING) {
        host.paused(true);
      }
      handovers.getLast().copy(runner, true);
    }
    // While the guest is paused both files are equal, so it does not matter which of them the
    // stored definition names if the host fails now.
    boolean running = runner.vm().state() == VmState.RUNNING;
    if (running) {
      host.paused(true);
      runner.vm().pause();
    }
    try {
      for (Handover handover : handovers) {
        handover.complete(runner, true);
      }
    } finally {
      if (running) {
        resume();
      }
    }
  }
}

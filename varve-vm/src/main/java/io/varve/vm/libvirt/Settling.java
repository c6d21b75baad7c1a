// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.words.ShellWord;
import java.util.List;

/// Waits for libvirt to finish a snapshot whose caller was killed. libvirt completes it or rolls it
/// back, and thaws and resumes the guest.
///
/// If libvirtd was also killed between adding a layer and switching to it, the layer stays open
/// until the VM stops.
record Settling(Domain domain) {
  private static final int TRIES = 600;
  private static final int PAUSE_MILLIS = 100;

  /// Waits until no snapshot is being taken or loaded.
  void await() throws VmException, LibvirtException {
    for (int tries = 0; domain.state() != VmState.OFF && domain.calls().takesSnapshot(); tries++) {
      if (tries == TRIES) {
        throw new VmException(
            "libvirt is still taking a snapshot of '" + domain.name() + "'",
            "Retry when it has finished: virsh domjobinfo " + ShellWord.of(domain.name()));
      }
      pause();
    }
  }

  void run(List<NewLayer> unused, boolean thaw) throws VmException, LibvirtException {
    await();
    Definition now = domain.now();
    for (NewLayer layer : unused) {
      if (now.disks().stream().anyMatch(disk -> disk.chain().contains(layer.file()))) {
        throw new VmException(
            "'" + domain.name() + "' uses " + layer.file(), "Shut the VM down and retry.");
      }
    }
    if (thaw && domain.state() == VmState.RUNNING) {
      thaw();
    }
  }

  private static void pause() throws VmException {
    try {
      Thread.sleep(PAUSE_MILLIS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new VmException("interrupted while waiting for libvirt's snapshot", "", e);
    }
  }

  private void thaw() throws LibvirtException {
    try {
      domain.calls().thaw();
    } catch (LibvirtException e) {
      // Without a running agent, the guest cannot have been frozen since it started.
      if (e.code() != LibvirtException.ARGUMENT_UNSUPPORTED
          && e.code() != LibvirtException.AGENT_UNRESPONSIVE) {
        throw e;
      }
    }
  }
}

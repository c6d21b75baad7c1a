// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.List;

/// Powers a domain off and starts it on other layers.
///
/// The definition changes while the domain is off, so recovery can tell from the layers that it
/// names how far this got.
record Restart(Domain domain, List<NewLayer> layers) {
  static void requireDefined(Domain domain) throws VmException, LibvirtException {
    if (!domain.calls().persistent()) {
      throw new VmException(
          "libvirt has no stored definition of '" + domain.name() + "' to start it from",
          "Define it with virsh define, or shut it down and revert without --restart.");
    }
  }

  void run() throws VmException, LibvirtException {
    requireDefined(domain);
    StoredDefinition stored = new StoredDefinition(domain);
    Definition running = domain.now();
    Definition old = stored.read();
    Definition next = stored.read();
    next.renewGenerationId();
    for (NewLayer layer : layers) {
      List<DefinedDisk> disks = StoredDefinition.disksOf(layer, next, running);
      if (disks.isEmpty()) {
        throw new VmException(
            "the stored definition of '%s' no longer has the file of disk %s"
                .formatted(domain.name(), layer.disk().device()),
            "Add the disk with virsh edit, or shut the VM down and revert without --restart.");
      }
      disks.forEach(disk -> disk.pointAt(layer.file()));
    }
    // An earlier call may have been interrupted here.
    if (domain.state() != VmState.OFF) {
      domain.calls().destroy();
    }
    try {
      stored.write(next);
      domain.calls().start();
    } catch (LibvirtException e) {
      startAsBefore(stored, old, e);
      throw new VmException(
          "libvirt refused the reverted disks, and '%s' was restarted on its previous ones: %s"
              .formatted(domain.name(), e.getMessage()),
          new FileGuard(running).cure(e, layers),
          e);
    }
  }

  private void startAsBefore(StoredDefinition stored, Definition old, LibvirtException why)
      throws NoAnswerException {
    try {
      stored.write(old);
      domain.calls().start();
    } catch (LibvirtException e) {
      e.addSuppressed(why);
      throw new NoAnswerException(
          "'%s' was stopped and failed to start: %s".formatted(domain.name(), why.getMessage()), e);
    }
  }
}

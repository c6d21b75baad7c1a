// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;

/// Starts a domain from saved memory, on the files that its disks have now.
///
/// It gets its stored definition, and libvirt compares that with the one in the memory's file. So
/// what differs is named before anything happens, and the domain is the same after its next start.
record MemoryStart(Domain domain, SavedMemory memory) {
  void run() throws VmException, LibvirtException {
    if (domain.state() != VmState.OFF) {
      throw new VmException(
          "'" + domain.name() + "' is running, so its memory cannot be replaced",
          "Shut it down and run 'varve vm revert' first.");
    }
    Definition next = new StoredDefinition(domain).read();
    // A stored one may stand for what the host had to offer at the start.
    next.takeProcessor(Definition.parse(memory.definition()));
    SavedImage.requireKnownEmulator(memory.file(), next);
    try {
      domain.connection().restore(memory.file(), next.xml());
    } catch (LibvirtException e) {
      if (domain.state() != VmState.OFF) {
        throw e;
      }
      throw new VmException(
          "libvirt cannot restore the memory of '%s': %s".formatted(domain.name(), e.getMessage()),
          "If the definition has changed since the snapshot, revert with --resume and"
              + " --restore-definition. Without its memory the guest boots: virsh start.",
          e);
    }
  }
}

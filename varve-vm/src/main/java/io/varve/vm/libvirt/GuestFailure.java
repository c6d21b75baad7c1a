// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmImages.Stop;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtState;
import java.util.Optional;

/// The ways in which a guest stops although nobody has asked for that.
enum GuestFailure {
  QEMU_CRASH("crashed"),
  PANIC("panicked"),
  DISK_ERROR("was paused by an I/O error");

  private final String verb;

  GuestFailure(String verb) {
    this.verb = verb;
  }

  static Optional<GuestFailure> of(Domain domain) throws LibvirtException, VmException {
    LibvirtState state = domain.calls().state();
    if (state == LibvirtState.SHUTOFF && LastStop.of(domain) == Stop.OTHER) {
      return Optional.of(QEMU_CRASH);
    }
    if (state == LibvirtState.CRASHED) {
      return Optional.of(PANIC);
    }
    return domain.calls().isPausedByDiskError() ? Optional.of(DISK_ERROR) : Optional.empty();
  }

  VmException duringRead(Domain domain) {
    DomainAddress address = new DomainAddress(domain.uri(), domain.name());
    return new VmException(
        "VM '%s' %s while its disks were read".formatted(domain.name(), verb),
        switch (this) {
          case QEMU_CRASH ->
              "Its log in libvirt has the cause. Start it again: " + address.virsh("start");
          case PANIC -> "Check its console, and restart it.";
          case DISK_ERROR -> "Check the storage of its disks, then run: " + address.virsh("resume");
        });
  }
}

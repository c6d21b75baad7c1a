// SPDX-License-Identifier: Apache-2.0

/// Drivers for programs that run disks: QEMU by its monitor, QEMU under libvirt.
@org.jspecify.annotations.NullMarked
module io.varve.vm {
  requires static transitive org.jspecify;
  requires io.varve.engine;
  requires io.varve.nbd;
  requires java.xml;
  requires tools.jackson.core;

  provides io.varve.engine.vm.VmLink with
      io.varve.vm.libvirt.LibvirtLink,
      io.varve.vm.qmp.QmpLink;
}

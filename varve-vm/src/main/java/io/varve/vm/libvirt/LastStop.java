// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtMigration;

/// Why a domain is off on this host, which shows whether it may be running on another.
enum LastStop {
  /// It was shut down, destroyed or saved here.
  REQUESTED,
  MIGRATED,
  /// It has crashed or never run here, or libvirt does not know.
  OTHER;

  static LastStop of(Domain domain) throws VmException, LibvirtException {
    if (domain.calls().migration().cause() == LibvirtMigration.Cause.MIGRATED) {
      return MIGRATED;
    }
    if (domain.calls().hasRun()) {
      return domain.calls().isStoppedOnRequest() ? REQUESTED : OTHER;
    }
    return switch (DomainLog.lastStop(domain.uri(), domain.name(), domain.calls().uuid())) {
      case "migrated" -> MIGRATED;
      case "shutdown", "destroyed", "saved" -> REQUESTED;
      default -> OTHER;
    };
  }
}

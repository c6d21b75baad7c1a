// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmImages.Stop;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtMigration;

/// Finds out why a domain is off on this host.
final class LastStop {
  private LastStop() {}

  static Stop of(Domain domain) throws VmException, LibvirtException {
    if (domain.calls().migration().cause() == LibvirtMigration.Cause.MIGRATED) {
      return Stop.MIGRATED;
    }
    if (domain.calls().hasRun()) {
      return domain.calls().isStoppedOnRequest() ? Stop.REQUESTED : Stop.OTHER;
    }
    return logged(domain.uri(), domain.name(), domain.calls().uuid());
  }

  static Stop logged(String uri, String domain, String uuid) throws VmException {
    return switch (DomainLog.lastStop(uri, domain, uuid)) {
      case "migrated" -> Stop.MIGRATED;
      case "shutdown", "destroyed", "saved" -> Stop.REQUESTED;
      default -> Stop.OTHER;
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.recovery.Restores;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;

/// Addresses the libvirt daemon of a restore.
final class RestoredDomain {
  private RestoredDomain() {}

  static String address(Restores.Spec spec, String domain) {
    return "libvirt:" + (spec.libvirt() == null ? "" : spec.libvirt() + "#") + domain;
  }

  static VmFactory.Summary summarize(Restores.Spec spec, String definition) throws VmException {
    return VmConnector.factory(address(spec, spec.name())).summarize(definition);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.tree.FreeNames;
import java.util.HashSet;

/// The name of a VM's domain, as its address last recorded it.
final class DomainName {
  private DomainName() {}

  static String of(RegisteredVm vm) {
    String address = vm.guestAddress();
    return address.substring(VmLinks.addressBeside(address, "").length());
  }

  /// True if a VM is named after its domain.
  static boolean isUsedBy(RegisteredVm vm) {
    String domain = of(vm);
    return vm.name().equals(domain) || vm.name().equals(FreeNames.derive(domain, new HashSet<>()));
  }
}

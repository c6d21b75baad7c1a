// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.vm.RunningVm;

/// A connection to a VM or server, held for one operation.
///
/// @param name the VM's name in the [VmCatalog], or the address if it is not a registered VM
public record VmSession(String name, RunningVm vm, Runnable onClose) implements AutoCloseable {
  /// True if this is a connection to `varve serve`, whose clients are the VMs.
  public boolean isServer() {
    return ServerAddress.is(name);
  }

  @Override
  public void close() {
    vm.close();
    onClose.run();
  }
}

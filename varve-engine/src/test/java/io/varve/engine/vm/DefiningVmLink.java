// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;

/// Reaches the [FakeVm]s as a hypervisor that stores definitions, which an intake requires.
public final class DefiningVmLink implements VmLink {
  @Override
  public String scheme() {
    return "defining";
  }

  @Override
  public boolean storesDefinitions() {
    return true;
  }

  @Override
  public RunningVm connect(String where) throws VmException {
    FakeVm vm = FakeVmLink.VMS.get(where);
    if (vm != null) {
      // Unlike a monitor, a daemon serves several clients.
      vm.connected = false;
    }
    return new FakeVmLink().connect(where);
  }

  @Override
  public List<String> addressesOf(long process) {
    return List.of();
  }

  @Override
  public String beside(String where, String name) {
    return name;
  }
}

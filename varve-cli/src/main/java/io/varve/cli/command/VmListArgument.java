// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.ResolveVmList;
import io.varve.api.vm.VmGroupOperations;
import io.varve.cli.UsageException;
import java.util.List;

/// An argument that names one VM, or several with commas between them.
record VmListArgument(List<String> vms) {
  static VmListArgument of(Session session, String text) {
    return of(session, text, false);
  }

  /// @param domains the command also accepts a libvirt domain that is not registered
  static VmListArgument of(Session session, String text, boolean domains) {
    return new VmListArgument(
        text.contains(",")
            ? session.call(VmGroupOperations.RESOLVE, new ResolveVmList(text, domains)).vms()
            : List.of(DomainNames.vm(session, text)));
  }

  boolean isList() {
    return vms.size() > 1;
  }

  /// The VM, if this is not a list.
  String single() {
    return vms.getFirst();
  }

  /// Refuses an option that has no meaning for a list.
  void refuse(boolean given, String option) {
    if (given && isList()) {
      throw new UsageException(
          option + " needs a single VM", "omit it, or run the command for each VM");
    }
  }
}

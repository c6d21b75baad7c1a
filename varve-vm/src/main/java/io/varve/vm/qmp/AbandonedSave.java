// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import java.util.List;

/// Cancels the save of a client that has died, and resumes the guest. The next command's recovery
/// begins with the same request, and deletes the file.
public final class AbandonedSave {
  private AbandonedSave() {}

  /// @param args the monitor's socket
  public static void main(String[] args) throws VmException {
    try (RunningVm vm = new QmpLink().connect(args[0])) {
      vm.recover(List.of(), false);
    }
  }
}

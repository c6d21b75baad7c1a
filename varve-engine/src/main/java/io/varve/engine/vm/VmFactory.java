// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.util.List;

/// Creates one VM from a stored definition. Each call uses its own connection to the hypervisor.
public interface VmFactory {
  /// What [#define] would change or drop. Changes nothing, and does not need the disks' files.
  ///
  /// @throws VmException if [#define] would refuse
  List<VmCloneChange> preview(NewVm vm) throws VmException;

  /// Copies the VM's files into place and stores its definition. If it is interrupted before the
  /// definition is stored, it can be repeated.
  ///
  /// @return what was changed or dropped
  /// @throws VmException if the name is taken, or if files would be replaced under a running VM
  List<VmCloneChange> define(NewVm vm) throws VmException;

  /// Starts the VM unless it is running or paused.
  void start() throws VmException;
}

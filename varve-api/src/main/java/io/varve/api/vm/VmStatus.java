// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("The run state of a VM.")
public enum VmStatus {
  /// The guest is running.
  RUNNING,
  /// The guest is paused; its disks are open.
  PAUSED,
  /// QEMU was started to resume from saved memory, and waits for it.
  WAITING,
  /// The VM is shut down.
  OFF,
  /// The VM does not answer.
  UNREACHABLE,
  /// The VM is not running, and its next start restores a libvirt managed save.
  SAVED
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// What a VM does.
public enum VmStatus {
  RUNNING,
  /// Its processors stand; its disks are open.
  PAUSED,
  /// It was started to go on from saved memory, and waits for [io.varve.engine.Vms#resume].
  WAITING,
  OFF,
  /// It does not answer, or nothing runs at its address.
  UNREACHABLE,
  /// It is not running, and its next start restores saved memory (`virsh managedsave`).
  SAVED
}

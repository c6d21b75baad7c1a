// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

/// Whether a VM runs on this host, and if not, why.
public enum VmPower {
  /// QEMU has its disks open. The guest may be paused.
  RUNNING,
  /// Its guest or an administrator has stopped it.
  STOPPED,
  /// It has crashed, has failed to start, or is off for an unknown reason.
  LOST,
  /// Its guest has left for another host.
  MIGRATED,
  /// The hypervisor has no such VM.
  UNDEFINED
}

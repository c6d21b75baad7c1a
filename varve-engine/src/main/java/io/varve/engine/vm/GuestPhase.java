// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// The state of a guest with respect to live migration.
public enum GuestPhase {
  /// Its hypervisor has no process for it.
  OFF,
  /// A process is starting, or is waiting for the guest's memory.
  INCOMING,
  /// Its memory is being transferred. libvirt reports this on both hosts.
  MIGRATING,
  /// It has been migrated away. The process of plain QEMU still exists.
  DEPARTED,
  RUNNING,
  PAUSED;

  /// True if this hypervisor has the complete guest, and no migration is in progress.
  public boolean isResident() {
    return this == RUNNING || this == PAUSED;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;

@Doc("What a schedule applies to.")
public enum ScheduleScope {
  /// The disks of a pool that have no closer schedule.
  POOL,
  /// One disk.
  DISK,
  /// All disks of a VM, atomically.
  VM
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import org.jspecify.annotations.Nullable;

/// Where the disks of a VM are, and what follows from that.
public enum DiskPlacement {
  /// Its disks are in pools, if it has any.
  ADOPTED,

  /// Its disks stay in place, and each snapshot reads them into [Mirrors].
  MIRRORED,

  /// Its disks stay in place, and are read straight into repositories.
  DIRECT;

  public static DiskPlacement of(Mirrors.@Nullable Settings settings) {
    return settings == null ? ADOPTED : settings.direct() ? DIRECT : MIRRORED;
  }

  /// True if the VM runs on images outside the pools.
  public boolean isInPlace() {
    return this != ADOPTED;
  }

  /// The command that creates a new VM from an earlier state of this one.
  public String copyCommand(String vm) {
    return (this == DIRECT
            ? "varve vm restore repo::NAME/%s@BACKUP --as NEW-NAME --pool POOL"
            : "varve vm clone %s@SNAPSHOT NEW-NAME --full --pool POOL")
        .formatted(vm);
  }

  /// Where a read of a disk in place leaves its data on this host.
  String hostCopy() {
    return this == DIRECT ? "the scratch file of its read" : "its mirror";
  }
}

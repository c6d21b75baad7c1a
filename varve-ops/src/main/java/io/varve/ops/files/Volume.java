// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.files.GuestVolume;
import io.varve.ops.files.PartitionTable.Partition;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// A partition or a logical volume.
///
/// @param disk for a logical volume, the first disk of its volume group
/// @param partition null for a logical volume
/// @param names those by which an fstab can refer to it, as [DeviceNames#normalize] returns them
record Volume(
    GuestDisks.Disk disk,
    @Nullable Partition partition,
    Content content,
    GuestVolume view,
    Set<String> names) {
  boolean isReadable() {
    return view.problem() == null && content != Content.LVM;
  }

  boolean needsAppliance() {
    return partition == null || content.needsAppliance();
  }

  /// The field of a request that selects it.
  String option() {
    return partition == null
        ? "`volume` " + view.logicalVolume()
        : "`partition` " + view.partition();
  }
}

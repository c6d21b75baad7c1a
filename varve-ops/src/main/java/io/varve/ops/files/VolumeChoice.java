// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.files.PartitionTable.Partition;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The volume that a caller asks for. With both fields null, the default is used.
///
/// @param logicalVolume `VG/LV`
public record VolumeChoice(@Nullable Integer partition, @Nullable String logicalVolume) {
  public boolean isDefault() {
    return partition == null && logicalVolume == null;
  }

  /// Returns the supported partitions that match. An LVM partition represents its logical volumes.
  ///
  /// If no root file system is found, primary ext partitions come before primary NTFS partitions,
  /// and those before the rest. Scripts rely on this order.
  List<Partition> candidates(List<Partition> all) {
    List<Predicate<Partition>> preferences;
    if (logicalVolume != null) {
      preferences = List.of(each -> each.content() == Content.LVM);
    } else if (partition != null) {
      int wanted = partition;
      preferences =
          List.of(each -> each.number() == wanted, each -> each.slot() == wanted && wanted > 0);
    } else {
      preferences =
          List.of(
              each -> !each.logical() && each.content() == Content.EXT,
              each -> !each.logical() && each.content() == Content.NTFS,
              each ->
                  Set.of(Content.EXT, Content.NTFS, Content.XFS, Content.LVM)
                      .contains(each.content()),
              // Beside other partitions, FAT is only the firmware's.
              each -> !each.content().isFat() || all.size() == 1);
    }
    for (Predicate<Partition> preference : preferences) {
      List<Partition> found = all.stream().filter(preference).toList();
      if (!found.isEmpty()) {
        return found.stream().filter(each -> each.content().isSupported()).toList();
      }
    }
    return List.of();
  }
}

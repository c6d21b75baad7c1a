// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.files;

import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// A partition or an LVM logical volume of a guest disk.
///
/// @param partition its number; null for a logical volume
/// @param logicalVolume `VG/LV`; null for a partition
/// @param type such as `ext`, `XFS`, `LVM` or `unknown`
/// @param problem why it cannot be read; null if it can
public record Volume(
    @Nullable Integer partition,
    @Nullable String logicalVolume,
    String type,
    @Nullable String problem) {
  static final String UNSUPPORTED = "not supported";

  static Volume of(PartitionTable.Partition partition) {
    Content content = partition.content();
    return new Volume(
        partition.number(), null, content.label, content.isSupported() ? null : UNSUPPORTED);
  }

  /// For example, `2 (ext)` or `vg/swap (swap, not supported)`.
  public String describe() {
    return "%s (%s%s)"
        .formatted(
            partition == null ? logicalVolume : partition,
            type,
            problem == null ? "" : ", " + problem);
  }

  public static String describe(List<Volume> volumes) {
    return volumes.stream().map(Volume::describe).collect(Collectors.joining(", "));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import io.varve.api.Doc;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

@Doc("A partition or an LVM logical volume.")
public record GuestVolume(
    @Doc("Its number; null for a logical volume.") @Nullable Integer partition,
    @Doc("VG/LV; null for a partition.") @Nullable String logicalVolume,
    @Doc("Such as `ext`, `XFS`, `NTFS`, `LVM` or `unknown`.") String type,
    @Doc("Why it cannot be read.") @Nullable String problem) {
  /// For example, `2 (ext)` or `vg/swap (swap, not supported)`.
  public String describe() {
    return "%s (%s%s)"
        .formatted(
            partition == null ? logicalVolume : partition,
            type,
            problem == null ? "" : ", " + problem);
  }

  public static String describe(List<GuestVolume> volumes) {
    return volumes.stream().map(GuestVolume::describe).collect(Collectors.joining(", "));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

@Doc("A partition or an LVM logical volume.")
public record GuestVolume(
    @Doc("Its number; null for a logical volume.") @Nullable Integer partition,
    @Doc("VG/LV; null for a partition.") @Nullable String logicalVolume,
    @Doc("Such as `ext`, `XFS`, `Btrfs`, `FAT`, `NTFS`, `LVM` or `unknown`.") String type,
    @Doc("Why it cannot be read.") @Nullable String problem,
    @Doc("The disk of a partition; present if several disks were read.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String disk) {
  /// For example, `2 (ext)` or `vg/swap (swap, not supported)`.
  public String describe() {
    return "%s%s (%s%s)"
        .formatted(
            partition == null ? logicalVolume : partition,
            disk == null ? "" : " of " + disk,
            type,
            problem == null ? "" : ", " + problem);
  }

  public static String describe(List<GuestVolume> volumes) {
    return volumes.stream().map(GuestVolume::describe).collect(Collectors.joining(", "));
  }
}

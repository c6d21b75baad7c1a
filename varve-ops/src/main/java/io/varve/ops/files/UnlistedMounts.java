// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.files.GuestVolume;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/// Finds the volumes that the guest may mount although its fstab does not list them.
record UnlistedMounts(GuestTree tree) {
  private static final Set<String> OF_KERNEL = Set.of("/proc", "/sys", "/dev", "/run");

  /// systemd mounts the EFI system partition here without any configuration.
  private static final Set<String> OF_FIRMWARE = Set.of("/efi", "/boot", "/boot/efi");

  private static final Set<Content> DATA =
      Set.of(Content.EXT, Content.XFS, Content.BTRFS, Content.LUKS, Content.RAID);

  /// Refuses an empty directory that is likely to be a mount point.
  ///
  /// @param directory its canonical path
  void refuse(String directory, List<ConfiguredMounts.Mount> configured) throws IOException {
    if (OF_KERNEL.contains(directory)) {
      throw ApiException.usage(
          directory + " exists only in the guest's memory", "read it in the running guest");
    }
    String cure = "select a volume with `partition` or `volume`, and give the path within it";
    for (ConfiguredMounts.Mount mount : configured) {
      if (mount.contains(directory)) {
        throw ApiException.usage(
            mount.describe(), "read a network share at its source, or " + cure);
      }
    }
    List<Volume> unlisted = unlisted(tree.volumes().all());
    unlisted.removeIf(each ->
        each.content().isFat() ? !OF_FIRMWARE.contains(directory) : !DATA.contains(each.content()));
    if (!unlisted.isEmpty()) {
      throw ApiException.usage(
          "%s is empty, but may be the mount point of a volume that the guest's fstab does not identify: %s"
              .formatted(directory, describe(unlisted)),
          cure);
    }
  }

  /// Any of these volumes may be mounted anywhere, or be the root that the guest really boots. This
  /// does not start the appliance, so a physical volume may represent its logical volumes.
  Optional<String> warning() {
    Volume root = tree.root().volume();
    List<Volume> known = tree.volumes().known();
    List<Volume> unlisted = unlisted(known);
    unlisted.removeIf(each ->
        switch (each.content()) {
          case SWAP -> true;
          case LVM -> known.stream().anyMatch(other -> other.partition() == null);
          // The firmware's partitions, and cloud-init's seed.
          case FAT, FAT32, UNKNOWN ->
              each.disk().equals(root.disk())
                  || each.partition() == null
                  || each.names().stream().anyMatch("LABEL=cidata"::equalsIgnoreCase);
          default -> false;
        });
    // Windows has drive letters instead.
    return unlisted.isEmpty() || root.content() == Content.NTFS
        ? Optional.empty()
        : Optional.of(
            "the root is volume %s; not read, and possibly mounted outside its fstab: %s"
                .formatted(root.view().describe(), describe(unlisted)));
  }

  private List<Volume> unlisted(List<Volume> among) {
    List<Volume> unlisted = new ArrayList<>(among);
    unlisted.remove(tree.root().volume());
    tree.mounts().values().forEach(entry -> unlisted.removeAll(tree.matches(entry, among)));
    return unlisted;
  }

  private static String describe(List<Volume> volumes) {
    return GuestVolume.describe(volumes.stream().map(Volume::view).toList());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.files.GuestVolume;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;

/// Refuses an empty directory that may be a mount point although the guest's fstab does not list
/// it.
record UnlistedMounts(GuestTree tree) {
  private static final Set<String> OF_KERNEL = Set.of("/proc", "/sys", "/dev", "/run");

  /// systemd mounts the EFI system partition here without any configuration.
  private static final Set<String> OF_FIRMWARE = Set.of("/efi", "/boot", "/boot/efi");

  private static final Set<Content> DATA =
      Set.of(Content.EXT, Content.XFS, Content.BTRFS, Content.LUKS, Content.RAID);

  /// @param directory the canonical path of an empty directory
  void refuse(String directory) throws IOException {
    if (directory.isEmpty() || tree.mounts().containsKey(directory)) {
      return;
    }
    if (OF_KERNEL.contains(directory)) {
      throw ApiException.usage(
          directory + " exists only in the guest's memory", "read it in the running guest");
    }
    String cure = "select a volume with `partition` or `volume`, and give the path within it";
    String unit = "/etc/systemd/system/" + unitName(directory);
    if (tree.existing(unit).isPresent()) {
      throw ApiException.usage(
          "the guest mounts another file system at %s; see its %s".formatted(directory, unit),
          cure);
    }
    List<Volume> all = tree.volumes().all();
    List<Volume> unlisted = new ArrayList<>(all);
    unlisted.remove(tree.root().volume());
    tree.mounts().values().forEach(entry -> unlisted.removeAll(tree.matches(entry, all)));
    unlisted.removeIf(each ->
        each.content().isFat() ? !OF_FIRMWARE.contains(directory) : !DATA.contains(each.content()));
    if (!unlisted.isEmpty()) {
      throw ApiException.usage(
          "%s is empty, but may be the mount point of a volume that the guest's fstab does not identify: %s"
              .formatted(
                  directory, GuestVolume.describe(unlisted.stream().map(Volume::view).toList())),
          cure);
    }
  }

  /// As `systemd-escape --path --suffix=mount`.
  private static String unitName(String directory) {
    return Pattern.compile("^\\.|[^\\w:./]")
            .matcher(GuestFile.raw(directory.substring(1)))
            .replaceAll(each -> "\\\\x%02x".formatted((int) each.group().charAt(0)))
            .replace('/', '-')
        + ".mount";
  }
}

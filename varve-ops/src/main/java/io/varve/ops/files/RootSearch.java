// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.ops.Problems;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Finds a guest's root file system. It goes disk by disk, and tries ext and NTFS partitions before
/// it boots the appliance.
///
/// A root is confirmed by an fstab that mounts this very volume at `/`, which distinguishes it from
/// its copies and Btrfs snapshots. Without one, the only volume with an operating system is taken.
final class RootSearch {
  private final VolumeOpener volumes;
  private final Set<String> warnings;
  private final List<Location> confirmed = new ArrayList<>();
  private final List<Location> possible = new ArrayList<>();
  private final List<String> failures = new ArrayList<>();

  /// @param warnings receives what could not be searched, unless a root is confirmed
  RootSearch(VolumeOpener volumes, Set<String> warnings) {
    this.volumes = volumes;
    this.warnings = warnings;
  }

  /// @throws ApiException if there are several
  Optional<Location> find(List<GuestDisks.Disk> disks) {
    for (GuestDisks.Disk disk : disks) {
      search(disk, each -> each.partition() != null && each.content() == Content.EXT);
      search(disk, each -> each.content() == Content.NTFS);
      search(disk, each -> each.content() == Content.LVM);
      search(disk, each -> each.isReadable() && each.needsAppliance() && !each.content().isFat());
    }
    if (confirmed.isEmpty()) {
      warnings.addAll(failures);
    }
    List<Location> roots = confirmed.isEmpty() ? possible : confirmed;
    if (roots.size() > 1) {
      throw ApiException.usage(
          roots.stream()
              .map(each -> (each.volume().view().describe() + " " + each.path()).strip())
              .collect(
                  Collectors.joining(", ", "the snapshot has several root file systems: ", "")),
          "select one with " + volumes.options(roots.stream().map(Location::volume).toList()));
    }
    return roots.stream().findFirst();
  }

  /// Like [#find], without the appliance. Empty also if there are several.
  Optional<Location> findOnExt(List<GuestDisks.Disk> disks) {
    disks.forEach(
        disk -> search(disk, each -> each.content() == Content.EXT && !each.needsAppliance()));
    List<Location> roots = confirmed.isEmpty() ? possible : confirmed;
    return roots.size() == 1 ? Optional.of(roots.getFirst()) : Optional.empty();
  }

  private void search(GuestDisks.Disk disk, Predicate<Volume> filter) {
    if (!confirmed.isEmpty()) {
      return;
    }
    for (Volume volume : volumes.known()) {
      try {
        if (volume.disk().equals(disk) && filter.test(volume)) {
          inspect(volume);
        }
      } catch (IOException | ApiException e) {
        Problem problem = Problems.of(e);
        failures.add(
            "volume %s was not searched for the root file system: %s%s"
                .formatted(
                    volume.view().describe(),
                    problem.detail(),
                    problem.cure() == null ? "" : "; " + problem.cure()));
      }
    }
  }

  private void inspect(Volume volume) throws IOException {
    if (volume.content() == Content.LVM) {
      // The next search covers its logical volumes.
      volumes.all();
      return;
    }
    VolumeOpener.Opened opened = volumes.open(volume);
    for (String path : opened.subvolumes().possibleRoots()) {
      Location top = new Location(volume, opened, path);
      GuestTree tree = new GuestTree(volumes, top);
      if (volume.content() == Content.NTFS) {
        if (tree.existing("/Windows/System32").isPresent()) {
          confirmed.add(top);
        }
      } else if (tree.fstab().stream().anyMatch(entry -> mountsAsRoot(entry, top))) {
        confirmed.add(top);
      } else if (tree.existing("/etc/fstab").isPresent()
          || tree.existing("/etc/os-release").isPresent()) {
        possible.add(top);
      }
    }
  }

  private static boolean mountsAsRoot(FstabEntry entry, Location top) {
    return entry.point().equals("/")
        && (entry.names(top.volume()) || entry.kernelDisk(top.volume()).isPresent())
        && top.opened().subvolumes().of(entry).equals(Optional.of(top.path()));
  }
}

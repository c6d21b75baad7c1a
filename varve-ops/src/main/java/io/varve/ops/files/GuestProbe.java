// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.engine.DiskAddress;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/// Looks for files in a guest's root file system, if that is quick: on ext2, ext3 or ext4, which
/// need no appliance.
public final class GuestProbe {
  private GuestProbe() {}

  /// Returns those of the paths that exist; empty if there is no such root, or it cannot be read.
  public static Optional<Set<String>> find(
      OperationContext context, DiskAddress snapshot, List<String> paths) {
    VolumeChoice choice = new VolumeChoice(null, null);
    try (GuestDisks disks = new GuestDisks(context, choice)) {
      disks.open(snapshot.pool(), snapshot.disk(), Objects.requireNonNull(snapshot.snapshot()));
      try (VolumeOpener volumes = new VolumeOpener(disks, choice, context.environment())) {
        Optional<Location> root = new RootSearch(volumes, new HashSet<>()).findOnExt(disks.named());
        if (root.isEmpty()) {
          return Optional.empty();
        }
        GuestTree tree = new GuestTree(volumes, root.get());
        Set<String> found = new HashSet<>();
        for (String path : paths) {
          tree.existing(path).ifPresent(_ -> found.add(path));
        }
        return Optional.of(found);
      }
    } catch (IOException | ApiException e) {
      context.warn("the guest's files were not checked: " + Problems.of(e).detail());
      return Optional.empty();
    }
  }
}

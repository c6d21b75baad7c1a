// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.util.List;
import java.util.Map;
import java.util.Optional;

/// The subvolumes of a Btrfs file system that is mounted at its top level.
///
/// @param paths by ID, each with a leading slash; the top level has the empty path
record Subvolumes(Map<String, String> paths, String defaultId) {
  static final String TOP_LEVEL = "5";

  /// For all other file systems.
  static final Subvolumes NONE = new Subvolumes(Map.of(TOP_LEVEL, ""), TOP_LEVEL);

  /// The one that an entry mounts; empty if it does not exist.
  Optional<String> of(FstabEntry entry) {
    Optional<String> path = entry.option("subvol").map(name -> GuestTree.normalize("/" + name));
    if (path.isPresent()) {
      return path.filter(paths::containsValue);
    }
    String id = entry.option("subvolid").orElse(defaultId);
    return Optional.ofNullable(paths.get(id.equals("0") ? TOP_LEVEL : id));
  }

  /// Snapper and Timeshift keep hundreds of copies of the root, but in deeper directories.
  List<String> possibleRoots() {
    return paths.values().stream()
        .filter(path -> path.equals(paths.get(defaultId)) || path.split("/", -1).length <= 3)
        .sorted()
        .toList();
  }
}

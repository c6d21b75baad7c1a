// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/// Identifies file systems, to tell whether a copy would be lost with its original. It caches the
/// results, and is for one thread and one request.
public final class FileSystemIds {
  /// By device number.
  private final Map<Object, String> known = new HashMap<>();

  /// Empty for a block device, a network disk, a missing file, and one that cannot be examined.
  public Optional<String> of(String location) {
    Path path = location.startsWith("/") ? Path.of(location) : null;
    if (path == null || !(Files.isRegularFile(path) || Files.isDirectory(path))) {
      return Optional.empty();
    }
    try {
      Object device = Files.getAttribute(path, "unix:dev");
      if (!known.containsKey(device)) {
        known.put(device, identity(path, device));
      }
      return Optional.ofNullable(known.get(device));
    } catch (IOException _) {
      return Optional.empty();
    }
  }

  /// Each btrfs subvolume and ZFS dataset has a device number of its own.
  private static String identity(Path path, Object device) throws IOException {
    FileStore store = Files.getFileStore(path);
    return switch (store.type()) {
      case "btrfs" -> store.name();
      case "zfs" -> "zfs " + store.name().replaceFirst("/.*", "");
      default -> device.toString();
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import io.varve.engine.file.MountInfo;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// A mounted file system, as `/proc/self/mountinfo` lists it.
///
/// @param options those of the file system; an option without a value maps to an empty string
record Mount(Path point, String type, String source, Map<String, String> options) {

  /// The mount that contains a directory; null in a chroot that has no entry for its root.
  static @Nullable Mount of(Path directory) throws IOException {
    return ofRealPath(directory.toRealPath());
  }

  /// Does not access the directory's file system, which may hang.
  static @Nullable Mount ofRealPath(Path directory) throws IOException {
    return find(MountInfo.read(), directory);
  }

  static @Nullable Mount find(String mountinfo, Path directory) {
    String found = MountInfo.line(mountinfo, directory).orElse(null);
    if (found == null) {
      return null;
    }
    String[] fileSystem = found.substring(found.indexOf(" - ") + 3).split(" ", -1);
    Map<String, String> options = new HashMap<>();
    for (String option : fileSystem[fileSystem.length - 1].split(",")) {
      String[] pair = option.split("=", 2);
      options.put(pair[0], pair.length == 2 ? pair[1] : "");
    }
    return new Mount(Path.of(MountInfo.point(found)), fileSystem[0], fileSystem[1], options);
  }

  /// A path as the kernel's mount tables and `/etc/fstab` write it.
  static String escape(Path path) {
    return path.toString()
        .replace("\\", "\\134")
        .replace(" ", "\\040")
        .replace("\t", "\\011")
        .replace("\n", "\\012");
  }
}

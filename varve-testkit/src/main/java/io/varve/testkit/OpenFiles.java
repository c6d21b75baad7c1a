// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Finds leaked file descriptors.
public final class OpenFiles {
  private OpenFiles() {}

  /// The files below a directory that this process has open, including deleted ones.
  public static List<Path> below(Path directory) throws IOException {
    List<Path> open = new ArrayList<>();
    try (var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path descriptor : descriptors) {
        try {
          open.add(Files.readSymbolicLink(descriptor));
        } catch (NoSuchFileException _) {
          // Another thread has just closed it.
        }
      }
    }
    return open.stream().filter(file -> file.startsWith(directory)).toList();
  }
}

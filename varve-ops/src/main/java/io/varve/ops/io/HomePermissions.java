// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.io;

import io.varve.ops.Problems;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;

/// Makes the logs and records of a home private that 0.4.0 and earlier created under the umask.
/// They have the fields of requests, the names of guest files and the arguments of operations.
public final class HomePermissions {
  private static final List<String> PRIVATE =
      List.of("audit", "intents", "serve.log", "cluster/etcd");
  private static final String MODE = "unix:mode";
  private static final int NOT_OWNER = 0077;

  private HomePermissions() {}

  /// @param warnings receives each failure, which does not stop the caller's work
  public static void restrict(Path home, Consumer<String> warnings) {
    for (String name : PRIVATE) {
      Path path = home.resolve(name);
      try {
        if (Files.exists(path) && restrict(path) && Files.isDirectory(path)) {
          restrictEntries(path);
        }
      } catch (IOException e) {
        warnings.accept("%s cannot be made private: %s".formatted(path, Problems.of(e).detail()));
      }
    }
  }

  private static void restrictEntries(Path folder) throws IOException {
    try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
      for (Path file : files) {
        try {
          if (Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
            restrict(file);
          }
        } catch (NoSuchFileException _) {
          // Another process has just deleted it.
        }
      }
    }
  }

  /// Returns false if it was private already.
  private static boolean restrict(Path path) throws IOException {
    int mode = (int) Files.getAttribute(path, MODE) & 07777;
    if ((mode & NOT_OWNER) == 0) {
      return false;
    }
    Files.setAttribute(path, MODE, mode & ~NOT_OWNER);
    return true;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Where the next server copies unflushed writes before it puts them back: see [LeftWrites].
///
/// @param sockets their folder comes first. It lies in memory, and may be small
/// @param home takes what is too large for that
record CopyPlaces(Path sockets, Path home) {
  private static final String COPIED = ".copied";
  private static final String PART = ".part";

  private List<Path> copies(String key) {
    return List.of(sockets.resolve(key + COPIED), home.resolve(key + COPIED));
  }

  /// Where a copy lies until it is whole.
  static Path part(Path copy) {
    return copy.resolveSibling(copy.getFileName() + PART);
  }

  /// The whole copy of a disk's writes, or null if there is none.
  @Nullable Path find(String key) {
    return copies(key).stream().filter(Files::exists).findFirst().orElse(null);
  }

  /// The place for a new copy. It leaves half of the room in memory to other programs.
  Path choose(String key, long bytes) throws IOException {
    delete(key);
    if (bytes <= free(sockets) / 2) {
      return copies(key).getFirst();
    }
    if (bytes <= free(home)) {
      return copies(key).getLast();
    }
    if (bytes <= free(sockets)) {
      return copies(key).getFirst();
    }
    throw new IOException(
        "it needs %d MiB in %s or %s. Free that much, then start the server again"
            .formatted(Math.ceilDiv(bytes, 1 << 20), home, sockets));
  }

  /// Bytes that a copy could take now.
  long room() {
    return Math.max(free(sockets), free(home));
  }

  private static long free(Path folder) {
    return folder.toFile().getUsableSpace();
  }

  /// Deletes the copies that a failure of the host has left in the home. Called when no disk has
  /// writes to be put back.
  void deleteAll() throws IOException {
    try (var left = Files.newDirectoryStream(home, "*" + COPIED + "{," + PART + "}")) {
      for (Path copy : left) {
        Files.deleteIfExists(copy);
      }
    }
  }

  /// A copy that outlived its notes would be put back after the next kill, over newer data.
  void delete(String key) throws IOException {
    for (Path copy : copies(key)) {
      Files.deleteIfExists(copy);
      Files.deleteIfExists(part(copy));
    }
  }
}

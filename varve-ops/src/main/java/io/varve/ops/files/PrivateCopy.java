// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.varve.api.ApiException;
import io.varve.ffi.ExtendedAttributes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/// Keeps copies of guest files from the host's other users. The guest's modes cannot: its user IDs
/// belong to other people here, and a file may have relied on an ACL or on a closed parent.
final class PrivateCopy {
  private PrivateCopy() {}

  /// Checks a new directory for copies, and keeps them from inheriting a default ACL.
  ///
  /// @throws ApiException if other users can enter it
  static void prepare(Path staging) throws IOException {
    if (((int) Files.getAttribute(staging, "unix:mode") & 077) != 0) {
      throw ApiException.usage(
          "the file system of %s has no permissions that keep other users out"
              .formatted(staging.getParent()),
          "copy the files to another file system");
    }
    ExtendedAttributes.remove(
        RawPaths.bytes(RawPaths.text(staging)), RawPaths.bytes(PosixAcl.DEFAULT));
  }

  /// Gives everything in a private directory its owner and group, and mode 0600, or 0700 for a
  /// directory or a program.
  static void restrict(Path staging) throws IOException {
    restrict(staging, Files.readAttributes(staging, "unix:uid,gid"));
  }

  private static void restrict(Path directory, Map<String, Object> owner) throws IOException {
    for (Path file : MountedFiles.children(directory)) {
      Map<String, Object> found = Files.readAttributes(file, "unix:mode,uid,gid", NOFOLLOW_LINKS);
      for (var id : owner.entrySet()) {
        if (!id.getValue().equals(found.get(id.getKey()))) {
          Files.setAttribute(file, "unix:" + id.getKey(), id.getValue(), NOFOLLOW_LINKS);
        }
      }
      int mode = (int) found.getOrDefault("mode", 0);
      switch (GuestFile.Kind.of(mode)) {
        case FOLDER -> {
          Files.setAttribute(file, "unix:mode", 0700);
          restrict(file, owner);
        }
        case FILE -> Files.setAttribute(file, "unix:mode", 0600 | (mode & 0100));
        default -> {}
      }
    }
  }
}

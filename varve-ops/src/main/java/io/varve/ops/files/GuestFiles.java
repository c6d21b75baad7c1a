// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.NavigableMap;

/// Reads one guest file system. Not thread-safe.
///
/// Paths start at the root of the file system. Symbolic links within a path are resolved inside the
/// guest; a link at the end is not followed.
interface GuestFiles {
  /// The result of [#copy].
  ///
  /// @param file the copy; it may be missing if there are failures
  /// @param leftOut guest paths of devices, FIFOs and sockets
  /// @param failures a message for each file that could not be copied
  /// @param attributes by raw path below `file`, which is empty or starts with a slash
  record Copy(
      Path file,
      List<String> leftOut,
      List<String> failures,
      NavigableMap<String, GuestAttributes> attributes) {
    /// @param name of the copy, for the message
    void requireComplete(String name) throws IOException {
      if (!failures.isEmpty()) {
        throw new IOException(
            "the copy %s is incomplete: %s%s"
                .formatted(
                    name,
                    String.join("; ", failures),
                    leftOut.isEmpty()
                        ? ""
                        : "; special files skipped: " + String.join(", ", leftOut)));
      }
    }
  }

  /// @throws ApiException if there is no such file
  GuestFile find(String path) throws IOException;

  /// Lists a directory, without `.` and `..`.
  List<GuestFile> list(String directory) throws IOException;

  /// True if a directory has no entries. Does not fail because one of them is unreadable.
  boolean isEmpty(String directory) throws IOException;

  /// Copies a file, link or directory into an empty directory, and continues after read errors. The
  /// result is a [PrivateCopy].
  ///
  /// @param owners also reads the attributes, if the file system [has them][#hasOwners]
  Copy copy(String path, Path staging, boolean owners) throws IOException;

  /// False if the file system has no Unix owners.
  boolean hasOwners();

  /// The failure for a file whose [GuestAttributes] cannot be read.
  static String noAttributes(String top, String relative, String reason) {
    return "%s: cannot read its owner and attributes (%s)"
        .formatted(GuestTree.shown(top + GuestFile.readable(relative)), reason.strip());
  }

  /// Names the first of many files.
  static String some(List<String> paths) {
    int shown = Math.min(paths.size(), 20);
    return String.join(", ", paths.subList(0, shown))
        + (shown < paths.size() ? " and %d more".formatted(paths.size() - shown) : "");
  }

  static ApiException missing(String path, String why) {
    return ApiException.usage(
        path + ": no such file in the snapshot" + why, "list its parent directory");
  }
}

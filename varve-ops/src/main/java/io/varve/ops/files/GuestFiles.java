// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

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
  record Copy(Path file, List<String> leftOut, List<String> failures) {}

  /// @throws ApiException if there is no such file
  GuestFile find(String path) throws IOException;

  /// Lists a directory, without `.` and `..`.
  List<GuestFile> list(String directory) throws IOException;

  /// True if a directory has no entries. Does not fail because one of them is unreadable.
  boolean isEmpty(String directory) throws IOException;

  /// Copies a file, link or directory into an empty directory, and continues after read errors.
  Copy copy(String path, Path staging) throws IOException;

  static ApiException missing(String path, String why) {
    return ApiException.usage(
        path + ": no such file in the snapshot" + why, "list its parent directory");
  }
}

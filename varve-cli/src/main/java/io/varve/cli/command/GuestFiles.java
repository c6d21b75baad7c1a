// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// Reads one file system of a guest. For one thread.
///
/// Paths begin at the guest's root. A reader follows links on the way within the guest, and no link
/// at the end.
interface GuestFiles {
  /// Looks a path up.
  ///
  /// @throws UsageException if there is no such file
  GuestFile find(String path) throws IOException;

  /// The entries of a folder, without `.` and `..`.
  List<GuestFile> list(String folder) throws IOException;

  /// Copies a file, link or folder. Returns the paths that it left out: devices, fifos and sockets.
  ///
  /// @param target a full path, new in a folder that exists
  List<String> copy(String path, Path target) throws IOException;

  static UsageException missing(String path, String why) {
    return new UsageException(
        path + ": there is no such file in the snapshot" + why, "list the folder above it");
  }
}

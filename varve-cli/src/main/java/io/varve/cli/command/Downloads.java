// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Download;
import io.varve.cli.UsageException;
import java.io.IOException;

/// Writes guest data to standard output.
final class Downloads {
  private Downloads() {}

  /// @param example of a redirection
  static void requireRedirect(Session session, String example) {
    if (session.terminal().tty().out()) {
      throw new UsageException(
          "refusing to write binary data to a terminal", "redirect the output: " + example);
    }
  }

  /// Writes and closes a download.
  static void print(Session session, Download download) throws IOException {
    try (download) {
      try {
        // The shell has created the file with the user's umask.
        session.terminal().makeOutputPrivate();
      } catch (IOException e) {
        throw new UsageException(
            "other users could read the output file, whose mode cannot be changed: "
                + e.getMessage(),
            "write to another file, or accept that with: | cat > FILE");
      }
      download.writeTo(session.terminal().out());
    }
    session.terminal().flush();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/// The process behind a client connection, on the host and boot of its [Attachment].
///
/// @param started in clock ticks since boot; distinguishes it from a later process with this ID
public record ClientProcess(long pid, long started) {
  /// Represents all clients whose process the server cannot see, such as those in other containers.
  public static final ClientProcess UNKNOWN = new ClientProcess(0, 0);

  /// `starttime` of proc_pid_stat(5), counted from the field after the program's name.
  private static final int START_FIELD = 19;

  /// Identifies a running process. Returns [#UNKNOWN] if it has exited or is hidden.
  public static ClientProcess of(long pid) throws IOException {
    Path file = Path.of("/proc", Long.toString(pid), "stat");
    try {
      String stat = Files.readString(file, StandardCharsets.ISO_8859_1);
      String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1);
      return new ClientProcess(pid, Long.parseLong(fields[START_FIELD]));
    } catch (IOException e) {
      if (Files.isReadable(file)) {
        throw e;
      }
      return UNKNOWN;
    }
  }

  public boolean isKnown() {
    return pid != 0;
  }

  /// False for [#UNKNOWN].
  public boolean isAlive() throws IOException {
    return isKnown() && equals(of(pid));
  }
}

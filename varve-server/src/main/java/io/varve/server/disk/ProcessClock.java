// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/// Hundredths of a second since the boot of the host, as the kernel dates its processes.
final class ProcessClock {
  /// The start of a process that has ended, or is hidden.
  static final long UNKNOWN = -1;

  /// `starttime` of proc_pid_stat(5), counted from the field behind the program's name.
  private static final int START = 19;

  private ProcessClock() {}

  static long now() throws IOException {
    return Long.parseLong(
        Files.readString(Path.of("/proc/uptime")).split(" ", -1)[0].replace(".", ""));
  }

  static long startOf(long process) throws IOException {
    Path file = Path.of("/proc", Long.toString(process), "stat");
    try {
      String stat = Files.readString(file, StandardCharsets.ISO_8859_1);
      return Long.parseLong(stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1)[START]);
    } catch (IOException e) {
      if (Files.isReadable(file)) {
        throw e;
      }
      return UNKNOWN;
    }
  }
}

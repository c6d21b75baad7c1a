// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The memory of this host.
public final class HostMemory {

  private HostMemory() {}

  /// The bytes that new guests can use without swapping.
  public static long available() throws IOException {
    Matcher line =
        Pattern.compile("MemAvailable: +(\\d+) kB")
            .matcher(Files.readString(Path.of("/proc/meminfo")));
    if (!line.find()) {
      throw new IOException("/proc/meminfo does not report the available memory");
    }
    return Long.parseLong(line.group(1)) << 10;
  }
}

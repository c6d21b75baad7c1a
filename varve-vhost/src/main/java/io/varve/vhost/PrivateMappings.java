// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Detects guest memory with `share=off`. QEMU passes its file like any other, and neither side
/// then sees the other's writes.
final class PrivateMappings {
  private static final Pattern PRIVATE = Pattern.compile("(\\p{XDigit}+)-(\\p{XDigit}+) rw.p ");

  private PrivateMappings() {}

  /// True if a process has a private mapping of a file at all of these addresses. False if unknown.
  static boolean contain(long process, List<Long> addresses) {
    Set<Long> left = new HashSet<>(addresses);
    Path maps = Path.of("/proc/" + process + "/maps");
    try (BufferedReader lines = Files.newBufferedReader(maps, StandardCharsets.ISO_8859_1)) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        Matcher mapping = PRIVATE.matcher(line);
        if (mapping.lookingAt() && line.indexOf('/') >= 0) {
          long start = Long.parseUnsignedLong(mapping.group(1), 16);
          long end = Long.parseUnsignedLong(mapping.group(2), 16);
          left.removeIf(address -> address >= start && address < end);
        }
      }
    } catch (IOException _) {
      // The process belongs to another user or PID namespace. This check only adds a hint.
      return false;
    }
    return !addresses.isEmpty() && left.isEmpty();
  }
}

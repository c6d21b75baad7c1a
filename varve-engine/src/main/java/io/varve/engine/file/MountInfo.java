// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Looks directories up in `/proc/self/mountinfo`. It does not access their file systems, which may
/// hang, and so follows no symbolic link.
public final class MountInfo {
  private static final Pattern OCTAL = Pattern.compile("\\\\([0-7]{3})");

  private MountInfo() {}

  public static String read() throws IOException {
    return new String(Files.readAllBytes(Path.of("/proc/self/mountinfo")), UTF_8);
  }

  /// The line of the mount that contains a directory; empty in a chroot that has none for its root.
  /// A later mount hides the earlier ones at and below its mount point.
  public static Optional<String> line(String mountinfo, Path directory) {
    return Arrays.stream(mountinfo.split("\n"))
        .filter(line -> (directory + "/").startsWith(point(line).replaceFirst("/?$", "/")))
        .reduce((_, later) -> later);
  }

  /// Identifies the mount that contains a directory. The kernel does not reuse the ID while a call
  /// is blocked on that mount, even after it was detached.
  public static String id(Path directory) throws IOException {
    return line(read(), directory).map(line -> line.split(" ", 2)[0]).orElse("");
  }

  /// The mount point of a line.
  public static String point(String line) {
    return OCTAL
        .matcher(line.split(" ", 6)[4])
        .replaceAll(escape ->
            Matcher.quoteReplacement(Character.toString(Integer.parseInt(escape.group(1), 8))));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// An entry of the mount table, `/proc/self/mountinfo`. Only [#of] accesses the mounted file
/// system, which may hang.
///
/// @param device as `MAJOR:MINOR`
/// @param point not a `Path`, because the locale may be unable to encode it
/// @param options those of the file system; an option without a value maps to an empty string
public record Mount(
    String id,
    String device,
    String point,
    String type,
    String source,
    Map<String, String> options) {
  private static final Pattern OCTAL = Pattern.compile("\\\\([0-7]{3})");

  /// All mounts, in the kernel's order.
  public static List<Mount> all() throws IOException {
    return lines(table()).map(Mount::parse).toList();
  }

  /// The mount that contains a directory; null in a chroot that has no entry for its root.
  public static @Nullable Mount of(Path directory) throws IOException {
    return ofRealPath(directory.toRealPath());
  }

  /// Like [#of], but follows no symbolic link.
  public static @Nullable Mount ofRealPath(Path directory) throws IOException {
    return find(table(), directory);
  }

  /// Identifies the mount that contains a directory, and follows no symbolic link. The kernel does
  /// not reuse the ID while a call is blocked on that mount, even after it was detached.
  public static String idOf(Path directory) throws IOException {
    Mount mount = ofRealPath(directory);
    return mount == null ? "" : mount.id;
  }

  /// A later mount hides the earlier ones at and below its mount point.
  public static @Nullable Mount find(String table, Path directory) {
    return lines(table)
        .map(Mount::parse)
        .filter(mount -> mount.point.equals("/") || (directory + "/").startsWith(mount.point + "/"))
        .reduce((_, later) -> later)
        .orElse(null);
  }

  private static String table() throws IOException {
    return new String(Files.readAllBytes(Path.of("/proc/self/mountinfo")), UTF_8);
  }

  /// The kernel does not escape a carriage return.
  private static Stream<String> lines(String table) {
    return Arrays.stream(table.split("\n")).filter(line -> !line.isEmpty());
  }

  private static Mount parse(String line) {
    String[] mount = line.split(" ", 6);
    String[] fileSystem = line.substring(line.indexOf(" - ") + 3).split(" ", -1);
    Map<String, String> options = new HashMap<>();
    for (String option : fileSystem[fileSystem.length - 1].split(",", -1)) {
      String[] pair = option.split("=", 2);
      options.put(pair[0], pair.length == 2 ? pair[1] : "");
    }
    return new Mount(mount[0], mount[2], unescape(mount[4]), fileSystem[0], fileSystem[1], options);
  }

  /// A path as the kernel's mount tables and `/etc/fstab` write it.
  public static String escape(String path) {
    return path.replace("\\", "\\134")
        .replace(" ", "\\040")
        .replace("\t", "\\011")
        .replace("\n", "\\012");
  }

  /// The inverse of [#escape].
  public static String unescape(String field) {
    return OCTAL
        .matcher(field)
        .replaceAll(escape ->
            Matcher.quoteReplacement(Character.toString(Integer.parseInt(escape.group(1), 8))));
  }
}

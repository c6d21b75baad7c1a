// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Finds the mount points of a guest's systemd units and autofs maps that affect one path. Varve
/// does not follow them.
///
/// @param path canonical
record ConfiguredMounts(GuestTree tree, String path) {
  private static final String UNITS = "/etc/systemd/system";
  private static final String AUTOFS_PARTS = "/etc/auto.master.d";
  private static final Pattern ESCAPE = Pattern.compile("\\\\x(\\p{XDigit}{2})");

  /// In memory, or an image file such as a snap.
  private static final Pattern WITHOUT_DATA =
      Pattern.compile("(?m)^Type *= *(tmpfs|ramfs|squashfs)\\b");

  /// @param file the guest's file that configures it
  /// @param optional a copy of a parent directory succeeds without it
  record Mount(String point, String file, boolean optional) {
    boolean contains(String path) {
      return isWithin(path, point);
    }

    String describe() {
      return "the guest mounts %s through %s, which Varve does not follow".formatted(point, file);
    }
  }

  /// The mounts that contain the path or are inside it.
  List<Mount> find() throws IOException {
    List<Mount> found = new ArrayList<>();
    for (String unit : names(UNITS, ".mount")) {
      String point = pointOf(unit);
      String file = UNITS + "/" + unit;
      // A masked unit is empty or a link to /dev/null.
      String text = affectsPath(point) ? text(file) : "";
      if (!text.isBlank()) {
        found.add(new Mount(point, file, WITHOUT_DATA.matcher(text).find()));
      }
    }
    readAutofs("/etc/auto.master", true, found);
    for (String part : names(AUTOFS_PARTS, ".autofs")) {
      readAutofs(AUTOFS_PARTS + "/" + part, true, found);
    }
    return found;
  }

  /// Reads a master map or a direct map. Their mounts are optional, because distributions ship
  /// unused entries such as `/misc`.
  private void readAutofs(String file, boolean master, List<Mount> found) throws IOException {
    for (String line : text(file).lines().toList()) {
      String[] fields = line.strip().split("\\s+", -1);
      String point = GuestTree.normalize(fields[0]);
      if (fields.length < 2 || !fields[0].startsWith("/")) {
        continue;
      }
      if (master && point.equals("/-")) {
        String map = fields[1].replaceFirst("^file(,\\w+)?:", "");
        readAutofs(map.startsWith("/") ? map : "/etc/" + map, false, found);
      } else if (affectsPath(point)) {
        found.add(new Mount(point, file, true));
      }
    }
  }

  private boolean affectsPath(String point) {
    return !point.isEmpty()
        && !tree.mounts().containsKey(point)
        && (isWithin(path, point) || isWithin(point, path));
  }

  private static boolean isWithin(String path, String directory) {
    return (path + "/").startsWith(directory + "/");
  }

  /// As `systemd-escape --unescape --path`.
  private static String pointOf(String unit) {
    String escaped = unit.substring(0, unit.lastIndexOf('.')).replace('-', '/');
    String raw =
        ESCAPE
            .matcher(escaped)
            .replaceAll(code ->
                Matcher.quoteReplacement(Character.toString(Integer.parseInt(code.group(1), 16))));
    return GuestTree.normalize(GuestFile.readable(raw));
  }

  private List<String> names(String directory, String suffix) throws IOException {
    Location found = locate(directory, GuestFile.Kind.FOLDER);
    return found == null
        ? List.of()
        : found.list().stream().map(GuestFile::name).filter(name -> name.endsWith(suffix)).toList();
  }

  private String text(String file) throws IOException {
    Location found = locate(file, GuestFile.Kind.FILE);
    return found == null ? "" : found.text();
  }

  private @Nullable Location locate(String file, GuestFile.Kind kind) throws IOException {
    Optional<String> canonical = tree.existing(file);
    if (canonical.isEmpty()) {
      return null;
    }
    Location location = tree.locate(canonical.get());
    return location.find().kind() == kind ? location : null;
  }
}

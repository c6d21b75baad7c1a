// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.io.IOException;
import java.net.URI;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributes;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/// Copies a file, link or folder of an ext file system to the host. A link stays a link.
record ExtCopy(Debugfs debugfs) {
  /// With `inline_data`, debugfs pads shorter files to so many bytes.
  private static final int IN_INODE = 60;

  /// Returns the paths that it left out: devices, fifos and sockets.
  ///
  /// @param target a full path
  List<String> copy(String path, Path target) throws IOException {
    GuestFile source = new ExtFolders(debugfs).find(path);
    String top = path.replaceFirst("/+$", "");
    Map<String, GuestFile> small = new HashMap<>(Map.of("", source));
    List<String> leftOut = source.isFolder() ? survey(source, top, small) : List.of();
    dump(
        source,
        Files.createTempDirectory(Objects.requireNonNull(target.getParent()), ".varve-files"),
        target);
    for (var each : small.entrySet()) {
      unpad(below(target, each.getKey()), each.getValue());
    }
    return leftOut;
  }

  /// Only a URI gives a path its exact bytes, whatever the locale is.
  private static Path below(Path target, String rawPath) {
    StringBuilder uri = new StringBuilder(target.toUri().toString().replaceFirst("/$", ""));
    rawPath.chars().forEach(c -> uri.append(c == '/' ? "/" : "%%%02X".formatted(c)));
    return Path.of(URI.create(uri.toString()));
  }

  private static void unpad(Path file, GuestFile source) throws IOException {
    if (source.kind() != GuestFile.Kind.FILE
        || !Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    var before = Files.readAttributes(file, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
    if (before.size() == IN_INODE) {
      Files.setAttribute(file, "unix:mode", 0600);
      try (FileChannel open = FileChannel.open(file, StandardOpenOption.WRITE)) {
        open.truncate(source.size());
      }
      Files.setLastModifiedTime(file, before.lastModifiedTime());
      Files.setPosixFilePermissions(file, before.permissions());
    }
  }

  /// Finds what debugfs would skip in silence, and refuses a tree that would lead it astray.
  ///
  /// @param small gets the files that debugfs may pad, by their raw paths below `top`
  private List<String> survey(GuestFile top, String path, Map<String, GuestFile> small)
      throws IOException {
    List<String> leftOut = new ArrayList<>();
    Set<Long> seen = new HashSet<>();
    Map<GuestFile, String> level = Map.of(top, "");
    while (!level.isEmpty()) {
      Map<GuestFile, String> next = new LinkedHashMap<>();
      var listings = new ExtFolders(debugfs).list(List.copyOf(level.keySet())).iterator();
      for (String folder : level.values()) {
        Map<String, GuestFile.Kind> names = new HashMap<>();
        for (GuestFile each : listings.next()) {
          String place = folder + "/" + each.rawName();
          // debugfs would write through a link of the same name, and never leave a ring of folders.
          boolean behindLink = names.put(each.rawName(), each.kind()) == GuestFile.Kind.LINK;
          if (behindLink || each.name().isEmpty() || (each.isFolder() && !seen.add(each.inode()))) {
            throw ExtFolders.damaged(path + GuestFile.readable(place) + " is there twice");
          }
          if (each.isFolder()) {
            next.put(each, place);
          } else if (!each.hasContent()) {
            leftOut.add(path + GuestFile.readable(place));
          } else if (each.size() < IN_INODE) {
            small.put(place, each);
          }
        }
      }
      level = next;
    }
    return leftOut;
  }

  /// debugfs puts its copy into a folder, under the name by which it was asked.
  private void dump(GuestFile source, Path into, Path target) throws IOException {
    String answer =
        debugfs.tell("rdump " + Debugfs.handle(source) + " " + Debugfs.quoted(into.toString()));
    Path made = into.resolve(Debugfs.handle(source));
    boolean there = Files.exists(made, LinkOption.NOFOLLOW_LINKS);
    if (there) {
      move(made, target);
    }
    Files.delete(into);
    // Only root may give files away.
    String error =
        GuestFile.readable(answer)
            .lines()
            .filter(line -> line.matches("\\w+: .*") && !line.contains("while changing ownership"))
            .findFirst()
            .orElse("");
    if (!there || !error.isEmpty()) {
      throw new IOException("the copy %s is not whole: %s".formatted(target, error));
    }
  }

  /// Linux moves a folder only for a user that may write to it.
  private static void move(Path from, Path to) throws IOException {
    if (Files.isDirectory(from, LinkOption.NOFOLLOW_LINKS)) {
      var mode = Files.getPosixFilePermissions(from);
      Files.setAttribute(from, "unix:mode", 0700);
      Files.setPosixFilePermissions(Files.move(from, to), mode);
    } else {
      Files.move(from, to);
    }
  }
}

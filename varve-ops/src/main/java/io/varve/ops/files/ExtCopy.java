// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributes;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/// Copies a file, link or directory of an ext file system to the host with `rdump` of debugfs.
///
/// debugfs exits with 0 after errors and often does not name the file, so the result is compared
/// with a listing.
record ExtCopy(Debugfs debugfs) {
  /// With `inline_data`, debugfs pads shorter files to this size.
  private static final int INLINE_SIZE = 60;

  GuestFiles.Copy copy(String path, Path staging, boolean owners) throws IOException {
    GuestFile source = new ExtFolders(debugfs).find(path);
    String top = path.replaceFirst("/+$", "");
    Map<String, GuestFile> entries = survey(source, top);
    String output =
        debugfs.run("rdump " + Debugfs.handle(source) + " " + Debugfs.quoted(staging.toString()));
    // debugfs applies the guest's modes and owners.
    PrivateCopy.restrict(staging);
    // debugfs names its copy after the handle.
    Path copy = staging.resolve(Debugfs.handle(source));
    List<String> leftOut = new ArrayList<>();
    List<String> failures = new ArrayList<>();
    Map<String, GuestFile> copied = new LinkedHashMap<>();
    for (var entry : entries.entrySet()) {
      String name = top + GuestFile.readable(entry.getKey());
      if (!entry.getValue().hasContent()) {
        leftOut.add(name);
        continue;
      }
      try {
        verify(RawPaths.below(copy, entry.getKey()), entry.getValue());
        copied.put(entry.getKey(), entry.getValue());
      } catch (NoSuchFileException _) {
        failures.add(name + ": not copied");
      } catch (IOException e) {
        failures.add(name + ": " + MountedFiles.reason(e));
      }
    }
    // Only root may change the owner of a file.
    GuestFile.readable(output)
        .lines()
        .filter(line -> !line.isBlank() && !line.contains("while changing ownership"))
        .map(line -> line.replace(copy.toString(), top))
        .distinct()
        .forEach(failures::add);
    return new GuestFiles.Copy(
        copy,
        leftOut,
        failures,
        owners ? new ExtAttributes(debugfs).read(copied, top, failures) : new TreeMap<>());
  }

  /// Checks the size of a copied file, and removes the padding of inline data.
  private static void verify(Path file, GuestFile source) throws IOException {
    var copy = Files.readAttributes(file, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
    if (source.kind() != GuestFile.Kind.FILE || copy.size() == source.size()) {
      return;
    }
    if (!copy.isRegularFile() || copy.size() != INLINE_SIZE || source.size() > INLINE_SIZE) {
      throw new IOException("copied %d of %d bytes".formatted(copy.size(), source.size()));
    }
    try (FileChannel open = FileChannel.open(file, StandardOpenOption.WRITE)) {
      open.truncate(source.size());
    }
    Files.setLastModifiedTime(file, copy.lastModifiedTime());
  }

  /// Lists `top` and all files below it by their raw relative paths. Refuses a damaged tree that
  /// would make debugfs write through a link or loop.
  private Map<String, GuestFile> survey(GuestFile top, String path) throws IOException {
    Map<String, GuestFile> all = new LinkedHashMap<>(Map.of("", top));
    Set<Long> seen = new HashSet<>();
    Map<GuestFile, String> level = top.isFolder() ? Map.of(top, "") : Map.of();
    while (!level.isEmpty()) {
      Map<GuestFile, String> next = new LinkedHashMap<>();
      var listings = new ExtFolders(debugfs).list(List.copyOf(level.keySet())).iterator();
      for (String directory : level.values()) {
        Map<String, GuestFile.Kind> names = new HashMap<>();
        for (GuestFile each : listings.next()) {
          String relative = directory + "/" + each.rawName();
          boolean behindLink = names.put(each.rawName(), each.kind()) == GuestFile.Kind.LINK;
          if (behindLink || each.name().isEmpty() || (each.isFolder() && !seen.add(each.inode()))) {
            throw ExtFolders.damaged(path + GuestFile.readable(relative) + " occurs twice");
          }
          all.put(relative, each);
          if (each.isFolder()) {
            next.put(each, relative);
          }
        }
      }
      level = next;
    }
    return all;
  }
}

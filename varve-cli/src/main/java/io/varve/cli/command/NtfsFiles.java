// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.io.Tool;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// Reads NTFS through a mount of ntfs-3g at `root`.
record NtfsFiles(Path root) implements GuestFiles {
  private static final int MOST_LINKS = 40;

  /// With `ro`, ntfs-3g also takes a volume that Windows left dirty or hibernated.
  static NtfsFiles mount(Tool ntfs3g, Path volume, FuseMount mount) throws IOException {
    mount.start(ntfs3g, "-o", "ro,no_detach,nodev,nosuid,noexec", volume, mount.point());
    return new NtfsFiles(mount.point());
  }

  @Override
  public GuestFile find(String path) throws IOException {
    return entry(locate(path));
  }

  @Override
  public List<GuestFile> list(String folder) throws IOException {
    List<GuestFile> entries = new ArrayList<>();
    for (Path each : children(locate(folder))) {
      entries.add(entry(each));
    }
    return entries;
  }

  @Override
  public List<String> copy(String path, Path target) throws IOException {
    return new NtfsCopy(this).copy(locate(path), path.replaceFirst("/+$", ""), target);
  }

  /// Walks name by name, since Linux would follow a link or `..` onto the host.
  private Path locate(String path) throws IOException {
    List<String> names = new ArrayList<>(List.of(path.split("/", -1)));
    Path at = root;
    int links = 0;
    while (!names.isEmpty()) {
      String name = names.removeFirst();
      Path next = name.equals("..") && at.equals(root) ? root : at.resolve(name).normalize();
      if (!Files.isDirectory(at, LinkOption.NOFOLLOW_LINKS)
          || Files.notExists(next, LinkOption.NOFOLLOW_LINKS)) {
        throw GuestFiles.missing(path, "");
      }
      if (names.isEmpty() || entry(next).kind() != GuestFile.Kind.LINK) {
        at = next;
      } else if (++links > MOST_LINKS) {
        throw GuestFiles.missing(path, ": too many symbolic links");
      } else {
        String target = linkTarget(next);
        names.addAll(0, List.of(target.split("/")));
        at = target.startsWith("/") ? root : at;
      }
    }
    return at;
  }

  static List<Path> children(Path folder) throws IOException {
    try (Stream<Path> all = Files.list(folder)) {
      return all.sorted().toList();
    } catch (UncheckedIOException e) {
      throw new IOException("a folder in the snapshot is damaged; run chkdsk on a clone", e);
    }
  }

  GuestFile entry(Path file) throws IOException {
    GuestFile.Kind kind = GuestFile.Kind.of((int) number(file, "unix:mode"));
    long size =
        switch (kind) {
          case FILE -> number(file, "size");
          case LINK -> GuestFile.raw(readLink(file)).length();
          default -> 0;
        };
    return new GuestFile(
        number(file, "unix:ino"), GuestFile.raw(String.valueOf(file.getFileName())), kind, size);
  }

  private static long number(Path file, String attribute) throws IOException {
    return ((Number) Files.getAttribute(file, attribute, LinkOption.NOFOLLOW_LINKS)).longValue();
  }

  /// Where a link or junction leads in the guest.
  ///
  /// @throws IOException if the link stands for content that ntfs-3g cannot decode: CompactOS,
  ///   OneDrive, deduplication
  String linkTarget(Path link) throws IOException {
    String target = readLink(link);
    if (target.startsWith("unsupported reparse ")) {
      throw new IOException(
          "ntfs-3g cannot read /%s (%s); give a clone to Windows"
              .formatted(root.relativize(link), target));
    }
    return target;
  }

  /// ntfs-3g puts its mount point before the target of a junction.
  private String readLink(Path link) throws IOException {
    String target = Files.readSymbolicLink(link).toString();
    return target.startsWith(root + "/") ? target.substring(root.toString().length()) : target;
  }
}

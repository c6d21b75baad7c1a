// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Reads a guest file system through a FUSE mount of ntfs-3g or libguestfs at `root`.
///
/// @param attributes null if the file system has no Unix owners
record MountedFiles(Path root, boolean ntfs, ApplianceAttributes.@Nullable Source attributes)
    implements GuestFiles {
  private static final int MAX_LINKS = 40;

  @Override
  public GuestFile find(String path) throws IOException {
    try {
      return entry(locate(path));
    } catch (IOException e) {
      throw unreadable(path, e);
    }
  }

  @Override
  public List<GuestFile> list(String directory) throws IOException {
    List<GuestFile> entries = new ArrayList<>();
    String current = directory;
    try {
      for (Path each : children(locate(directory))) {
        current = directory.replaceFirst("/*$", "/") + each.getFileName();
        entries.add(entry(each));
      }
    } catch (IOException e) {
      throw unreadable(current, e);
    }
    return entries;
  }

  @Override
  public boolean isEmpty(String directory) throws IOException {
    try {
      return children(locate(directory)).isEmpty();
    } catch (IOException e) {
      throw unreadable(directory, e);
    }
  }

  @Override
  public Copy copy(String path, Path staging, boolean owners) throws IOException {
    Copy copy =
        new MountedCopy(this, owners && attributes != null ? attributes.open() : null)
            .copy(locate(path), path.replaceFirst("/+$", ""), staging.resolve("copy"));
    PrivateCopy.restrict(staging);
    return copy;
  }

  @Override
  public boolean hasOwners() {
    return attributes != null;
  }

  private static IOException unreadable(String path, IOException cause) {
    return new IOException(
        "cannot read %s in the snapshot: %s".formatted(path, reason(cause)), cause);
  }

  /// The message of an error without its host path.
  static String reason(IOException error) {
    return switch (error) {
      case AccessDeniedException _ -> "Permission denied";
      case NoSuchFileException _ -> "No such file or directory";
      case FileAlreadyExistsException _ -> "File exists";
      case FileSystemException e when e.getReason() != null -> String.valueOf(e.getReason());
      default -> String.valueOf(error.getMessage());
    };
  }

  /// Resolves one name at a time, because the kernel would follow a link or `..` onto the host.
  private Path locate(String path) throws IOException {
    List<String> names = new ArrayList<>(List.of(path.split("/", -1)));
    Path at = root;
    int links = 0;
    while (!names.isEmpty()) {
      String name = names.removeFirst();
      Path next = name.equals("..") && at.equals(root) ? root : at.resolve(name).normalize();
      if (!Files.isDirectory(at, LinkOption.NOFOLLOW_LINKS)
          || Files.notExists(next, LinkOption.NOFOLLOW_LINKS)) {
        if (!Files.isDirectory(root)) {
          throw new IOException("the program that reads the file system has exited");
        }
        throw GuestFiles.missing(path, "");
      }
      if (names.isEmpty() || entry(next).kind() != GuestFile.Kind.LINK) {
        at = next;
      } else if (++links > MAX_LINKS) {
        throw GuestFiles.missing(path, ": too many symbolic links");
      } else {
        String target = linkTarget(next).toString();
        names.addAll(0, List.of(target.split("/")));
        at = target.startsWith("/") ? root : at;
      }
    }
    return at;
  }

  static List<Path> children(Path directory) throws IOException {
    try (Stream<Path> all = Files.list(directory)) {
      return all.sorted().toList();
    } catch (UncheckedIOException e) {
      throw new IOException("the directory is damaged; check the file system in a clone", e);
    }
  }

  GuestFile entry(Path file) throws IOException {
    GuestFile.Kind kind = GuestFile.Kind.of((int) number(file, "unix:mode"));
    long size =
        switch (kind) {
          case FILE -> number(file, "size");
          case LINK -> GuestFile.raw(readLink(file).toString()).length();
          default -> 0;
        };
    return new GuestFile(
        number(file, "unix:ino"),
        GuestFile.raw(String.valueOf(file.getFileName())),
        kind,
        size,
        Files.getLastModifiedTime(file, LinkOption.NOFOLLOW_LINKS).toInstant(),
        null);
  }

  private static long number(Path file, String attribute) throws IOException {
    return ((Number) Files.getAttribute(file, attribute, LinkOption.NOFOLLOW_LINKS)).longValue();
  }

  /// The target of a link or junction, as a guest path.
  ///
  /// @throws IOException if the link represents content that ntfs-3g cannot decode: CompactOS,
  ///   OneDrive or deduplication
  Path linkTarget(Path link) throws IOException {
    Path target = readLink(link);
    if (ntfs && target.toString().startsWith("unsupported reparse ")) {
      throw new IOException(
          "ntfs-3g cannot read it (%s); open a clone in Windows".formatted(target));
    }
    return target;
  }

  /// ntfs-3g prefixes the target of a junction with its mount point.
  private Path readLink(Path link) throws IOException {
    Path target = Files.readSymbolicLink(link);
    return ntfs && target.startsWith(root) ? Path.of("/").resolve(root.relativize(target)) : target;
  }
}

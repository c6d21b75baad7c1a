// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.FileStat;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.internal.Mount;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// Tells a mounted drive from its empty mount point.
public final class MountPoints {
  private static final Path CONFIGURED = Path.of("/etc/fstab");

  /// A file by which the user shows that a directory is no mount point.
  public static final String KEEP = ".keep";

  private MountPoints() {}

  /// True if a file does not exist, or its automount has no device. Any other error is a failure of
  /// a drive that is there.
  public static boolean isMissing(Path file) {
    try (Fd _ = Fd.open(file, 0, OpenFlag.NONBLOCK)) {
      return false;
    } catch (IOException e) {
      return e instanceof SystemCallException call
          && (call.errno() == Errno.ENOENT || call.errno() == Errno.ENODEV);
    }
  }

  /// True if a file system other than the root is mounted on this directory or on its parent.
  static boolean isTopOfDrive(Path folder) {
    try {
      List<Path> mounted = mounted();
      return mounted.contains(folder) || mounted.contains(folder.resolveSibling(".").normalize());
    } catch (IOException _) {
      // This only chooses between two messages about a missing drive.
      return false;
    }
  }

  /// True if a hard link can connect two directories, which it cannot across two bind mounts of one
  /// file system.
  public static boolean isSameMount(Path one, Path other) throws IOException {
    List<Path> mounted = mounted();
    return FileStat.of(one).device() == FileStat.of(other).device()
        && innermost(mounted, one.toRealPath()).equals(innermost(mounted, other.toRealPath()));
  }

  private static Optional<Path> innermost(List<Path> mounted, Path folder) {
    return mounted.stream()
        .filter(folder::startsWith)
        .max(Comparator.comparing(Path::getNameCount));
  }

  /// Refuses to create a directory under an empty mount point of `/etc/fstab`.
  public static void requireMounted(Path folder) throws IOException {
    requireMounted(folder, CONFIGURED);
  }

  static void requireMounted(Path folder, Path fstab) throws IOException {
    for (Path point : configured(fstab)) {
      // The listing triggers an automount, so it precedes the lookup.
      if ((folder.startsWith(point) || resolved(folder).startsWith(point))
          && isEmpty(point)
          && !mounted().contains(resolved(point))) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "%s is under %s, where %s has a drive that is not mounted"
                .formatted(folder, point, fstab),
            "Connect the drive, and run: mount " + ShellWord.of(point));
      }
    }
  }

  /// The mount point of the file system that has an existing file; empty for the root's. The bind
  /// mounts of a service's sandbox do not count.
  public static Optional<Path> of(Path file) throws IOException {
    List<Path> mounted = mounted();
    for (Path at = file.toRealPath(); at.getParent() != null; at = at.resolveSibling("")) {
      if (mounted.contains(at)
          && FileStat.of(at).device() != FileStat.of(at.resolveSibling("")).device()) {
        return Optional.of(at);
      }
    }
    return Optional.empty();
  }

  /// Refuses to create a file where a drive was mounted, and no file system is now. Only [#KEEP]
  /// shows that the directory has become part of its parent's file system, because programs also
  /// write under an empty mount point.
  ///
  /// @param file without symbolic links
  /// @param former see [#of]
  public static void requireMountedAsBefore(Path file, Path former) throws IOException {
    Path point = resolved(former);
    if (!file.startsWith(point)) {
      return;
    }
    // The listing triggers an automount, so it precedes the lookup.
    boolean kept = !isEmpty(point) && Files.exists(point.resolve(KEEP));
    boolean configured = configured(CONFIGURED).contains(former);
    if (mounted().stream().noneMatch(it -> it.startsWith(point) && file.startsWith(it))
        && (configured || !kept)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "%s was on a drive at %s, which is not mounted".formatted(file, former),
          configured
              ? "Connect the drive, and run: mount " + ShellWord.of(former)
              : "Mount a drive there. To use the file system that has that directory instead: mkdir -p %s && touch %s"
                  .formatted(ShellWord.of(former), ShellWord.of(former.resolve(KEEP))));
    }
  }

  /// Refuses to replace a directory if it, or else its nearest existing ancestor, is empty and has
  /// nothing mounted on it. That may be the mount point of a drive that `/etc/fstab` does not list.
  public static void requireNoEmptyMountPoint(Path folder) throws IOException {
    Path existing = folder;
    while (!Files.exists(existing) && existing.getParent() != null) {
      existing = existing.getParent();
    }
    if (isEmpty(existing) && !mounted().contains(resolved(existing))) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "%s is empty, and may be the mount point of a drive that is not mounted"
              .formatted(existing),
          "Mount the drive there. If the data is lost, and that directory is to be used as it is:"
              + " touch "
              + ShellWord.of(existing.resolve(KEEP)));
    }
  }

  /// Follows the symbolic links in the part of a path that exists.
  private static Path resolved(Path path) throws IOException {
    Path parent = path.getParent();
    if (parent == null || Files.exists(path)) {
      return path.toRealPath();
    }
    return resolved(parent).resolve(path.getFileName());
  }

  private static boolean isEmpty(Path folder) throws IOException {
    if (isMissing(folder)) {
      return true;
    }
    try (Stream<Path> files = Files.list(folder)) {
      return files.findAny().isEmpty();
    }
  }

  private static List<Path> mounted() throws IOException {
    return Mount.all().stream().flatMap(mount -> drive(mount.point(), mount.type())).toList();
  }

  /// The mount points in a file with the format of fstab(5); empty if it is not readable.
  private static List<Path> configured(Path fstab) throws IOException {
    if (!Files.isReadable(fstab)) {
      return List.of();
    }
    return new String(Files.readAllBytes(fstab), StandardCharsets.UTF_8)
        .lines()
        .map(line -> line.strip().split("\\s+"))
        .filter(words -> words.length > 2 && !words[0].startsWith("#"))
        .flatMap(words -> drive(Mount.unescape(words[1]), words[2]))
        .toList();
  }

  /// Empty for the root, for an automount, and for a name that this locale cannot encode, which no
  /// pool or repository can have either.
  private static Stream<Path> drive(String point, String type) {
    try {
      return point.matches("(?s)/.+") && !type.equals("autofs")
          ? Stream.of(Path.of(point))
          : Stream.empty();
    } catch (InvalidPathException _) {
      return Stream.empty();
    }
  }
}

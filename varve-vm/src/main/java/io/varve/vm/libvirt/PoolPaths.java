// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.RefusedException;
import io.varve.engine.file.MountPoints;
import io.varve.engine.vm.Comparison.Difference;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/// Decides whether the untrusted path of a storage pool may be used on this host. libvirt lists the
/// files of a pool as volumes, which a domain can attach and a user can delete.
final class PoolPaths {
  /// The directories of the system, of other programs and of users' settings.
  private static final Pattern SYSTEM =
      Pattern.compile(
          "/|/(bin|boot|dev|efi|etc|lib(32|64|exec|x32)?|proc|run|sbin|snap|sys|usr)(/.*)?|/(root|tmp|var|home|home/[^/]+)"
              + "|/var/(backups|cache|lib|lock|log|mail|run|spool|www)(/.*)?|.*/\\..*");

  /// Those among them in which images are customary.
  private static final Pattern FOR_IMAGES =
      Pattern.compile(
          "(/var/lib/libvirt/(?!(ch|dnsmasq|lockd|lxc|network|qemu|sanlock|secrets|swtpm)(/|$))[^/.][^/]*"
              + "|/run/media/[^/.][^/]*|/dev/shm/[^/.][^/]*"
              + "|/(root|home/[^/.][^/]*)/\\.local/share/(libvirt|gnome-boxes)/images)(/[^/.][^/]*)*");

  private PoolPaths() {}

  /// @param mountPoint of the directory's file system on the old host; empty if it is unknown
  /// @param reserved Varve's own directories
  /// @param manual the cure if the user has to define the pool
  static Optional<Difference> obstacle(
      String text, String mountPoint, List<Path> reserved, String manual) {
    try {
      Path path = Path.of(text);
      if (!path.isAbsolute() || !path.equals(path.normalize())) {
        return Optional.of(Difference.left("its path is not absolute and normalized", manual));
      }
      Path existing = path;
      while (Files.notExists(existing)) {
        existing = existing.resolve("..").normalize();
      }
      Path real = existing.toRealPath().resolve(existing.relativize(path));
      if (isSystem(path)
          || isSystem(real)
          || reserved.stream().anyMatch(each -> path.startsWith(each) || real.startsWith(each))) {
        return Optional.of(
            Difference.left("%s is a directory of the system or of Varve".formatted(path), manual));
      }
      MountPoints.requireMounted(path);
      Path former = Path.of(mountPoint);
      Path present = mountPoint(existing);
      if (!existing.equals(path) && former.startsWith(present) && !former.equals(present)) {
        return Optional.of(
            Difference.left(
                "%s is missing, and no drive is mounted at %s".formatted(path, former),
                "Mount the drive, or create the directory, and repeat the restore: mkdir -p "
                    + ShellWord.of(path)));
      }
      return Optional.empty();
    } catch (RefusedException e) {
      return Optional.of(Difference.left(e.reason(), e.cure()));
    } catch (IOException | InvalidPathException e) {
      return Optional.of(
          Difference.left("its directory cannot be examined: " + e.getMessage(), manual));
    }
  }

  static boolean isSystem(Path path) {
    return SYSTEM.matcher(path.toString()).matches()
        && !FOR_IMAGES.matcher(path.toString()).matches();
  }

  /// The highest directory on the device of this one. Unlike the table of mounts, it ignores the
  /// bind mounts of a service's sandbox.
  static Path mountPoint(Path directory) throws IOException {
    Path top = directory.toRealPath();
    Object device = Files.getAttribute(top, "unix:dev");
    for (Path parent = top.getParent();
        parent != null && device.equals(Files.getAttribute(parent, "unix:dev"));
        parent = parent.getParent()) {
      top = parent;
    }
    return top;
  }
}

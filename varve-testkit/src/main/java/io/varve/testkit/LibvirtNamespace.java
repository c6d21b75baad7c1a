// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;

/// A mount namespace in which a [LibvirtDaemon] has its own `/etc/libvirt`, with the checkout's
/// hook. libvirt has no setting for the location of its hooks.
final class LibvirtNamespace {
  private static final String HOOK = "varve-dist/src/main/libvirt/varve";

  /// `$0` is the daemon's folder.
  private static final String COMMON =
      """
      daemon_path=$PATH PATH=/usr/bin:/bin
      # A copy of another test's mount would keep its loop device or FUSE server busy. That test
      # may remove the mount point first.
      findmnt -rno TARGET | while read -r target; do
        case $target in "${0%/*}"/* | /dev/shm/*) umount -cln "$target" || true ;; esac
      done
      mount -n --bind "$0/libvirt" /etc/libvirt
      """;

  private static final String SYSTEM =
      """
      for each in run var/lib var/cache var/log; do
        mkdir -p "$0/$each"
        mount -n --bind "$0/$each" /$each
      done
      mkdir -p /run/lock
      # Debian's libvirtd needs its default account, which only libvirt-daemon-system creates.
      { cat /etc/passwd; echo libvirt-qemu:x:64055:64055::/:/bin/false; } >"$0/passwd"
      { cat /etc/group; echo libvirt-qemu:x:64055:; } >"$0/group"
      mount -n --bind "$0/passwd" /etc/passwd
      mount -n --bind "$0/group" /etc/group
      """;

  private static final String EXEC = "PATH=$daemon_path; exec \"$@\"";

  private LibvirtNamespace() {}

  /// False without root, and in a container that may not mount.
  static boolean isAvailable() throws IOException {
    return Files.isDirectory(Path.of("/etc/libvirt"))
        && ToolRun.of(List.of("unshare", "--mount", "--net", "true")).exit() == 0;
  }

  /// Copies the checkout's hook into a directory of hooks.
  static void installHook(Path hooks) throws IOException {
    Path start = Path.of(System.getProperty("varve.root", "")).toAbsolutePath().normalize();
    for (Path root = start; root != null; root = root.getParent()) {
      if (Files.exists(root.resolve(HOOK))) {
        Path hook = Files.createDirectories(hooks.resolve("qemu.d")).resolve("varve");
        Files.copy(root.resolve(HOOK), hook);
        Files.setPosixFilePermissions(hook, PosixFilePermissions.fromString("rwxr-xr-x"));
        return;
      }
    }
    throw new AssertionError("no checkout of Varve at or above " + start);
  }

  /// The words that precede the daemon's command. A system daemon also gets its own state
  /// directories and network.
  static List<String> prefix(Path folder, boolean system) {
    String script = COMMON + (system ? SYSTEM : "") + EXEC;
    return List.of("unshare", system ? "-mn" : "-m", "/bin/sh", "-ec", script, folder.toString());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Objects;

/// Where a libvirt daemon keeps the UEFI variables and the TPM state of its domains. Its API has no
/// call to store either.
///
/// @param nvram the directory of UEFI variables
/// @param swtpm contains a directory for each domain's UUID
record StateFolders(Path nvram, Path swtpm) {
  static final StateFolders SYSTEM =
      new StateFolders(Path.of("/var/lib/libvirt/qemu/nvram"), Path.of("/var/lib/libvirt/swtpm"));

  /// Those of the session daemon of the user who runs Varve.
  static StateFolders session() {
    String home = Objects.requireNonNullElse(System.getenv("HOME"), "/");
    String settings =
        Objects.requireNonNullElse(System.getenv("XDG_CONFIG_HOME"), home + "/.config");
    Path qemu = Path.of(settings, "libvirt", "qemu");
    return new StateFolders(qemu.resolve("nvram"), qemu.resolve("swtpm"));
  }

  static StateFolders of(String uri) {
    return uri.contains(":///session") ? session() : SYSTEM;
  }

  /// @param version as in the definition
  Path tpm(String uuid, String version) {
    return swtpm.resolve(uuid).resolve(version.equals("1.2") ? "tpm1.2" : "tpm2");
  }

  /// False if no daemon has ever used these directories.
  boolean exist() {
    return Files.isDirectory(nvram.resolveSibling(""));
  }

  /// Copies a file atomically and durably. It gets the owner of its directory; a system daemon
  /// changes that when it starts the domain.
  static void install(Path saved, Path target) throws IOException {
    createFolder(target.resolveSibling(""));
    AtomicFile.of(target).preparedBy(StateFolders::inheritOwner).write(Files.readAllBytes(saved));
  }

  private static void createFolder(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      createFolder(folder.resolveSibling(""));
      AtomicFile.createFolder(folder);
      Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwx--x--x"));
      inheritOwner(folder);
    }
  }

  private static void inheritOwner(Path file) throws IOException {
    Path folder = file.resolveSibling("");
    if (Files.getAttribute(file, "unix:uid").equals(0)) {
      for (String id : List.of("unix:gid", "unix:uid")) {
        Files.setAttribute(file, id, Files.getAttribute(folder, id), LinkOption.NOFOLLOW_LINKS);
      }
    }
  }
}

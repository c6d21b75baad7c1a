// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.file.AtomicFile;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Where a libvirt daemon keeps the UEFI variables and the TPM state of its domains. Its API has no
/// call to store either.
///
/// @param nvram the directory of UEFI variables
/// @param swtpm contains a directory for each domain's UUID
record StateFolders(Path nvram, Path swtpm) {
  static final StateFolders SYSTEM =
      new StateFolders(Path.of("/var/lib/libvirt/qemu/nvram"), Path.of("/var/lib/libvirt/swtpm"));

  private static final String PROBE =
      "<domain"
          + " type='qemu'><name>varve</name><memory>1024</memory><os><type>hvm</type></os></domain>";

  private static final Pattern SESSION_KEY =
      Pattern.compile("\"file\":\"(/[^\"]*)/lib/domain-[^/\"]*/master-key\\.aes\"");

  /// By URI.
  private static final Map<String, StateFolders> SESSIONS = new ConcurrentHashMap<>();

  /// The directories of a session daemon depend on its environment, which may differ from Varve's.
  /// They are beside the private files that it names in the command line of any domain.
  static StateFolders of(String uri, LibvirtConnection connection) throws LibvirtException {
    if (!uri.contains(":///session")) {
      return SYSTEM;
    }
    StateFolders folders = SESSIONS.get(uri);
    if (folders == null) {
      Matcher key = SESSION_KEY.matcher(connection.commandLine(PROBE));
      Path qemu = key.find() ? Path.of(key.group(1)) : ownSession();
      folders = new StateFolders(qemu.resolve("nvram"), qemu.resolve("swtpm"));
      SESSIONS.put(uri, folders);
    }
    return folders;
  }

  private static Path ownSession() {
    String home = Objects.requireNonNullElse(System.getenv("HOME"), "/");
    String settings =
        Objects.requireNonNullElse(System.getenv("XDG_CONFIG_HOME"), home + "/.config");
    return Path.of(settings, "libvirt", "qemu");
  }

  /// The raw UEFI variables of a domain whose definition names no file.
  Path variables(String domain) {
    return nvram.resolve(domain + "_VARS.fd");
  }

  /// The file that libvirt gives to a `<varstore>` without a path.
  Path varstore(String domain) {
    return nvram.resolveSibling("varstore").resolve(domain + ".json");
  }

  /// @param version as in the definition
  Path tpm(String uuid, String version) {
    return swtpm.resolve(uuid).resolve(version.equals("1.2") ? "tpm1.2" : "tpm2");
  }

  /// False if no daemon has ever used these directories.
  boolean exist() {
    return Files.isDirectory(nvram.resolveSibling(""));
  }

  /// Writes a file atomically and durably. It gets the owner of its directory; a system daemon
  /// changes that when it starts the domain.
  static void install(byte[] content, Path target) throws IOException {
    createFolder(target.resolveSibling(""));
    AtomicFile.of(target).preparedBy(StateFolders::inheritOwner).write(content);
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

  /// Contains a private directory for each running domain.
  Path domains() {
    return equals(SYSTEM) ? nvram.resolveSibling("") : nvram.resolveSibling("lib");
  }
}

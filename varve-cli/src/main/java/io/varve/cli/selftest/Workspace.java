// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardOpenOption.SYNC;
import static java.nio.file.StandardOpenOption.WRITE;

import io.varve.image.ImageInUseException;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.ops.io.Folders;
import io.varve.ops.vm.SelfTestNames;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// The directory of one run, with its home, pool and repository. The names of the run's domains
/// start with the directory's name, which is random.
///
/// The run locks the file `run`, which contains libvirt's URI. That file is created first and
/// deleted last, so an unlocked one marks an interrupted run, and cleaning up can be repeated.
final class Workspace implements Closeable {
  private static final String MARKER = "run";

  private final Path directory;
  private final FileStorage marker;
  private final Virsh virsh;
  private final Map<String, String> environment;

  private Workspace(
      Path directory, FileStorage marker, Virsh virsh, Map<String, String> environment) {
    this.directory = directory;
    this.marker = marker;
    this.virsh = virsh;
    this.environment = environment;
  }

  static Workspace create(Path parent, Virsh virsh, Map<String, String> environment)
      throws IOException {
    Path directory = parent.resolve(SelfTestNames.newRun());
    Files.createDirectory(directory);
    FileStorage marker = null;
    try {
      // QEMU's user must be able to traverse it.
      Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx--x--x"));
      Path file = Files.createFile(directory.resolve(MARKER));
      marker = lock(file);
      Files.writeString(file, virsh.uri(), WRITE, SYNC);
      return new Workspace(directory, marker, virsh, environment);
    } catch (IOException e) {
      try (FileStorage _ = marker) {
        Folders.delete(directory);
      } catch (IOException second) {
        e.addSuppressed(second);
      }
      throw e;
    }
  }

  /// Removes this user's interrupted runs from `parent`, and returns their number.
  static int removeInterrupted(Path parent, Virsh virsh, Map<String, String> environment)
      throws IOException {
    int removed = 0;
    for (Path directory : entries(parent)) {
      if (SelfTestNames.isRun(String.valueOf(directory.getFileName()))) {
        try {
          removed += removeIfInterrupted(directory, virsh, environment) ? 1 : 0;
        } catch (IOException e) {
          // Another process may have removed it.
          if (Files.exists(directory)) {
            throw e;
          }
        }
      }
    }
    return removed;
  }

  private static boolean removeIfInterrupted(
      Path directory, Virsh virsh, Map<String, String> environment) throws IOException {
    if (!Files.isDirectory(directory, NOFOLLOW_LINKS)
        || !Files.getAttribute(directory, "unix:uid", NOFOLLOW_LINKS).equals(uid())) {
      return false;
    }
    Path file = directory.resolve(MARKER);
    if (Files.notExists(file)) {
      return entries(directory).isEmpty() && Files.deleteIfExists(directory);
    }
    try (FileStorage marker = lock(file)) {
      new Workspace(directory, marker, virsh.withUri(Files.readString(file)), environment).remove();
      return true;
    } catch (ImageInUseException _) {
      return false;
    }
  }

  /// Not a `FileLock`, which ends when any part of this process opens and closes the file.
  private static FileStorage lock(Path marker) throws IOException {
    return FileStorage.open(marker, FileAccess.READ_WRITE, LockMode.WRITER);
  }

  static int uid() throws IOException {
    return (Integer) Files.getAttribute(Path.of("/proc/self"), "unix:uid");
  }

  String name() {
    return String.valueOf(directory.getFileName());
  }

  Path resolve(String file) {
    return directory.resolve(file);
  }

  /// Removes the domains and then the files. If libvirt keeps a domain, the files stay too.
  void remove() throws IOException {
    // Without a URI, the run was killed before it defined anything.
    if (!virsh.uri().isEmpty()) {
      removeDomains();
      for (Path log : logFiles()) {
        Files.deleteIfExists(log);
      }
    }
    for (Path entry : entries(directory)) {
      if (!entry.endsWith(MARKER)) {
        Folders.delete(entry);
      }
    }
    // NFS keeps an open file under another name, which would prevent the removal of its directory.
    marker.close();
    Files.deleteIfExists(directory.resolve(MARKER));
    Files.deleteIfExists(directory);
  }

  /// A request of a killed run may still start a domain, so only an empty list counts as success.
  private void removeDomains() throws IOException {
    StringBuilder output = new StringBuilder();
    for (int round = 0; ; round++) {
      List<String> domains =
          virsh.must("list", "--all", "--name").lines().filter(this::isOwn).toList();
      if (domains.isEmpty()) {
        return;
      }
      if (round == 3) {
        throw new CheckFailure("libvirt did not remove the test's domains", output.toString());
      }
      output.setLength(0);
      for (String domain : domains) {
        String uuid = virsh.run("domuuid", domain).firstLine();
        if (uuid.matches("[0-9a-f-]{36}")) {
          Files.deleteIfExists(startRecords().resolve(uuid));
        }
        output.append(virsh.run("destroy", domain).text());
        output.append(virsh.run("undefine", domain).text());
      }
    }
  }

  private boolean isOwn(String name) {
    return name.startsWith(name());
  }

  /// QEMU's logs of the run's domains, which libvirt does not delete.
  List<Path> logFiles() throws IOException {
    List<Path> own = new ArrayList<>();
    for (Path log : entries(logs())) {
      String name = String.valueOf(log.getFileName());
      // The boot test names its own domain, whose command line has a file of this directory.
      if (isOwn(name)
          || (name.startsWith("varve-verify-")
              && Files.readString(log, StandardCharsets.ISO_8859_1).contains(name()))) {
        own.add(log);
      }
    }
    return own;
  }

  private Path logs() {
    return isSession()
        ? userDirectory("XDG_CACHE_HOME", ".cache").resolve("libvirt/qemu/log")
        : Path.of("/var/log/libvirt/qemu");
  }

  /// See `docs/format/start-record.md`.
  private Path startRecords() {
    return isSession()
        ? userDirectory("XDG_CONFIG_HOME", ".config").resolve("libvirt/varve")
        : Path.of("/var/lib/libvirt/varve");
  }

  private boolean isSession() {
    return virsh.uri().contains(":///session");
  }

  private Path userDirectory(String variable, String fallback) {
    String home = environment.getOrDefault("HOME", "/");
    return Path.of(environment.getOrDefault(variable, home + "/" + fallback));
  }

  private static List<Path> entries(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      return List.of();
    }
    try (Stream<Path> entries = Files.list(directory)) {
      return entries.toList();
    }
  }

  /// Releases the lock, and removes nothing.
  @Override
  public void close() throws IOException {
    marker.close();
  }
}

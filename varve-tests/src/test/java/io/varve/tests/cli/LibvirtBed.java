// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/// A home with the pool `p` beside a libvirt daemon, for domains without a guest operating system.
final class LibvirtBed implements AutoCloseable {
  private static final Pattern DISK = Pattern.compile("(?s)<disk .*?</disk>");

  final Cli cli;

  /// Writable for the daemon's QEMU.
  final Path folder;

  private final LibvirtDaemon daemon;

  LibvirtBed(LibvirtDaemon daemon) throws IOException {
    this.daemon = daemon;
    folder = Files.createTempDirectory(daemon.images(), "");
    Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
    LibvirtDaemon.give(folder);
    cli = new Cli(folder.resolve("home"));
    cli.ok("pool", "create", "p", folder.resolve("pool").toString());
  }

  /// Creates a disk in the pool and returns its file.
  Path disk(String name) throws IOException {
    cli.ok("disk", "create", "p/" + name, "8M");
    LibvirtDaemon.give(file(name));
    return file(name);
  }

  /// The active layer of a disk.
  Path file(String disk) {
    return Path.of(cli.ok("disk", "path", disk).out().strip());
  }

  /// Creates a raw image outside the pool.
  Path image(String name) throws IOException {
    Path file = Files.write(folder.resolve(name), new byte[1 << 20]);
    LibvirtDaemon.give(file);
    return file;
  }

  /// Creates a disk in the pool and returns a plain `disk` element for it.
  String diskXml(String name, String device) throws IOException {
    return diskXml(disk(name), device);
  }

  static String diskXml(Path file, String device) {
    return """
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2'/><source file='%s'/><target dev='%s'/>
    </disk>
    """
        .formatted(file, device);
  }

  /// Takes the snapshots `s1` to `sN` of a disk.
  void snapshots(String disk, int count) throws IOException {
    Path home = folder.resolve("home");
    try (Varve varve =
        Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))))) {
      for (int i = 1; i <= count; i++) {
        varve.snapshots().create(DiskAddress.disk("p", disk), "s" + i, SnapshotKindChoice.AUTO);
      }
    }
  }

  /// Runs `varve serve` until the result is closed.
  TypedServer serve(String... options) throws IOException {
    List<String> words = new ArrayList<>(List.of("serve", "--listen", folder + "/s"));
    words.addAll(List.of(options));
    return new TypedServer(cli, folder.resolve("home"), words.toArray(String[]::new));
  }

  /// The group of the daemon's QEMU.
  String group() throws IOException {
    return Files.readAttributes(folder, PosixFileAttributes.class).group().getName();
  }

  /// Defines a domain and adds it to Varve.
  ///
  /// @param elements further children of `domain`, among them `devices`
  void define(String vm, String elements) throws IOException {
    define(VirtInstall.BIOS, vm, elements);
  }

  void define(VirtInstall machine, String vm, String elements) throws IOException {
    machine.define(daemon, vm, 32, elements);
    // libvirt sorts the disks by bus only once it has filled in the default buses.
    store(stored(vm));
    add(vm);
  }

  void add(String vm) {
    cli.ok("vm", "add", vm, "--libvirt", daemon.uri() + "#" + vm);
  }

  /// As `virsh define`.
  void store(String xml) throws IOException {
    virsh("define", Files.writeString(folder.resolve("domain.xml"), xml).toString());
  }

  /// Runs a `virsh` command that must succeed.
  String virsh(String... arguments) throws IOException {
    return daemon.virsh(arguments).ok().out();
  }

  /// Starts QEMU with its processors paused, which costs no CPU time.
  void start(String vm) throws IOException {
    virsh("start", vm, "--paused");
  }

  String stored(String vm) throws IOException {
    return virsh("dumpxml", vm, "--inactive", "--security-info");
  }

  /// The stored definition, without the names of layers.
  String settings(String vm) throws IOException {
    return withoutLayers(stored(vm));
  }

  /// The disks of the live definition, without the names of layers and the backing chains.
  String liveDiskSettings(String vm) throws IOException {
    return DISK.matcher(virsh("dumpxml", vm))
        .results()
        .map(MatchResult::group)
        .map(disk -> disk.replaceAll("(?s)\\s*<backingStore(.*</backingStore>|/>)", ""))
        .map(disk -> withoutLayers(disk.replaceAll(" index='\\d+'", "")))
        .collect(Collectors.joining("\n"));
  }

  private static String withoutLayers(String xml) {
    return xml.replaceAll("layers/[-0-9a-f]{36}\\.qcow2", "layers/LAYER");
  }

  /// Removes all domains of the daemon.
  @Override
  public void close() throws IOException {
    for (String vm : virsh("list", "--all", "--name").strip().lines().toList()) {
      // The first command fails for a domain that is off; the second runs regardless.
      daemon.virsh(
          "destroy %s; undefine %s --managed-save --nvram --snapshots-metadata --checkpoints-metadata"
              .formatted(vm, vm));
    }
  }
}

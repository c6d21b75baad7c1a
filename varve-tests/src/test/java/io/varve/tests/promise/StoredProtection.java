// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;

/// `protection-RELEASE.tar.gz`: the protected VM `shop` after a failover from `kvm1` to `kvm2`.
///
/// | name | what |
/// |---|---|
/// | `kvm1` | generation 0, with `@first`; still replicates to `vault` |
/// | `kvm2` | generation 1, with `@second`; a schedule, a scrub, a boot test, and both destinations |
/// | `vault` | the pool with the replica, which follows `kvm2` |
/// | `offsite` | a repository with a backup from each host |
///
/// Each host has its `home`, its pool `main` and its definition. The homes contain the repository's
/// master key, which protects only these test patterns.
///
/// @param made when the archive was taken
record StoredProtection(Instant made, Path folder) {
  /// The bytes that fill the first 128 KiB of `@first` and `@second`.
  static final int FIRST = 31;

  static final int SECOND = 32;

  private static final List<String> HOSTS = List.of("kvm1", "kvm2");

  /// Builds the hosts with the current program and archives them.
  static void record(Path archive, Path folder, LibvirtDaemon libvirt) throws IOException {
    Files.writeString(folder.resolve("password"), "stored");
    String protect = "vm protect shop --keep 7d --to vault";
    try (Host kvm1 = Host.named("kvm1", folder.resolve("kvm1"))) {
      kvm1.ok("pool create vault " + folder.resolve("vault"));
      prepare(kvm1);
      kvm1.ok("vm adopt " + BiosDomain.create(libvirt, "shop") + " --pool main");
      kvm1.ok(protect);
      snapshot(kvm1, "first", FIRST);
      kvm1.ok("backup create vm:shop offsite --no-snapshot --keep all");
      saveDefinition(kvm1, libvirt);
    }
    try (Host kvm2 = Host.named("kvm2", folder.resolve("kvm2"))) {
      kvm2.ok("pool rescan " + folder.resolve("vault"));
      prepare(kvm2);
      kvm2.ok("vm restore vault/shop --pool main --libvirt " + libvirt.uri());
      kvm2.ok(protect + " --to repo::offsite --test-boot 1d --pattern SeaBIOS");
      snapshot(kvm2, "second", SECOND);
      kvm2.ok("backup create vm:shop offsite --no-snapshot");
      kvm2.ok("status");
      saveDefinition(kvm2, libvirt);
    }
    Files.write(
        folder.resolve("story"),
        Stream.of(Instant.now(), folder, libvirt.uri()).map(Object::toString).toList());
    Archives.pack(archive, folder, "kvm1 kvm2 vault offsite password story");
  }

  private static void prepare(Host host) throws IOException {
    BiosDomain.createPools(host, "main");
    host.ok(addRepository(host.folder().getParent()));
  }

  static String addRepository(Path folder) {
    return "repo add offsite %s/offsite --password-file %1$s/password".formatted(folder);
  }

  private static void snapshot(Host host, String name, int pattern) {
    host.ok("disk write main/shop 0 --length 128K --pattern " + pattern);
    host.ok("vm snapshot shop@" + name);
    host.ok("vm replicate shop vault");
  }

  /// Both hosts use one libvirtd, which can have only one of the two domains.
  static void saveDefinition(Host host, LibvirtDaemon libvirt) throws IOException {
    String xml = libvirt.virsh("dumpxml", "shop").ok().out();
    Files.writeString(
        host.folder().resolve("shop.xml"), xml.replaceAll("<emulator>.*</emulator>", ""));
    libvirt.virsh("undefine", "shop").ok();
  }

  /// Unpacks an archive, and replaces the paths that it was recorded with.
  static StoredProtection unpack(Path archive, Path folder, LibvirtDaemon libvirt)
      throws IOException {
    List<String> story = Archives.unpack(archive, folder);
    String withPaths = "(home/(vms|verify|repositories)/.*|shop\\.xml)";
    Archives.replace(folder, withPaths, story.get(2), libvirt.uri());
    Archives.replace(folder, withPaths, story.get(1), folder.toString());
    for (String host : HOSTS) {
      ReleasedHome.move(folder.resolve(host).resolve("home"), story.get(1), folder);
      try (Stream<Path> files = Files.walk(folder.resolve(host).resolve("main"))) {
        for (Path file : files.toList()) {
          LibvirtDaemon.give(file);
        }
      }
    }
    return new StoredProtection(Instant.parse(story.getFirst()), folder);
  }
}

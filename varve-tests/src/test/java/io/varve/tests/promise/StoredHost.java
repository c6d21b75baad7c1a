// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/// An archive of a host as a release left it: `host-RELEASE.tar.gz`. It was taken in the middle of
/// a live snapshot with the server running, so it is what a crash of the host leaves behind.
///
/// | name | what |
/// |---|---|
/// | VM `shop` | QMP; `main/root` and `main/logs`; `@lunch` has memory and UEFI variables; a schedule |
/// | VM `web` | libvirt; `main/web`; `@one` |
/// | VM `inside` | QMP; `san/db` on external storage; `@lunch` has memory |
/// | VM `served` | QMP; `main/data` through the server; `@one` |
/// | VM `cut` | QMP; `main/cut`; the snapshot `@half` was interrupted after the switch |
/// | pool `usb` | replicas of `main/data`, which `upkeep` updates, and of the VM `shop` |
///
/// @param made when the archive was taken
/// @param digests lines `STATE SHA-256`, as that release read each disk and snapshot
record StoredHost(Instant made, List<String> digests) {
  static final String DOMAIN = "stored";

  /// Builds the host with the current program and archives it.
  static void record(Path archive, Path folder, LibvirtDaemon libvirt) throws IOException {
    try (Host host = Host.named("stored", folder)) {
      host.ok("pool create main " + folder.resolve("main"));
      host.ok("pool create usb " + folder.resolve("usb"));
      host.ok(
          "pool create san %s --kind external"
              .formatted(Files.createDirectory(folder.resolve("san"))));
      List<String> disks =
          List.of("main/root", "main/logs", "main/web", "main/data", "main/cut", "san/db");
      for (String disk : disks) {
        host.ok("disk create " + disk + " 1M");
        host.ok(
            "disk write %s 0 --length 128K --pattern %d".formatted(disk, disks.indexOf(disk) + 1));
      }
      recordVms(host, libvirt);
      recordUpkeep(host);
      List<String> story = new ArrayList<>(List.of(Instant.now() + " " + folder, libvirt.uri()));
      states(host).forEach(state -> story.add(state + " " + digest(host, state)));
      Files.write(folder.resolve("story"), story);
      host.startVm("cut", "main/cut");
      host.ok("vm add cut --qmp " + host.monitor("cut"));
      archiveDuringSnapshot(archive, folder);
    }
  }

  private static void recordVms(Host host, LibvirtDaemon libvirt) throws IOException {
    host.startVm("shop", "main/root", "main/logs");
    host.ok("vm add shop --qmp " + host.monitor("shop"));
    host.ok("vm snapshot shop@lunch --memory -m lunch --expires 3000d");
    host.stopVm("shop");
    host.ok("disk write main/root 64K --length 128K --pattern 11");
    Files.write(host.folder().resolve("shop.vars"), new byte[128 << 10]);

    host.startVm("inside", "san/db");
    host.ok("vm add inside --qmp " + host.monitor("inside"));
    host.ok("vm snapshot inside@lunch --memory");
    host.stopVm("inside");
    host.ok("disk write san/db 64K --length 128K --pattern 12");

    libvirt.define(DOMAIN, Path.of(host.file("main/web")));
    host.ok("vm add web --libvirt " + libvirt.uri() + "#" + DOMAIN);
    host.ok("vm snapshot web@one");
    host.ok("disk write main/web 64K --length 128K --pattern 13");
    String xml = libvirt.virsh("dumpxml", DOMAIN).ok().out();
    Files.writeString(
        host.folder().resolve("domain.xml"),
        xml.replaceAll("machine='[^']*'", "machine='pc'")
            .replaceAll("(?s)<emulator>.*</emulator>|<serial .*</console>", ""));
    libvirt.virsh("undefine", DOMAIN).ok();
    libvirt.virsh("define", host.folder().resolve("domain.xml").toString()).ok();

    host.serve("usb/r*");
    host.ok("attach main/data");
    host.startVm("served", "nbd:main/data");
    host.ok("vm add served --qmp " + host.monitor("served"));
    host.ok("vm snapshot served@one");
    host.stopVm("served");
    host.ok("attach main/data@one");
    ToolRun.of(List.of("qemu-io", "-f", "raw", "-c", "write -P 14 64K 128K", host.uri("main/data")))
        .ok();
  }

  private static void recordUpkeep(Host host) {
    host.ok("replica send main/data usb --follow");
    host.ok("replica send vm:shop usb");
    host.ok("schedule set vm:shop --keep 2 --every 1h --stop-at 100%");
    host.ok("schedule set disk:main/data --keep 24h,7d --stop-at 100%");
    host.ok("schedule set pool:san --keep 7d --stop-at 100%");
    changeScheduledDisks(host, 15);
    host.ok("upkeep");
  }

  /// A schedule takes no snapshot of an unchanged disk.
  static void changeScheduledDisks(Host host, int pattern) {
    for (String disk : List.of("main/root", "main/logs", "main/data")) {
      host.ok("disk write %s 512K --length 4K --pattern %d".formatted(disk, pattern));
    }
  }

  private static void archiveDuringSnapshot(Path archive, Path folder) {
    Path home = folder.resolve("home");
    String members = "home main usb san story domain.xml shop.vars inside.vars";
    EngineConfig config =
        EngineConfig.of(home, SqliteCatalog.ofHome(home))
            .withSteps((_, step) -> {
              try {
                if (step.equals("freeze")) {
                  Archives.pack(archive, folder, members);
                }
              } catch (IOException e) {
                throw new UncheckedIOException(e);
              }
            });
    try (Varve varve = Varve.open(config)) {
      varve.vms().snapshot("cut", "half", VmSnapshotSpec.PLAIN);
    }
  }

  /// Unpacks an archive, replaces the paths it was recorded with, and defines its domain.
  static StoredHost unpack(Path archive, Path folder, LibvirtDaemon libvirt) throws IOException {
    List<String> story = Archives.unpack(archive, folder);
    String[] first = story.getFirst().split(" ");
    Instant made = Instant.parse(first[0]);
    ReleasedHome.move(folder.resolve("home"), first[1], folder);
    // The definitions in VM states stay as they are, because they have checksums.
    String withPaths = "(vms/.*|server|state|domain.xml)";
    Archives.replace(folder, withPaths, story.get(1), libvirt.uri());
    Archives.replace(folder, withPaths, first[1], folder.toString());
    libvirt.virsh("define", folder.resolve("domain.xml").toString()).ok();
    // The archives lack these variables, which no guest has written. A snapshot needs them.
    Files.write(folder.resolve("cut.vars"), new byte[128 << 10]);
    return new StoredHost(made, story.subList(2, story.size()));
  }

  /// A clock that starts some time after the archive was taken.
  Clock clock(Duration later) {
    return Archives.clock(made.plus(later));
  }

  /// The addresses of all disks and their snapshots.
  private static List<String> states(Host host) {
    List<String> states = new ArrayList<>();
    for (String row : host.ok("disk list -H").out().lines().toList()) {
      String disk = row.substring(0, row.indexOf('\t'));
      states.add(disk);
      states.addAll(snapshots(host, disk));
    }
    return states;
  }

  /// The addresses of a disk's snapshots, `POOL/DISK@NAME`.
  static List<String> snapshots(Host host, String disk) {
    return host.ok("snapshot list -H " + disk)
        .out()
        .lines()
        .map(row -> row.split("\t", -1))
        .filter(row -> row[0].equals(disk) && row[4].equals("snapshot"))
        .map(row -> disk + "@" + row[1])
        .toList();
  }

  static String digest(Host host, String state) {
    return Archives.sha256(host.ok("disk read " + state + " 0 1M").bytes());
  }
}

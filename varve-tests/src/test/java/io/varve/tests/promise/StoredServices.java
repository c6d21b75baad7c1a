// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// `services-RELEASE.tar.gz`: what a release stored to protect a VM and to serve its API.
///
/// | name | what |
/// |---|---|
/// | VM `app` | libvirt; `main/app`; `@one` has checksums and a boot test; a replica in `vault` |
/// | `main/log` | I/O limits, a schedule and automatic replication |
/// | restore `cold` | of only the disks; unfinished |
/// | restore `live` | unfinished; its guest has written to the overlay, and is off |
/// | home | hooks, tokens, a scheduled boot test, the audit log and the outcome of a request |
///
/// @param made when the archive was taken
/// @param layer the file of `main/app@one`
record StoredServices(Instant made, Path layer) {
  /// The byte that fills the first 128 KiB of `main/app@one`.
  static final int DATA = 77;

  /// The byte that the guest of the live restore wrote to its first 4 KiB.
  static final int WRITTEN = 7;

  static final List<String> DOMAINS = List.of("app", "live");

  /// The path and curl's options of the request whose outcome is stored.
  static final String SNAPSHOTS = "pools/main/disks/log/snapshots";

  static final List<String> IDEMPOTENT =
      List.of("-H", "Idempotency-Key: stored", "--json", "{\"name\":\"once\"}");

  /// Builds the host with the current program and archives it.
  static void record(Path archive, Path folder, LibvirtDaemon libvirt) throws IOException {
    try (Host host = Host.named("stored", folder)) {
      BiosDomain.createPools(host, "main", "vault");
      host.ok("disk create main/app 1M");
      host.ok("disk write main/app 0 --length 128K --pattern " + DATA);
      Path layer = Path.of(host.file("main/app"));
      LibvirtDaemon.give(layer);
      BiosDomain.define(libvirt, "app", layer);
      host.ok("vm add app --libvirt " + libvirt.uri() + "#app");
      host.ok("vm snapshot app@one");
      host.ok("replica send vm:app vault --no-snapshot");
      host.ok("vm verify app --pattern SeaBIOS");
      host.ok("vm verify vault/app --every 1w --pattern SeaBIOS --libvirt " + libvirt.uri());
      recordSettings(host);
      recordRestores(host, libvirt);
      for (String domain : DOMAINS) {
        String xml = libvirt.virsh("dumpxml", domain).ok().out();
        Files.writeString(
            folder.resolve(domain + ".xml"), xml.replaceAll("<emulator>.*</emulator>", ""));
        libvirt.virsh("undefine", domain).ok();
      }
      Files.write(
          folder.resolve("story"),
          Stream.of(Instant.now(), folder, libvirt.uri(), folder.relativize(layer))
              .map(Object::toString)
              .toList());
    }
    Archives.pack(archive, folder, "--exclude=home/tls home main vault story app.xml live.xml");
  }

  private static void recordSettings(Host host) throws IOException {
    host.ok("disk create main/log 1M");
    host.ok("disk set main/log --iops 2000 --bandwidth 100M --io-mode buffered");
    host.ok("schedule set disk:main/log --keep 24h --stop-at 100%");
    host.ok("replica send main/log vault --follow");
    for (String event : List.of("before-snapshot", "after-snapshot", "failure")) {
      host.varve()
          .ok("hook", "set", event, "--on", event, "--command", "echo $VARVE_HOOK_EVENT >> events");
    }
    String bearer = StoredTokens.create(host);
    try (Loopback loopback = new Loopback()) {
      host.serveHttps(loopback.https());
      assertThat(StoredTokens.send(host, loopback.https(), bearer, SNAPSHOTS, IDEMPOTENT).status())
          .isEqualTo(201);
      host.stopServer();
    }
    host.ok("scrub");
    host.ok("scrub main --every 30d --rate 50M");
  }

  private static void recordRestores(Host host, LibvirtDaemon libvirt) {
    HookedCalls.interruptRestore(host, "vault/app", "cold");
    HookedCalls.interruptRestore(
        host,
        Map.of(
            "source",
            "vault/app",
            "pool",
            "main",
            "as",
            "live",
            "live",
            true,
            "libvirt",
            libvirt.uri()),
        () -> {
          try {
            for (String request : List.of("write -P " + WRITTEN + " 0 4k", "flush")) {
              String io =
                  "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"%s\""
                      .formatted(request);
              libvirt.virsh("qemu-monitor-command", "--hmp", "live", io).ok();
            }
            libvirt.virsh("destroy", "live").ok();
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        });
  }

  /// Unpacks an archive, replaces the paths it was recorded with, and defines its domains.
  static StoredServices unpack(Path archive, Path folder, LibvirtDaemon libvirt)
      throws IOException {
    List<String> story = Archives.unpack(archive, folder);
    ReleasedHome.move(folder.resolve("home"), story.get(1), folder);
    String withPaths = "(home/(vms|restores|verify)/.*|server|\\w+\\.xml)";
    Archives.replace(folder, withPaths, story.get(2), libvirt.uri());
    Archives.replace(folder, withPaths, story.get(1), folder.toString());
    for (Path overlay : Archives.files(folder, "restoring/.*qcow2")) {
      String export = "nbd+unix:///vda?socket=" + overlay.resolveSibling("nbd");
      QemuTools.require().img("rebase", "-u", "-F", "raw", "-b", export, overlay.toString()).ok();
    }
    for (String pool : List.of("main", "vault")) {
      try (Stream<Path> files = Files.walk(folder.resolve(pool))) {
        for (Path file : files.toList()) {
          LibvirtDaemon.give(file);
        }
      }
    }
    for (String domain : DOMAINS) {
      libvirt.virsh("define", folder.resolve(domain + ".xml").toString()).ok();
    }
    return new StoredServices(Instant.parse(story.getFirst()), folder.resolve(story.get(3)));
  }
}

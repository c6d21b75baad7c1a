// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Direct backups and their runs keep working.
///
/// `direct-RELEASE.tar.gz` is a host whose rule backs up `mail`, with its image and its repository.
@Tag("interop")
@Tag("libvirt")
@Tag("essential")
class ReleasedDirectIT {
  private static final int FIRST = 61;
  private static final int SECOND = 62;

  /// A host with the domain `mail`, the pool `main` and the repository `offsite`.
  private static Host host(LibvirtDaemon libvirt) throws IOException {
    Path folder = Files.createDirectory(libvirt.images().resolve("h1"));
    Host host = Host.named("h1", folder);
    BiosDomain.createPools(host, "main");
    LibvirtDaemon.give(Files.createDirectory(folder.resolve("images")));
    StoredDomains.define(libvirt, folder, "mail");
    Files.writeString(folder.resolve("password"), "stored");
    host.ok(StoredProtection.addRepository(folder));
    return host;
  }

  private static String rule(LibvirtDaemon libvirt) {
    return "vm protect --all --direct --keep 7d --to repo::offsite --libvirt " + libvirt.uri();
  }

  private static void qemuIo(Path folder, String command) throws IOException {
    ToolRun.of(List.of("qemu-io", "-c", command, StoredDomains.image(folder, "mail").toString()))
        .ok();
  }

  /// As in [CommandTour], existing lines must not change.
  @Test
  void commandsKeepTheirFieldsColumnsAndExitCodes() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        Host host = host(libvirt)) {
      Recorder recorder = new Recorder(host.varve(), host.folder());
      recorder.abbreviate(libvirt.uri(), "URI");
      recorder.run(rule(libvirt));
      qemuIo(host.folder(), "write -P 1 0 64k");
      recorder.run("vm snapshot mail@one");
      qemuIo(host.folder(), "write -P 2 0 64k");
      recorder.run("backup now");
      recorder.run("runs");
      recorder.run("runs last");
      recorder.run("vm revert mail@one --to-original --yes");
      recorder.run("vm restore repo::offsite --all --accept");
      recorder.run("hook set report --on report --mail admin@example.org");
      recorder.run("hook list");
      recorder.run("status");
      Released.verify("direct-answers.txt", recorder.facts());
    }
  }

  @Test
  void recordedRequestsGetCompatibleResponses() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        Host host = host(libvirt)) {
      host.serve();
      new HttpReplay(host)
          .with("libvirt", libvirt.uri())
          .with("domain", URLEncoder.encode(libvirt.uri() + "#mail", UTF_8))
          .with("daemon", libvirt.images().getParent().toString())
          .verify("http-direct.txt");
    }
  }

  static List<Path> archives() throws IOException {
    return Released.archives("direct", ReleasedDirectIT::record);
  }

  /// The image has a write that no backup has.
  private static void record(Path archive) throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
      Path folder;
      try (Host host = host(libvirt)) {
        folder = host.folder();
        host.ok(rule(libvirt));
        qemuIo(folder, "write -P %d 0 64k".formatted(FIRST));
        host.ok("vm snapshot mail@first");
        qemuIo(folder, "write -P %d 0 64k".formatted(SECOND));
      }
      String xml = libvirt.virsh("dumpxml", "mail").ok().out();
      Files.writeString(folder.resolve("mail.xml"), xml.replaceAll("<emulator>.*</emulator>", ""));
      Files.write(
          folder.resolve("story"),
          Stream.of(Instant.now(), folder, libvirt.uri()).map(Object::toString).toList());
      Archives.pack(archive, folder, "home main images offsite password mail.xml story");
    }
  }

  @ParameterizedTest
  @MethodSource("archives")
  void aStoredHostContinuesItsBackupsAndRestoresThem(Path archive) throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
      Path folder = Files.createDirectory(libvirt.images().resolve("h1"));
      Instant made = unpack(archive, folder, libvirt);
      try (Host host = Host.named("h1", folder, Archives.clock(made.plus(Duration.ofDays(1))))) {
        assertThat(host.ok("runs --vm mail").out()).contains("succeeded");
        assertThat(host.ok("upkeep").out()).contains("backed up @auto-");
        assertThat(host.ok("backup list offsite -H").out().lines()).hasSize(3);
        host.ok("backup check offsite --read-data");

        assertThat(host.ok("status").out()).contains("1 of 1 VM backed up");

        // The stored backups name the path that the image was recorded at, so they become copies.
        String copy = " --pool main --libvirt " + libvirt.uri() + " --as ";
        host.ok("vm restore repo::offsite/mail@first" + copy + "first");
        host.ok("vm restore repo::offsite/mail" + copy + "newest");
        assertThat(host.ok("disk read main/first 0 64K").bytes()).containsOnly(FIRST);
        assertThat(host.ok("disk read main/newest 0 64K").bytes()).containsOnly(SECOND);
      }
    }
  }

  /// Returns when the archive was made.
  private static Instant unpack(Path archive, Path folder, LibvirtDaemon libvirt)
      throws IOException {
    List<String> story = Archives.unpack(archive, folder);
    String withPaths = "(home/((vms|host-rules)/.*|repositories/.*\\.json)|mail\\.xml)";
    Archives.replace(folder, withPaths, story.get(2), libvirt.uri());
    Archives.replace(folder, withPaths, story.get(1), folder.toString());
    ReleasedHome.move(folder.resolve("home"), story.get(1), folder);
    StoredDomains.moveRule(folder, story.get(2), libvirt);
    StoredDomains.giveToQemu(folder);
    libvirt.virsh("define", folder.resolve("mail.xml").toString()).ok();
    return Instant.parse(story.getFirst());
  }
}

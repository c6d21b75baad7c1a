// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Groups of VMs, drills, and the restore of a host that an earlier release backed up keep working.
///
/// `recovery-RELEASE.tar.gz` has only what outlives a host: a repository and a pool of replicas.
@Tag("interop")
@Tag("libvirt")
@Tag("essential")
class ReleasedRecoveryIT {
  private static Host host(LibvirtDaemon libvirt, String name) throws IOException {
    return Host.named(name, Files.createDirectory(libvirt.images().resolve(name)));
  }

  /// Adopts `app` and `db`, and creates the pool `vault`.
  private static void prepare(Host host, LibvirtDaemon libvirt) throws IOException {
    BiosDomain.createPools(host, "main", "vault");
    for (String name : List.of("app", "db")) {
      host.ok("vm adopt " + BiosDomain.create(libvirt, name) + " --pool main");
    }
  }

  /// As in [CommandTour], existing lines must not change.
  @Test
  void commandsKeepTheirFieldsColumnsAndExitCodes() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        Host host = host(libvirt, "h1")) {
      prepare(host, libvirt);
      Recorder recorder = new Recorder(host.varve(), host.folder());
      recorder.abbreviate(libvirt.uri(), "URI");
      recorder.run("vm snapshot app,db@one");
      recorder.run("vm revert app,db@one --dry-run");
      recorder.run("vm revert app,db@one --yes");
      recorder.run("vm clone app,db@one test");
      recorder.run("vm flatten test-app --dry-run");
      recorder.run("vm flatten test-app");
      recorder.run("vm delete app,db@one --yes");
      recorder.run("vm protect app,db --keep 7d --to vault --away 14d");
      recorder.run("vm protect app --show");
      recorder.table("vm protect app --show");
      String restore = "vm restore vault --all --pool main --libvirt " + libvirt.uri();
      recorder.run(restore + " --drill --except db --pattern SeaBIOS");
      recorder.run(restore + " --dry-run");
      recorder.run(restore + " --yes");
      Released.verify("groups-answers.txt", recorder.facts());
    }
  }

  @Test
  void recordedRequestsGetCompatibleResponses() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        Host host = host(libvirt, "h1")) {
      prepare(host, libvirt);
      host.serve();
      new HttpReplay(host)
          .with("libvirt", libvirt.uri())
          .with("daemon", libvirt.images().getParent().toString())
          .verify("http-groups.txt");
    }
  }

  static List<Path> archives() throws IOException {
    return Released.archives("recovery", ReleasedRecoveryIT::record);
  }

  /// `app` and `db` are a group. A rule mirrors `mail`, which starts with the host.
  private static void record(Path archive) throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        Host host = host(libvirt, "lost")) {
      prepare(host, libvirt);
      Path folder = host.folder();
      Files.writeString(folder.resolve("password"), "stored");
      host.ok(StoredProtection.addRepository(folder));
      host.ok("disk write main/app 0 --length 64K --pattern 51");
      host.ok("disk write main/db 0 --length 64K --pattern 52");
      host.ok("vm snapshot app,db@one");
      BiosDomain.create(libvirt, "mail");
      libvirt.virsh("autostart", "mail").ok();
      libvirt.virsh("start", "mail", "--paused").ok();
      StoredDomains.writeAsGuest(libvirt, 0, 53);
      libvirt.virsh("destroy", "mail", "--graceful").ok();
      String to = " --to vault --to repo::offsite";
      host.ok("vm protect app,db --keep 7d --dest-keep 12mo --away 14d" + to);
      host.ok(
          "vm protect --all --except test-* --pool main --keep 3d --libvirt " + libvirt.uri() + to);
      host.ok("upkeep");
      Files.writeString(folder.resolve("story"), Instant.now() + "\n");
      Archives.pack(archive, folder, "offsite vault password story");
    }
  }

  @ParameterizedTest
  @MethodSource("archives")
  void storedBackupsRestoreTheHost(Path archive) throws IOException {
    restoresTheHost(archive, "repo::offsite");
  }

  @ParameterizedTest
  @MethodSource("archives")
  void storedReplicasRestoreTheHost(Path archive) throws IOException {
    restoresTheHost(archive, "vault");
  }

  private static void restoresTheHost(Path archive, String source) throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
      Path folder = Files.createDirectory(libvirt.images().resolve("new"));
      Instant made = Instant.parse(Archives.unpack(archive, folder).getFirst());
      try (Host host = Host.named("new", folder, Archives.clock(made.plus(Duration.ofDays(1))))) {
        BiosDomain.createPools(host, "main");
        host.ok(StoredProtection.addRepository(folder));
        host.ok("pool rescan " + folder.resolve("vault"));

        String restore = "vm restore %s --all --pool main --take-over --yes --libvirt %s";
        Cli.Result restored = host.ok(restore.formatted(source, libvirt.uri()));

        assertThat(restored.out()).containsOnlyOnce("not to their original paths");
        assertThat(restored.err()).contains("protecting VM mail");
        assertThat(host.ok("disk read main/app 0 64K").bytes()).containsOnly(51);
        assertThat(host.ok("disk read main/db 0 64K").bytes()).containsOnly(52);
        assertThat(host.ok("disk read main/mail 0 64K").bytes()).containsOnly(53);
        assertThat(libvirt.virsh("list", "--all", "--autostart", "--name").ok().out().strip())
            .isEqualTo("mail");
        assertThat(host.ok("vm protect db --show").out())
            .contains("7d", "12m", "14d", "repo::offsite", "vault", "at one instant for app,db");
        assertThat(host.ok("vm protect mail --show -H").out()).contains("keep\t3d\trule");
        assertThat(host.ok("vm protect --all --show").out()).contains("test-*");
        host.ok("doctor --deep");
      }
      for (Path image : Archives.files(folder, ".*\\.qcow2")) {
        QemuTools.require().check(image).assertClean();
      }
    }
  }
}

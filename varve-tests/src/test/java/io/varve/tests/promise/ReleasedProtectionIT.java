// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Protected VMs, generations of replicas and backup repositories of earlier releases keep working.
@Tag("interop")
@Tag("libvirt")
@Tag("essential")
class ReleasedProtectionIT {
  private static LibvirtDaemon libvirt;

  @BeforeAll
  static void startLibvirt() throws IOException {
    libvirt = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopLibvirt() throws IOException {
    if (libvirt != null) {
      libvirt.close();
    }
  }

  private static Path folder(String name) throws IOException {
    return Files.createDirectory(libvirt.images().resolve(name));
  }

  @Test
  void commandsKeepTheirFieldsColumnsAndExitCodes() throws IOException {
    try (Host host = Host.named("h1", folder("tour"))) {
      Released.verify("protection-answers.txt", new ProtectionTour(host, libvirt).facts());
    }
  }

  @Test
  void recordedRequestsGetCompatibleResponses() throws IOException {
    try (Host host = Host.named("h1", folder("http"))) {
      BiosDomain.createPools(host, "main", "vault");
      BiosDomain.create(libvirt, "web");
      BiosDomain.create(libvirt, "blog");
      host.serve();
      new HttpReplay(host)
          .with("libvirt", libvirt.uri())
          .with("encodedLibvirt", URLEncoder.encode(libvirt.uri(), StandardCharsets.UTF_8))
          .with("daemon", libvirt.images().getParent().toString())
          .verify("http-protection.txt");
    }
  }

  static List<Path> archives() throws IOException {
    return Released.archives(
        "protection", file -> StoredProtection.record(file, folder("new"), libvirt));
  }

  @ParameterizedTest
  @MethodSource("archives")
  void storedProtectionContinuesAndFailsBack(Path archive) throws IOException {
    Path folder = folder(archive.getFileName().toString().replace(".tar.gz", ""));
    StoredProtection stored = StoredProtection.unpack(archive, folder, libvirt);
    InstantSource nextDay = Archives.clock(stored.made().plus(Duration.ofDays(1)));
    try (Host kvm1 = new Host(folder.resolve("kvm1"), nextDay);
        Host kvm2 = new Host(folder.resolve("kvm2"), nextDay);
        Host fresh = Host.named("kvm3", folder.resolve("kvm3"), nextDay)) {
      // First, before this program has recorded a generation.
      define(kvm1);
      Cli.Result outdated = kvm1.varve().run("vm", "replicate", "shop", "vault");
      assertThat(outdated.code()).isEqualTo(1);
      assertThat(outdated.err()).contains("kvm2", "generation 1");
      assertThat(kvm1.varve().run("backup", "create", "vm:shop", "offsite").code()).isEqualTo(1);
      assertReads(kvm1, "vault/shop", StoredProtection.SECOND);

      StoredProtection.saveDefinition(kvm1, libvirt);
      define(kvm2);
      upkeepContinuesTheProtection(kvm2);
      passwordAloneRestoresEachBackup(fresh, stored);
      kvm2.ok("vm protect shop --off");
      kvm2.ok("doctor --deep");

      StoredProtection.saveDefinition(kvm2, libvirt);
      define(kvm1);
      kvm1.ok("vm restore vault/shop --pool main --failback --libvirt " + libvirt.uri());
      assertReads(kvm1, "main/shop", 33);
      write(kvm1, 34);
      kvm1.ok("vm replicate shop vault");
      assertReads(kvm1, "vault/shop", 34);
      kvm1.ok("doctor --deep");
    } finally {
      libvirt.virsh("undefine", "shop");
    }
    for (Path image : Archives.files(folder, ".*\\.qcow2")) {
      QemuTools.require().check(image).assertClean();
    }
  }

  private static void upkeepContinuesTheProtection(Host host) {
    assertThat(host.ok("schedule list -H").out()).contains("shop", "7d");
    assertThat(host.ok("scrub main --status").out()).contains("30d");
    host.ok("replica verify vm:shop vault --all");
    write(host, 33);
    assertThat(host.ok("upkeep").out()).contains(" boots");
    assertReads(host, "vault/shop", 33);
    host.ok("status");
    host.ok("backup check offsite --read-data");
  }

  private static void passwordAloneRestoresEachBackup(Host host, StoredProtection stored)
      throws IOException {
    BiosDomain.createPools(host, "main");
    host.ok(StoredProtection.addRepository(stored.folder()));
    String restore = "vm restore repo::offsite/%s --pool main --disks-only --as %s";
    host.ok(restore.formatted("shop@first", "first"));
    assertReads(host, "main/first", StoredProtection.FIRST);
    host.ok(restore.formatted("shop@second", "second"));
    assertReads(host, "main/second", StoredProtection.SECOND);
    host.ok(restore.formatted("shop", "newest"));
    assertReads(host, "main/newest", 33);
  }

  private static void define(Host host) throws IOException {
    libvirt.virsh("define", host.folder().resolve("shop.xml").toString()).ok();
  }

  private static void write(Host host, int pattern) {
    host.ok("disk write main/shop 0 --length 128K --pattern " + pattern);
  }

  private static void assertReads(Host host, String disk, int pattern) {
    assertThat(host.ok("disk read " + disk + " 0 128K").bytes()).as(disk).containsOnly(pattern);
  }
}

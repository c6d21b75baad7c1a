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
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Checksums, replicas, hooks, tokens, boot tests and restores of earlier releases keep working.
@Tag("interop")
@Tag("libvirt")
@Tag("essential")
class ReleasedServicesIT {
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
  void commandsKeepTheirFieldsAndSteps() throws IOException {
    try (Host host = Host.named("h1", folder("tour"))) {
      Released.verify("recovery-answers.txt", new RecoveryTour(host, libvirt).facts());
    }
  }

  @Test
  void recordedRequestsGetCompatibleResponses() throws IOException {
    try (Host host = Host.named("h1", folder("http"))) {
      BiosDomain.createPools(host, "main", "fast", "vault");
      BiosDomain.create(libvirt, "web");
      host.serve();
      new HttpReplay(host)
          .with("libvirt", libvirt.uri())
          .with("daemon", libvirt.images().getParent().toString())
          .verify("http-libvirt.txt");
    }
  }

  static List<Path> archives() throws IOException {
    return Released.archives(
        "services", file -> StoredServices.record(file, folder("new"), libvirt));
  }

  @ParameterizedTest
  @MethodSource("archives")
  void storedServicesKeepWorking(Path archive) throws IOException {
    Path folder = folder(archive.getFileName().toString().replace(".tar.gz", ""));
    StoredServices stored = StoredServices.unpack(archive, folder, libvirt);
    try (Host host = new Host(folder, Archives.clock(stored.made().plus(Duration.ofHours(2))))) {
      // First, before anything could compute new checksums.
      checksumsFindDamageAndTheReplicaRepairsIt(host, stored.layer());
      restoresResume(host);
      upkeepRunsTheStoredWork(host);
      apiKeepsItsTokensAndHistory(host);
      host.ok("doctor --deep");
    } finally {
      for (String domain : StoredServices.DOMAINS) {
        libvirt.virsh("undefine", domain).ok();
      }
    }
    for (Path image : Archives.files(folder, ".*\\.qcow2")) {
      QemuTools.require().check(image).assertClean();
    }
  }

  private static void checksumsFindDamageAndTheReplicaRepairsIt(Host host, Path layer)
      throws IOException {
    BitRot.flip(layer, StoredServices.DATA);
    Cli.Result scrub = host.varve().run("scrub", "main/app");
    assertThat(scrub.code()).isEqualTo(1);
    assertThat(scrub.out()).contains("main/app@one");
    assertThat(host.folder().resolve("home/events")).hasContent("failure");
    host.ok("scrub main --repair --damaged");
    assertThat(host.ok("disk read main/app@one 0 128K").bytes()).containsOnly(StoredServices.DATA);
    host.ok("replica verify vm:app --all");
    assertThat(host.ok("scrub main --status").out()).contains("30d");
  }

  private static void restoresResume(Host host) throws IOException {
    assertThat(host.ok("vm restore --list -H").out()).contains("cold", "live");
    assertThat(host.varve().run("snapshot", "create", "main/cold@early").code()).isEqualTo(1);
    host.ok("vm restore --resume cold");
    assertThat(host.ok("disk read main/cold 0 128K").bytes()).containsOnly(StoredServices.DATA);

    host.ok("vm restore --resume live");
    assertThat(libvirt.virsh("domblklist", "live").ok().out()).contains(host.file("main/live"));
    assertThat(host.ok("disk read main/live 0 4K").bytes()).containsOnly(StoredServices.WRITTEN);
    assertThat(host.ok("disk read main/live 4K 124K").bytes()).containsOnly(StoredServices.DATA);
    assertThat(host.ok("vm restore --list -H").out()).isEmpty();
  }

  private static void upkeepRunsTheStoredWork(Host host) {
    String booted = "varve_vm_verify_failed{pool=\"%s\",vm=\"app\"} 0";
    assertThat(host.ok("metrics").out())
        .contains(booted.formatted("main"))
        .doesNotContain(booted.formatted("vault"));
    assertThat(host.json("disk show main/log").findValue("iops").asInt()).isEqualTo(2000);
    host.ok("disk write main/log 0 --length 4K --pattern 5");
    host.ok("upkeep");
    assertThat(host.folder().resolve("home/events"))
        .hasContent("failure\nbefore-snapshot\nafter-snapshot");
    assertThat(host.ok("disk read vault/log 0 4K").bytes()).containsOnly(5);
    assertThat(host.ok("metrics").out()).contains(booted.formatted("vault"));

    host.ok("disk write main/app 0 --length 4K --pattern 6");
    host.ok("replica send vm:app vault");
    assertThat(host.ok("disk read vault/app 0 4K").bytes()).containsOnly(6);
  }

  private static void apiKeepsItsTokensAndHistory(Host host) throws IOException {
    String bearer = StoredTokens.renew(host.folder());
    try (Loopback loopback = new Loopback()) {
      host.serveHttps(loopback.https());
      StoredTokens.assertRights(host, loopback.https(), bearer);
      HttpAnswer repeated =
          StoredTokens.send(
              host, loopback.https(), bearer, StoredServices.SNAPSHOTS, StoredServices.IDEMPOTENT);
      assertThat(repeated.status())
          .as("the stored outcome, although the snapshot exists")
          .isEqualTo(201);
      host.stopServer();
    }
    assertThat(host.json("audit --limit 500").findValuesAsString("operation"))
        .as("records of the release, then new ones")
        .containsSubsequence("createToken", "resumeRestore");
  }
}

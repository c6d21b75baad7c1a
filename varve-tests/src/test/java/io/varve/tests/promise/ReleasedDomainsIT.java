// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Mirrors, rules for all domains, cloud-init seeds and the hook's records of earlier releases keep
/// working. Each test has its own daemon, because a rule covers every domain.
@Tag("interop")
@Tag("libvirt")
@Tag("essential")
class ReleasedDomainsIT {
  private static final Pattern BITMAP = Pattern.compile("varve-[0-9a-f-]{36}-[01]");
  private static final int BLOCK = 64 << 10;

  /// Later releases keep the bitmap in QEMU's memory only.
  private static final List<String> WITH_STORED_BITMAP =
      List.of("domains-0.2.0.tar.gz", "domains-0.3.0.tar.gz");

  private static Path folder(LibvirtDaemon libvirt) throws IOException {
    return Files.createDirectory(libvirt.images().resolve("host"));
  }

  /// As in [CommandTour], existing lines must not change.
  @Test
  void commandsKeepTheirFieldsColumnsAndExitCodes() throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start();
        Host host = Host.named("h1", folder(libvirt))) {
      BiosDomain.createPools(host, "main");
      Recorder recorder = new Recorder(host.varve(), host.folder());
      recorder.abbreviate(libvirt.uri(), "URI");
      String mail = BiosDomain.create(libvirt, "mail");
      recorder.run("vm protect " + mail + " --leave-disks --bitmaps --pool main --keep 7d");
      recorder.run("vm snapshot mail@one");
      recorder.run("vm show mail");
      recorder.run("disk show main/mail");
      Path userData = Files.writeString(host.folder().resolve("user"), StoredDomains.USER_DATA);
      recorder.run("vm clone mail@one test-1 --cloud-init " + userData);
      BiosDomain.create(libvirt, "blog");
      String all = "vm protect --all --libvirt " + libvirt.uri();
      recorder.run(all + " --except test-* --pool main --keep 3d --dry-run");
      recorder.run(all + " --except test-* --pool main --keep 3d");
      recorder.run(all + " --off");
      recorder.run(all + " --off");
      Released.verify("domains-answers.txt", recorder.facts());
    }
  }

  static List<Path> archives() throws IOException {
    return Released.archives(
        "domains",
        file -> {
          try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
            StoredDomains.record(file, folder(libvirt), libvirt);
          }
        });
  }

  @ParameterizedTest
  @MethodSource("archives")
  void storedDomainsKeepTheirProtection(Path archive) throws IOException {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
      StoredDomains stored = StoredDomains.unpack(archive, folder(libvirt), libvirt);
      try (Host host =
          new Host(stored.folder(), Archives.clock(stored.made().plus(Duration.ofDays(1))))) {
        assertThat(bitmaps(host))
            .hasSize(WITH_STORED_BITMAP.contains(archive.getFileName().toString()) ? 1 : 0);
        mirrorRemovesItsStoredBitmapAndContinues(host, libvirt);
        cloneKeepsItsSeed(host, libvirt, stored);
        saveRecordFollowsASnapshot(host);
        ruleCoversNewDomainsAndKeepsItsExceptions(host, libvirt);
        host.ok("doctor --deep");
      }
      for (Path image : Archives.files(stored.folder(), ".*\\.qcow2")) {
        QemuTools.require().check(image).assertClean();
      }
    }
  }

  /// A bitmap is valid only within one QEMU process, so the first pull reads everything. Its reason
  /// shows that the stored token was understood.
  private static void mirrorRemovesItsStoredBitmapAndContinues(Host host, LibvirtDaemon libvirt)
      throws IOException {
    libvirt.virsh("start", "mail", "--paused").ok();
    assertThat(pull(host, "second")).contains("read in full", "restarted");
    StoredDomains.writeAsGuest(libvirt, 0, 43);
    assertThat(pull(host, "third")).doesNotContain("read in full");
    StoredDomains.writeAsGuest(libvirt, 2, 44);
    assertThat(pull(host, "fourth")).doesNotContain("read in full");
    libvirt.virsh("destroy", "mail", "--graceful").ok();

    assertBlocks(host, "first", StoredDomains.MIRRORED);
    assertBlocks(host, "second", StoredDomains.MIRRORED, StoredDomains.DIRTY);
    assertBlocks(host, "third", 43, StoredDomains.DIRTY);
    assertBlocks(host, "fourth", 43, StoredDomains.DIRTY, 44);
    assertThat(bitmaps(host)).isEmpty();
  }

  private static String pull(Host host, String snapshot) {
    Cli.Result result = host.ok("vm snapshot mail@" + snapshot);
    return result.out() + result.err();
  }

  private static List<String> bitmaps(Host host) throws IOException {
    Path image = StoredDomains.image(host.folder(), "mail");
    String info = QemuTools.require().img("info", image.toString()).ok().out();
    return BITMAP.matcher(info).results().map(MatchResult::group).toList();
  }

  /// @param patterns the bytes of the first blocks; the rest of the disk is zero
  private static void assertBlocks(Host host, String snapshot, int... patterns) {
    byte[] expected = new byte[1 << 20];
    for (int i = 0; i < patterns.length; i++) {
      Arrays.fill(expected, i * BLOCK, (i + 1) * BLOCK, (byte) patterns[i]);
    }
    byte[] found = host.ok("disk read main/mail@" + snapshot + " 0 1M").bytes();
    assertThat(Arrays.mismatch(found, expected))
        .as("first difference in @" + snapshot)
        .isEqualTo(-1);
  }

  private static void cloneKeepsItsSeed(Host host, LibvirtDaemon libvirt, StoredDomains stored)
      throws IOException {
    byte[] seed = StoredDomains.seed(host);
    assertThat(Archives.sha256(seed)).as("digest of the seed").isEqualTo(stored.seedDigest());
    assertThat(new String(seed, ISO_8859_1)).contains(StoredDomains.USER_DATA, "'web'");
    host.ok("vm snapshot web@seeded");
    assertThat(StoredHost.snapshots(host, "main/web-seed")).contains("main/web-seed@seeded");
    assertThat(libvirt.virsh("domblklist", "web").ok().out()).contains(host.file("main/web-seed"));

    // The stored seed is recognized as one: a new seed replaces it.
    host.ok("vm clone web@seeded test-2 --cloud-init /dev/null");
    assertThat(libvirt.virsh("domblklist", "test-2").ok().out().strip().lines()).hasSize(2);
  }

  /// Only a record whose stamp matches its layer moves to the next one.
  private static void saveRecordFollowsASnapshot(Host host) throws IOException {
    Path record = Archives.files(host.folder(), "main/saves/.*-vda").getFirst();
    String saved = Path.of(host.file("main/debian")).getFileName().toString();
    host.ok("vm snapshot debian@v2");
    String active = Path.of(host.file("main/debian")).getFileName().toString();
    assertThat(record).content().startsWith(active + " ").endsWith("\nboot " + saved + "\n");
  }

  private static void ruleCoversNewDomainsAndKeepsItsExceptions(Host host, LibvirtDaemon libvirt)
      throws IOException {
    StoredDomains.define(libvirt, host.folder(), "late");
    assertThat(host.ok("upkeep").out()).contains("now protected");
    assertThat(StoredHost.snapshots(host, "main/late")).hasSize(1);
    assertThat(host.ok("schedule list -H").out().lines())
        .anyMatch(row -> row.contains("late") && row.contains("3d"))
        .noneMatch(row -> row.contains("test-") || row.contains("debian"));

    // The rule still tells the settings that it has made from those of the administrator.
    assertThat(host.ok("vm protect --all --keep 2d --yes --libvirt " + libvirt.uri()).out())
        .contains(
            "vm blog: protected", "vm web: protected", "vm mail: protected", "test-1: excepted")
        .containsOnlyOnce("vm blog: protected")
        .containsOnlyOnce("no systemd timer");
  }

  @ParameterizedTest
  @MethodSource("archives")
  void hookRefusesTheFormerImageOfAStoredStartRecord(Path archive) throws IOException {
    assumeTrue("root".equals(System.getProperty("user.name")), "the hook needs root");
    try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
      Path folder = StoredDomains.unpack(archive, folder(libvirt), libvirt).folder();
      Path record = StoredDomains.startRecord(libvirt);
      try (Host host = Host.named("kvm1", folder)) {
        String former = "<source file='%s'".formatted(StoredDomains.image(folder, "debian"));
        String xml =
            libvirt
                .virsh("dumpxml", "debian")
                .ok()
                .out()
                .replaceFirst("<source file='[^']*'", former);
        libvirt.virsh("define", Files.writeString(folder.resolve("old.xml"), xml).toString()).ok();
        ToolRun start = libvirt.virsh("start", "debian", "--paused");
        assertThat(start.err()).contains("is its former image", "varve vm define debian");

        host.ok("vm remove debian");
        assertThat(record).doesNotExist();
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A protected VM is released, deleted or removed, or the package is.
@Tag("libvirt")
class LeavingIT {
  private static final String[] PARTS = {
    "the schedule", "replication to vault", "backups to repo::offsite", "the boot tests"
  };

  private static LibvirtDaemon daemon;
  private LibvirtBed bed;
  private Cli varve;

  @BeforeAll
  static void startLibvirt() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopLibvirt() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void define() throws IOException {
    bed = new LibvirtBed(daemon);
    varve = bed.cli;
    bed.define("web", "<devices>" + bed.diskXml("root", "vda") + "</devices>");
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  private String ok(String line) {
    Cli.Result result = varve.ok(line.split(" "));
    return (result.out() + result.err()).replaceAll("\\s+", " ");
  }

  /// The boot test is due at the next upkeep, and would fail.
  private void protect() throws IOException {
    Path password = Files.writeString(bed.folder.resolve("password"), "secret");
    ok("pool create vault " + bed.folder.resolve("vault"));
    ok("repo add offsite %s/offsite --password-file %s".formatted(bed.folder, password));
    write(1);
    ok("vm protect web --keep 7d --to vault --to repo::offsite");
    ok("vm verify web --every 1d --pattern never --timeout 1s");
  }

  private void write(int pattern) {
    ok("disk write p/root 0 --length 4K --pattern " + pattern);
  }

  private void assertReplicaReads(int pattern) {
    assertThat(varve.ok("disk", "read", "vault/root", "0", "4K").bytes()).containsOnly(pattern);
  }

  private void skipDays(int days) {
    Clock later = Clock.offset(Clock.systemUTC(), Duration.ofDays(days));
    varve = new Cli(bed.folder.resolve("home"), Map.of(), later);
  }

  private void assertOnlyTheCopiesAreLeft() {
    skipDays(3);
    assertThat(ok("upkeep")).doesNotContain("web");
    assertThat(ok("status")).contains("no problems found");
    for (String list : List.of("schedule list", "replica list", "vm list")) {
      assertThat(ok(list + " -H")).as(list).isEmpty();
    }
    assertReplicaReads(1);
    assertThat(ok("backup list offsite -H")).contains("web@");
  }

  @Test
  void aReleaseEndsTheProtection() throws IOException {
    protect();
    ok("schedule set disk:p/root --keep 3d --yes");
    ok("replica send disk:p/root vault --follow");
    String release = "vm release web --to " + Files.createDirectory(bed.folder.resolve("out"));
    assertThat(ok(release + " --dry-run")).contains(PARTS);
    assertThat(ok("schedule list -H")).contains("web");

    assertThat(ok(release)).contains(PARTS).contains("varve disk delete p/root --with-snapshots");

    assertOnlyTheCopiesAreLeft();
    assertThat(ok("snapshot list p/root -H")).contains("auto-");
    ok("disk delete p/root --with-snapshots --yes");
  }

  @Test
  void aDeleteEndsTheProtectionUnlessItIsRefused() throws IOException {
    protect();
    ok("vm snapshot web@kept");
    ok("snapshot hold p/root@kept");
    assertThat(varve.run("vm", "delete", "web", "--yes").err()).contains("is held");
    ok("snapshot release p/root@kept");
    ok("hook set flush --on before-snapshot --match vm:web --command true --required");
    assertThat(ok("vm delete web --dry-run")).contains(PARTS);
    assertThat(ok("replica list -H")).contains("vault", "repo::offsite");

    assertThat(ok("vm delete web --yes")).contains(PARTS).contains("varve hook remove flush");

    ok("hook remove flush");
    assertOnlyTheCopiesAreLeft();
  }

  @Test
  void aRemovalSuspendsTheProtectionUntilTheVmIsAdded() throws IOException {
    protect();
    ok("hook set flush --on before-snapshot --match vm:web --command true --required");
    assertThat(ok("vm remove web")).contains("suspended").contains(PARTS);
    write(2);

    skipDays(3);
    assertThat(ok("upkeep")).contains("suspended");
    assertThat(ok("status")).contains("suspended", "varve vm add web");
    assertThat(ok("schedule list")).contains("suspended");
    assertThat(ok("metrics")).doesNotContainPattern("(lapsed|failed)\\{[^}]*} 1");
    assertThat(ok("vm list -H")).isEmpty();
    assertReplicaReads(1);

    assertThat(ok("vm add web --libvirt " + daemon.uri() + "#web")).contains(PARTS);
    assertThat(varve.run("upkeep").out()).containsPattern("does not boot|not verified");
    assertReplicaReads(2);
    assertThat(varve.ok("backup", "list", "offsite", "-H").out()).hasLineCount(2);
  }

  @Test
  void aSuspendedProtectionCanBeEnded() throws IOException {
    protect();
    ok("vm remove web");
    ok("replica forget vm:web repo::offsite");

    assertThat(ok("vm protect web --off")).contains("the schedule", "vault", "the boot tests");

    assertOnlyTheCopiesAreLeft();
    ok("disk delete p/root --with-snapshots --yes");
  }

  @Test
  void aProtectionWithoutAScheduleResumesUnderAnotherName() throws IOException {
    ok("pool create vault " + bed.folder.resolve("vault"));
    ok("vm replicate web vault --follow");
    ok("vm remove web");
    write(2);

    assertThat(ok("vm add site --libvirt " + daemon.uri() + "#web")).contains("resumes");

    assertThat(ok("upkeep")).doesNotContain("suspended");
    assertReplicaReads(2);
  }

  @Test
  void aRestoredVmResumesTheProtectionOfTheRemovedOne() throws IOException {
    protect();
    ok("vm verify web --every never");
    ok("vm remove web");
    bed.virsh("undefine", "web");
    ok("replica forget disk:p/root vault");
    ok("replica forget disk:p/root repo::offsite");
    ok("disk delete p/root --with-snapshots --yes");

    ok("vm restore vault/web --pool p --libvirt " + daemon.uri());

    write(2);
    skipDays(1);
    assertThat(ok("upkeep")).doesNotContain("suspended");
    assertThat(ok("schedule list -H")).contains("web", "7d");
    assertReplicaReads(2);
  }

  @Test
  void removingThePackageNamesTheServedVmsAndTheirFixes() throws IOException {
    bed.define("stray", "<devices>" + bed.diskXml("stray", "vda") + "</devices>");
    bed.define("direct", "<devices>" + bed.diskXml("direct", "vda") + "</devices>");
    ok("vm remove web");
    ok("vm add site --libvirt " + daemon.uri() + "#web");
    Path root = bed.folder.resolve("root");
    Path definitions = Files.createDirectories(root.resolve("etc/libvirt/qemu"));
    Files.createSymbolicLink(
        Files.createDirectories(root.resolve("var/lib")).resolve("varve"),
        bed.folder.resolve("home"));
    String prerm = Checkout.root().resolve("varve-dist/src/main/deb/prerm").toString();
    List<String> remove = List.of("env", "DPKG_ROOT=" + root, "sh", prerm, "remove");
    assertThat(ToolRun.of(remove).ok().err()).isEmpty();

    try (TypedServer _ = bed.serve()) {
      ok("vm serve site");
      ok("attach p/stray --vm stray --vhost");
      ok("vm remove stray");
      for (String domain : List.of("web", "stray", "direct")) {
        Files.writeString(definitions.resolve(domain + ".xml"), bed.stored(domain));
      }

      assertThat(ToolRun.of(remove).ok().err())
          .contains("no longer start")
          .endsWith(
              """
              then:
                stray: varve vm add stray --libvirt 'stray' && varve vm serve stray --off
                web: varve vm serve site --off
              """);

      bed.add("stray");
      ok("vm serve stray --off");
      ok("vm serve site --off");
    }
    assertThat(bed.stored("web")).contains(bed.file("p/root").toString());
    assertThat(bed.stored("stray")).contains(bed.file("p/stray").toString());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// Domains in pools that allow only compute snapshots. Each refusal's fix is run as printed.
@Tag("libvirt")
class ComputeVmIT {
  private static LibvirtDaemon daemon;
  private LibvirtBed bed;

  @BeforeAll
  static void start() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stop() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void createHome() throws IOException {
    bed = new LibvirtBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private Cli.Result ok(String command) {
    return bed.cli.ok(command.split(" "));
  }

  private String refused(String command) {
    return bed.cli.refused(1, command.split(" ")).err().replaceAll("\\s+", " ").strip();
  }

  /// The last command of a refusal.
  private static String fix(String refusal) {
    return refusal.substring(refusal.lastIndexOf(" varve ") + " varve ".length()).replace("'", "");
  }

  private void define(VirtInstall machine) throws IOException {
    bed.define(
        machine,
        "web",
        "<devices>" + bed.diskXml("web", "vda") + bed.diskXml("logs", "vdb") + "</devices>");
  }

  private void addHosts() {
    ok("pool add-host p one");
    ok("pool add-host p two");
  }

  private void write(int value, int mebibyte) throws IOException {
    for (String io : List.of("write -P %d %dM 1M".formatted(value, mebibyte), "flush")) {
      bed.virsh(
          "qemu-monitor-command",
          "web",
          "--hmp",
          "qemu-io -d virtio-disk0/virtio-backend \"" + io + '"');
    }
  }

  /// Stops the domain.
  private int read(int mebibyte) throws IOException {
    daemon.virsh("destroy", "web");
    return ok("disk read web %dM 1".formatted(mebibyte)).bytes()[0];
  }

  /// Each snapshot as `name kind parent`, with a star for the current one.
  private List<String> history() {
    return ok("vm show web --json")
        .json()
        .get("snapshots")
        .valueStream()
        .map(each ->
            "%s%s %s %s"
                .formatted(
                    each.get("current").asBoolean() ? "*" : "",
                    each.get("name").asString(),
                    each.get("kind").asString(),
                    each.get("parent").asString("-")))
        .toList();
  }

  @Test
  void twoHostsAddComputeSnapshotsToAHistoryOfStorageSnapshots() throws IOException {
    define(VirtInstall.BIOS);
    ok("pool set p --undelete-for 1d");
    bed.start("web");
    write(1, 0);
    ok("vm snapshot web@old");
    write(2, 0);
    assertThat(refused("vm snapshot web@new --kind compute")).contains("--kind storage");
    ok("vm snapshot web@new --kind storage");
    addHosts();
    write(3, 1);

    assertThat(refused("vm snapshot web@a --kind storage")).contains("witness", "--kind compute");
    String withoutMemory = refused("vm snapshot web@a");
    assertThat(history()).hasSize(2);
    assertThat(ok(fix(withoutMemory)).out()).contains("compute snapshot of 2 disks", "with memory");
    write(4, 1);
    ok("vm snapshot web@b --memory --kind compute --expires 1h");
    assertThat(history())
        .containsExactly("old storage -", "new storage old", "a compute new", "*b compute a");
    assertThat(bed.cli.run("status").out()).doesNotContain("internal snapshots");
    assertThat(ok("where web@a 1M").out()).contains("web@a");
    assertThat(ok("where web 0").out()).contains("web@new");

    // The merge leaves the VM with a chain that only a copy of its active layer could refresh.
    Path active = bed.file("web");
    ok("vm delete web@old --grace 0 --yes");
    ok("pool collect p");
    assertThat(bed.file("web")).isEqualTo(active);

    JsonNode preview = ok("vm revert web@a --dry-run --json").json();
    assertThat(preview.get("recoverableSeconds").asLong()).isEqualTo(86_400);
    assertThat(ok("vm revert web@a --discard --yes").out()).contains("guest resumed");
    assertThat(history()).containsExactly("new storage -", "*a compute new", "b compute a");
    write(5, 1);
    assertThat(ok("vm revert web@a --restart --keep-as kept --yes").out())
        .contains("guest restarted");

    Instant later = Instant.now().plus(Duration.ofHours(2));
    new Cli(bed.folder.resolve("home"), Map.of(), () -> later).run("upkeep");
    assertThat(history()).containsExactly("new storage -", "*a compute new", "kept compute a");
    assertThat(read(1)).isEqualTo(3);
    ok("vm revert web@kept --discard --yes");
    assertThat(read(1)).isEqualTo(5);
    assertThat(read(0)).isEqualTo(2);

    bed.start("web");
    ok("vm delete web@kept --yes");
    String loss = refused("vm revert web@new --restart --yes");
    assertThat(loss).contains("compute snapshots (@a)");
    ok(fix(loss) + " --yes");
    ok("vm revert web@new --restart --yes");
    assertThat(read(1)).isZero();
  }

  @Test
  void aDeleteKeepsTheBlocksThatOnlyAComputeSnapshotReads() throws IOException {
    define(VirtInstall.BIOS);
    bed.start("web");
    write(1, 0);
    ok("vm snapshot web@old");
    addHosts();
    ok("vm snapshot web@a --memory");
    write(2, 0);

    ok("vm delete web@old --yes");
    ok("vm revert web@a --discard --yes");
    assertThat(read(0)).isEqualTo(1);
  }

  @Test
  void aWitnessLetsComputeSnapshotsBecomeStorageSnapshots() throws IOException {
    define(VirtInstall.BIOS);
    bed.start("web");
    ok("vm snapshot web@old");
    addHosts();
    write(1, 0);
    ok("vm snapshot web@a --memory -m lunch");
    write(2, 0);

    String unprotected = refused("vm protect web --keep 7d");
    assertThat(ok("schedule list --json").json().get("schedules")).isEmpty();
    ok(fix(unprotected).replace("NAME", "three"));
    assertThat(refused("vm snapshot web@b")).contains("varve vm take-in web");
    ok("vm take-in web --yes");
    ok("vm protect web --keep 7d --yes");

    assertThat(history()).contains("a storage old").noneMatch(each -> each.contains("compute"));
    assertThat(read(0)).isEqualTo(2);
    ok("vm revert web@a --discard --yes");
    assertThat(read(0)).isEqualTo(1);
    ok("vm resume web");
    assertThat(ok("snapshot show web@a").out()).contains("lunch");
    ok("doctor p");
  }

  @Test
  void aDomainWithUefiGetsItsComputeSnapshotWhileItIsOff() throws IOException {
    define(VirtInstall.UEFI);
    addHosts();
    bed.start("web");
    String refusal = refused("vm snapshot web@a");
    assertThat(refusal).contains("UEFI").doesNotContain("--memory");

    bed.virsh("destroy", "web");
    ok(fix(refusal));
    assertThat(ok("vm show web --json").json().at("/snapshots/0/files").toString())
        .contains("uefi-vars");
    bed.start("web");
    assertThat(ok("vm revert web@a --restart --discard --yes").out()).contains("guest restarted");
    ok("vm delete web@a --yes");
    assertThat(history()).isEmpty();
  }

  @Test
  void aManagedSaveSurvivesAComputeSnapshot() throws IOException {
    define(VirtInstall.BIOS);
    addHosts();
    bed.start("web");
    bed.virsh("managedsave", "web");
    ok("vm snapshot web@a");
    ok("vm snapshot web@b");
    ok("vm delete web@a --yes");
    bed.virsh("start", "web");
    assertThat(history()).containsExactly("*b compute -");
  }

  @Test
  void aDomainOnExternalStorageIsProtectedWithMirrors() throws IOException {
    Path san = Files.createDirectory(bed.folder.resolve("san"));
    ok("pool create san " + san + " --kind external");
    ok("disk create san/db 8M");
    LibvirtDaemon.give(bed.file("san/db"));
    VirtInstall.BIOS.define(
        daemon,
        "web",
        32,
        "<devices>" + LibvirtBed.diskXml(bed.file("san/db"), "vda") + "</devices>");
    bed.start("web");
    for (String pool : List.of("san", "p")) {
      assertThat(refused("vm protect %s#web --pool %s --keep 7d".formatted(daemon.uri(), pool)))
          .contains("--leave-disks --pool p");
    }

    bed.add("web");
    write(7, 0);
    assertThat(ok("where san/db 0").out()).contains("data");
    ok(fix(refused("vm protect web --keep 7d")) + " --yes");
    assertThat(history()).hasSize(1);
    assertThat(read(0)).isEqualTo(7);
  }
}

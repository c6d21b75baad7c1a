// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.AttentionItem;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Shards;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The mirrors of a VM follow its domain and its disks, and a restore has all that it needs.
@Tag("libvirt")
@Shards(2)
class MirrorHistoryIT {
  private static LibvirtDaemon daemon;
  private MirrorBed bed;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private String nextDay() {
    bed.host.passHours(24);
    Cli.Result result = bed.host.cli.run("upkeep");
    return result.out() + result.err();
  }

  private Cli.Result restore(String source, String options) {
    return bed.host.cli.ok("vm restore %s %s".formatted(source, options).split(" "));
  }

  @Test
  void aNewUuidOnTheSameImagesContinuesTheHistoryAndTheRule() throws IOException {
    bed.define("web");
    String all = "vm protect --all --libvirt " + daemon.uri();
    bed.ok(all + " --pool p --keep 7d --to other");
    bed.renewUuid("web");
    bed.write("web");
    assertThat(nextDay()).contains("p/web: sent");
    bed.virsh("domrename web shop");
    bed.renewUuid("shop");
    bed.write("shop");
    bed.ok("vm snapshot web@renamed");
    assertThat(bed.ok(all + " --keep 3d --yes"))
        .contains("vm shop: protected")
        .doesNotContain("has its own");
    assertThat(bed.problems()).isEmpty();
    assertThat(bed.ok("disk list")).contains("shop").doesNotContain("p/web", "shop-2");
    Cli.Result restored = restore("other/web", "--pool p --as drill --libvirt " + daemon.uri());
    assertThat(restored.err()).doesNotContain("former");
    MirrorBed.assertEqual(bed.contents("drill"), bed.contents("shop"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"web", "db"})
  void aNewImageAtTheSamePathIsAnotherVm(String name) throws IOException {
    bed.define("web");
    bed.write("web");
    bed.ok("vm protect --all --pool p --keep 1d --libvirt " + daemon.uri());
    String history = bed.ok("snapshot list -H p/web").split("\t", -1)[1];
    for (Path file : bed.files("web")) {
      Files.delete(file);
    }
    bed.virsh("undefine web");
    bed.define(VirtInstall.BIOS, name, bed.disks("web"));
    bed.write(name);
    nextDay();
    assertThat(bed.ok("snapshot list p/web")).contains(history);
    assertThat(bed.ok("snapshot list p/" + (name.equals("web") ? "web-2" : name)))
        .contains("auto-");
  }

  @Test
  void aRemovedDiskIsStillReportedAfterItsVmIsRegisteredAgain() throws IOException {
    bed.define("web");
    String protect = "vm protect %s --leave-disks --pool p --keep 1d".formatted(bed.address("web"));
    bed.ok(protect);
    bed.virsh("detach-disk web vdb --config");
    nextDay();
    bed.ok("vm remove web");
    bed.ok(protect);
    bed.write("web");
    nextDay();
    assertThat(bed.ok("snapshot list p/web-vdb")).contains("auto-");
    assertThat(bed.problems())
        .extracting(AttentionItem::message)
        .singleElement()
        .asString()
        .contains("p/web-vdb");
  }

  @Test
  void anotherDiskOnTheSameDeviceDoesNotDisplaceARemovedOne() throws IOException {
    bed.define("web");
    bed.ok("vm protect %s --leave-disks --pool p --keep 1d".formatted(bed.address("web")));
    String history = bed.ok("snapshot list -H p/web-vdb").split("\t", -1)[1];
    bed.virsh("detach-disk web vdb --config");
    nextDay();
    String disk = MirrorBed.disk(bed.image("new.raw", "-f raw %s 4M"), "vdb");
    bed.edit("web", xml -> xml.replace("</devices>", disk + "</devices>"));
    assertThat(nextDay()).contains("took");
    assertThat(bed.ok("snapshot list p/web-vdb")).contains(history);
    assertThat(bed.problems())
        .extracting(AttentionItem::message)
        .singleElement()
        .asString()
        .contains("p/web-vdb");
  }

  @Test
  void aRestoreWarnsIfTheNamesakeHasAnotherNameInVarve() throws IOException {
    bed.define("web+db");
    bed.ok("vm protect --all --pool p --keep 7d --to other --libvirt " + daemon.uri());
    bed.replace("web+db");
    nextDay();
    assertThat(restore("other/web-db", "--pool p --as drill --disks-only --dry-run").err())
        .contains("a former 'web-db'", "other/web-db-2");
    assertThat(restore("other/web-db-2", "--pool p --as drill --disks-only --dry-run").err())
        .doesNotContain("a former");
  }

  @Test
  void aRestoreWarnsIfAnotherDomainHasTakenTheName() throws IOException {
    bed.define("web");
    bed.define("green");
    bed.host.repository();
    bed.ok(
        "vm protect --all --pool p --keep 7d --to other --to repo::store --libvirt "
            + daemon.uri());
    bed.virsh("undefine web; domrename green web");
    nextDay();
    for (String source : List.of("other", "repo::store")) {
      assertThat(restore(source + "/web", "--pool p --as drill --disks-only --dry-run").err())
          .contains("a former 'web'", source + "/green");
    }
    assertThat(bed.problems())
        .singleElement()
        .satisfies(finding -> {
          assertThat(finding.fix().description()).contains("green");
          bed.host.follow(finding.fix());
        });
    assertThat(bed.problems()).isEmpty();
  }

  @Test
  void aRemovedDiskIsReportedUntilAcceptedAndThenExpires() throws IOException {
    bed.define("web");
    bed.ok(
        "vm protect %s --leave-disks --pool p --keep 2d --to other".formatted(bed.address("web")));
    bed.virsh("detach-disk web vdb --config");
    for (int day = 0; day < 3; day++) {
      bed.write("web");
      assertThat(nextDay()).contains("took");
      assertThat(bed.problems())
          .extracting(AttentionItem::message)
          .singleElement()
          .asString()
          .contains("no longer has the disk", "p/web-vdb");
    }
    assertThat(bed.ok("snapshot list p/web-vdb")).contains("auto-");
    bed.ok("vm protect web --forget-disk p/web-vdb");
    bed.ok("upkeep");
    assertThat(bed.problems()).isEmpty();
    assertThat(bed.ok("disk list p")).doesNotContain("web-vdb");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--leave-disks --pool p", "--pool p"})
  void theUnsentSnapshotsOfARemovedDiskAreReplicated(String options) throws IOException {
    bed.define("web");
    bed.ok("vm protect %s %s --keep 7d --to other".formatted(bed.address("web"), options));
    bed.virsh("start web --paused");
    bed.write("web");
    bed.virsh("destroy web");
    List<byte[]> expected = bed.contents("web");
    bed.ok("vm snapshot web@back");
    bed.virsh("detach-disk web vdb --config");
    bed.ok("vm snapshot web@after");
    bed.host.cli.run("upkeep");
    bed.ok("vm protect web --forget-disk p/web-vdb");
    bed.ok("upkeep");
    assertThat(bed.problems()).isEmpty();
    assertThat(bed.ok("replica list")).doesNotContain("web-vdb");
    restore("other/web@back", "--pool p --as drill --libvirt " + daemon.uri());
    MirrorBed.assertEqual(bed.contents("drill"), expected);
    restore("other/web", "--pool p --as newest --libvirt " + daemon.uri());
    assertThat(bed.files("newest")).hasSize(1);
  }

  @Test
  void anExcludedDiskStaysInTheSnapshotsThatAreRetained() throws IOException {
    bed.define("web");
    bed.ok("vm protect %s --leave-disks --pool p --keep 2d".formatted(bed.address("web")));
    bed.ok("vm protect web --exclude vdb");
    bed.write("web");
    nextDay();
    assertThat(bed.ok("snapshot list p/web-vdb")).contains("auto-");
    assertThat(bed.ok("vm delete web --dry-run")).contains("web-vdb");
    bed.write("web");
    assertThat(nextDay()).contains("no snapshot of VM 'web' has this disk");
  }

  @Test
  void aRenamedDeviceKeepsItsMirror() throws IOException {
    bed.define("web");
    bed.protect("web", "");
    List<byte[]> before = bed.contents("web");
    bed.pull("web", "before");
    bed.edit("web", xml -> xml.replace("'vdb'", "'vdc'").replace("'vda'", "'vdb'"));

    bed.write("web");
    bed.pull("web", "after");
    assertThat(bed.problems()).isEmpty();
    bed.ok("vm clone web@before twin");
    MirrorBed.assertEqual(bed.contents("twin"), before);
  }

  private String medium(String name, String size, String kind, String device) throws IOException {
    Path file = bed.image(name, "-f raw %s " + size);
    ToolRun.of(List.of("qemu-io", "-f", "raw", "-c", "write -P 9 0 64k", file.toString())).ok();
    return "<disk type='file' device='%s'><source file='%s'/><target dev='%s'/>%s</disk>"
        .formatted(kind, file, device, kind.equals("floppy") ? "" : "<readonly/>");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--replace --yes --start", "--replace --yes --live"})
  void savesReadOnlyDisksAndSmallMediaAndEjectsTheOthers(String options) throws IOException {
    bed.define(
        VirtInstall.BIOS,
        "web",
        medium("seed.raw", "366K", "cdrom", "hda")
            + medium("floppy.raw", "1440K", "floppy", "fda")
            + medium("data.raw", "1M", "disk", "vdc")
            + medium("install.raw", "1G", "cdrom", "hdb")
            + bed.disks("web"));
    bed.virsh("start web --paused");
    assertThat(bed.protect("web", "--to other"))
        .contains(
            "vda as p/web,",
            "vdc as p/web-vdc",
            "hda as p/web-hda",
            "fda as p/web-fda",
            "not protected: hdb");
    assertThat(bed.problems()).isEmpty();
    bed.virsh("destroy web; change-media web hdb --eject --config");
    List<byte[]> expected = bed.contents("web");
    bed.ok("vm clone web twin");
    bed.virsh("change-media web hdb --insert --config " + bed.host.folder.resolve("install.raw"));
    bed.ok("vm snapshot web@last");
    bed.ok("upkeep");
    for (Path file : bed.files("web")) {
      Files.delete(file);
    }
    bed.virsh("undefine web");
    Cli.Result restored = restore("other/web", options);
    assertThat(restored.out() + restored.err()).contains("hdb", "the drive is empty");
    assertThat(bed.isOff("web")).isFalse();
    bed.ok("vm snapshot web@restored");
    MirrorBed.assertEqual(bed.contents("web"), expected);
    assertThat(bed.ok("vm show web")).contains("last");
    bed.ok("upkeep");
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Which definition, identity and disks a VM has after a restore from the pool `vault`.
@Tag("libvirt")
class RestoredDefinitionIT {
  private static final String MAC = "52:54:00:11:22:33";

  private static LibvirtDaemon libvirt;
  private LibvirtBed bed;

  @BeforeAll
  static void start() throws IOException {
    libvirt = LibvirtDaemon.start();
  }

  @AfterAll
  static void stop() throws IOException {
    libvirt.close();
  }

  @BeforeEach
  void createPools() throws IOException {
    bed = new LibvirtBed(libvirt);
    for (String pool : List.of("vault", "new")) {
      LibvirtDaemon.give(Files.createDirectory(bed.folder.resolve(pool)));
      ok("pool create " + pool + " " + bed.folder.resolve(pool));
    }
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private Cli.Result ok(String command) {
    return bed.cli.ok(command.split(" "));
  }

  private Cli.Result run(String command) {
    return bed.cli.run(command.split(" "));
  }

  private static String restore(String arguments) {
    return "vm restore vault/" + arguments + " --pool new --libvirt " + libvirt.uri();
  }

  private void define(String domain, String devices) throws IOException {
    VirtInstall.BIOS.define(
        libvirt,
        domain,
        32,
        """
        <os><bios useserial='yes'/></os>
        <cpu mode='host-model'/>
        <devices>%s<serial type='pty'/></devices>
        """
            .formatted(devices));
  }

  private void web(String devices) throws IOException {
    define("web", bed.diskXml("web", "vda") + devices);
    bed.add("web");
  }

  @Test
  void aRunningVmIsRestoredAsItsAdministratorDefinedIt() throws IOException {
    define("Web_server", bed.diskXml("web", "vda"));
    ok("vm add web --libvirt " + libvirt.uri() + "#Web_server");
    bed.start("Web_server");
    bed.virsh("autostart", "Web_server");
    bed.virsh("desc", "Web_server", "--config", "pending");
    bed.virsh("attach-disk", "Web_server", bed.disk("hot").toString(), "vdb", "--subdriver=qcow2");
    String uuid = bed.virsh("domuuid", "Web_server");
    ok("replica send vm:web vault");
    bed.close();
    ok("vm remove web");

    assertThat(ok(restore("web")).out()).doesNotContain("dropped");
    ok(restore("web --as drill"));

    assertThat(bed.stored("Web_server"))
        .contains("host-model", "pending", uuid.strip(), bed.file("new/hot").toString());
    assertThat(bed.virsh("list", "--all", "--autostart", "--name").strip()).isEqualTo("Web_server");
  }

  @Test
  void aSnapshotWithMemoryHasBothDefinitions() throws IOException {
    web("");
    bed.start("web");
    bed.virsh("setmaxmem", "web", "64M", "--config");
    ok("vm snapshot web@warm --memory");
    ok("replica send vm:web vault --no-snapshot");

    assertThat(ok(restore("web --as cold")).out()).doesNotContain("dropped");
    assertThat(bed.stored("cold")).contains("host-model", ">65536</memory>");
  }

  @Test
  void anEditIsAChange() throws IOException {
    web("");
    ok("replica send vm:web vault");
    assertThat(ok("replica send vm:web vault").out()).doesNotContain("sent 1");
    bed.virsh("desc", "web", "--config", "edited");
    assertThat(ok("replica send vm:web vault").out()).contains("sent 1");
    ok(restore("web --as again"));
    assertThat(bed.stored("again")).contains("edited");

    bed.virsh("autostart", "web");
    ok("schedule set vm:web --keep 7d");
    assertThat(ok("upkeep p").out()).contains("took @auto");
  }

  @Test
  void aCopyNeverGetsTheIdentityOfItsOriginal() throws IOException {
    web("<interface type='bridge'><source bridge='br0'/><mac address='" + MAC + "'/></interface>");
    String uuid = bed.virsh("domuuid", "web").strip();
    ok("vm snapshot web@one");
    ok("replica send vm:web vault");
    bed.close();
    ok("vm remove web");

    ok(restore("web --as drill"));
    String own = bed.settings("drill");
    assertThat(own).doesNotContain(uuid, MAC);
    ok("vm revert drill@one --restore-definition --yes");
    assertThat(bed.settings("drill")).isEqualTo(own);

    ok("replica send vm:drill vault");
    String ownUuid = bed.virsh("domuuid", "drill").strip();
    bed.close();
    ok("vm remove drill");
    ok("vm restore vault/drill@one --pool p --libvirt " + libvirt.uri());
    assertThat(bed.stored("drill")).contains(ownUuid).doesNotContain(uuid, MAC);
    ok(restore("web@one"));
    assertThat(bed.stored("web")).contains(uuid, MAC);
  }

  @Test
  void aServedDiskKeepsItsSerialNumberAndLimits() throws Exception {
    define(
        "web",
        bed.diskXml("web", "vda")
            .replace(
                "</disk>",
                "<serial>DATA</serial><iotune><total_iops_sec>500</total_iops_sec></iotune></disk>"));
    bed.add("web");
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      ok("attach p/web --vhost --vm web");
      ok("replica send vm:web vault");
    }
    assertThat(ok(restore("web --as again")).out()).doesNotContain("dropped");
    assertThat(bed.stored("again")).contains("<serial>DATA", ">500<").doesNotContain("memfd");
  }

  @Test
  void aMissingDiskMustBeExcluded() throws IOException {
    web(
        bed.diskXml("data", "vdb")
            + LibvirtBed.diskXml(bed.image("outside"), "vdc").replace("qcow2", "raw"));
    ok("vm snapshot web@one --exclude vdc");
    ok("replica send p/web vault --no-snapshot");
    String verify = "vm verify vault/web --pattern SeaBIOS --libvirt " + libvirt.uri();

    for (String command :
        List.of(restore("web --as a"), restore("web --as b --disks-only"), verify)) {
      Cli.Result failed = run(command);
      assertThat(failed.code()).as(command).isEqualTo(1);
      assertThat(failed.out() + failed.err()).contains("--exclude vdb --exclude vdc");
      ok(command + " --exclude vdb --exclude vdc");
    }
  }

  @Test
  void aBootTestDoesNotDependOnTheOwnerOfTheActiveLayer() throws IOException {
    web("");
    ok("vm snapshot web@one");
    Files.setOwner(bed.file("p/web"), Files.getOwner(Path.of("/proc/self")));
    ok("vm verify web --pattern SeaBIOS");
  }

  @Test
  void theSnapshotOfAnAdoptionIsAVmSnapshot() throws IOException {
    define("web", LibvirtBed.diskXml(bed.image("web.img"), "vda").replace("qcow2", "raw"));
    ok("vm adopt " + libvirt.uri() + "#web --pool new");
    ok("vm verify web@adopted --pattern SeaBIOS");
  }

  @Test
  void aVmWithADestroyedActiveLayerIsReverted() throws IOException {
    web(bed.diskXml("data", "vdb"));
    ok("disk write p/web 0 --pattern 0x11 --length 4K");
    ok("vm snapshot web@one");
    for (String revert : List.of("vm revert web@one --yes", "snapshot revert p/web@one --yes")) {
      Path active = Files.write(bed.file("p/web"), new byte[512], StandardOpenOption.WRITE);
      assertThat(run(revert + " --keep-as broken").err()).contains("without --keep-as");
      ok(revert);
      assertThat(ok("disk read p/web 0 4K").bytes()).containsOnly(0x11);
      assertThat(bed.stored("web")).contains(bed.file("p/web").toString());
      assertThat(bed.folder.resolve("pool/set-aside").resolve(active.getFileName())).exists();
    }
    bed.start("web");
  }
}

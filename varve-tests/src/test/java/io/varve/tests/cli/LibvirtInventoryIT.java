// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// Domains with managed saves, with disks that are not plain files, and domains that change.
@Tag("interop")
@Tag("libvirt")
class LibvirtInventoryIT {
  private static LibvirtDaemon daemon;

  private LibvirtBed bed;
  private Cli cli;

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
  void createPool() throws IOException {
    bed = new LibvirtBed(daemon);
    cli = bed.cli;
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private void define(String vm, String devices) throws IOException {
    bed.define(vm, "<devices>" + devices + "</devices>");
  }

  private static String disk(Path file, String device) {
    return "<disk type='file'><driver name='qemu' type='qcow2'/><source file='%s'/><target dev='%s'/></disk>"
        .formatted(file, device);
  }

  private void write(String disk, String pattern) {
    cli.ok("disk", "write", disk, "0", "--pattern", pattern, "--length", "64K");
  }

  private int firstByte(String disk) throws IOException {
    Path raw = bed.folder.resolve("export.raw");
    Files.deleteIfExists(raw);
    cli.ok("disk", "export", disk, raw.toString(), "--format", "raw");
    return Files.readAllBytes(raw)[0];
  }

  private JsonNode show(String vm) {
    return cli.ok("vm", "show", vm, "--json").json();
  }

  private void save(String vm) throws IOException {
    bed.start(vm);
    bed.virsh("managedsave", vm);
  }

  /// Starts the domain, which must restore its memory on the active layer.
  private void assertRestores(String vm) throws IOException {
    bed.virsh("start", vm);
    // It was saved while paused; a domain that boots would run.
    assertThat(bed.virsh("domstate", vm)).startsWith("paused");
    assertThat(bed.virsh("domblklist", vm)).contains(bed.file(vm).toString());
  }

  /// Runs the `virsh` command that ends a message.
  private static void typeLastCommand(String message) throws IOException {
    ToolRun.of(List.of("sh", "-c", message.substring(message.lastIndexOf(": virsh ") + 1).strip()))
        .ok();
  }

  @Test
  void aSavedDomainIsRestoredAfterSnapshotsAndMerges() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    write("web", "0x11");
    bed.start("web");
    cli.ok("vm", "snapshot", "web@one");
    cli.ok("vm", "snapshot", "web@two");
    bed.virsh("managedsave", "web");
    assertThat(show("web").get("status").asString()).isEqualTo("saved");

    cli.ok("vm", "delete", "web@one", "--yes");
    assertRestores("web");
    bed.virsh("managedsave", "web");

    assertThat(cli.ok("vm", "snapshot", "web@three", "--json").json().get("reached").asString())
        .isEqualTo("crash");
    cli.ok("snapshot", "create", "web@four");
    cli.ok("snapshot", "delete", "web@two", "--yes");
    cli.ok("snapshot", "delete", "web@four", "--yes");
    cli.ok("doctor");
    assertRestores("web");
    assertThat(firstByte("web")).isEqualTo(0x11);
  }

  @Test
  void upkeepAndTheHookRepairADomainSavedAfterAMerge() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    bed.start("web");
    cli.ok("vm", "snapshot", "web@one");
    cli.ok("vm", "snapshot", "web@two");
    cli.ok("vm", "delete", "web@one", "--yes", "--background");
    // The chain is deeper than that, so its merge is not postponed.
    cli.ok("pool", "set", "p", "--auto-refresh", "off", "--compact-depth", "2");
    cli.ok("upkeep");
    bed.virsh("managedsave", "web");

    assertThat(cli.run("doctor").out()).contains("backing files that were merged away");
    Path hook = Checkout.root().resolve("varve-dist/src/main/libvirt/varve");
    Path xml =
        Files.writeString(bed.folder.resolve("saved.xml"), bed.virsh("managedsave-dumpxml", "web"));
    String filtered =
        ToolRun.of(
                List.of(
                    "sh",
                    "-c",
                    "\"$0\" web restore begin - <\"$1\"",
                    hook.toString(),
                    xml.toString()))
            .ok()
            .out();
    assertThat(filtered).doesNotContain("<backingStore type").contains("<target dev='vda'");

    cli.ok("upkeep");
    assertThat(bed.virsh("managedsave-dumpxml", "web")).isEqualToIgnoringWhitespace(filtered);
    assertRestores("web");
  }

  @Test
  void theDisksOfASavedDomainDoNotChange() throws IOException {
    Path external = Files.createDirectory(bed.folder.resolve("external"));
    cli.ok("pool", "create", "e", external.toString(), "--kind", "external");
    cli.ok("disk", "create", "e/lun", "8M");
    LibvirtDaemon.give(bed.file("lun"));
    define("lun", disk(bed.file("lun"), "vda"));
    define("web", bed.diskXml("web", "vda"));
    for (String vm : List.of("web", "lun")) {
      write(vm, "0x11");
      cli.ok("vm", "snapshot", vm + "@one");
      write(vm, "0x22");
      cli.ok("vm", "snapshot", vm + "@two");
      Path stream = bed.folder.resolve(vm + ".vdiff");
      Files.write(stream, cli.ok("snapshot", "diff", vm + "@one", vm + "@two", "--stream").bytes());
      save(vm);

      for (String command :
          List.of(
              "vm revert %s@one --yes",
              "vm revert %s@one --restart --yes",
              "vm snapshot %s@three --memory",
              "vm delete %s --undefine --yes",
              "snapshot revert %s@one --yes",
              "disk resize %s +1M",
              "disk write %s 0 --pattern 0x33 --length 4K",
              "disk apply %s " + stream,
              "disk delete %s --with-snapshots --yes")) {
        assertThat(cli.refused(1, command.formatted(vm).split(" ")).err())
            .as(command)
            .contains("managed save");
      }
      assertThat(firstByte(vm)).isEqualTo(0x22);

      typeLastCommand(cli.refused(1, "vm", "revert", vm + "@one", "--yes").err());
      cli.ok("vm", "revert", vm + "@one", "--yes");
      assertThat(firstByte(vm)).isEqualTo(0x11);
    }
  }

  @Test
  void disksWithoutAFileAreNamed() throws IOException {
    bed.define(
        "web",
        """
        <memoryBacking><access mode='shared'/></memoryBacking>
        <devices>
          %s
          <disk type='network'>
            <source protocol='nbd' name='data'><host name='127.0.0.1' port='1'/></source><target dev='vdb'/>
          </disk>
          <disk type='network'>
            <source protocol='nbd' name='x'><host transport='unix' socket='%2$s/nbd'/></source><target dev='vdc'/>
          </disk>
          <disk type='block'><source dev='%2$s/lun'/><target dev='vdd'/></disk>
          <disk type='volume'><source pool='none' volume='v'/><target dev='vde'/></disk>
          <disk type='vhostuser'>
            <driver name='qemu' type='raw'/><source type='unix' path='%2$s/vhost'/><target dev='vdf'/>
          </disk>
          <disk type='file' device='cdrom'><target dev='hdb'/></disk>
        </devices>
        """
            .formatted(bed.diskXml("web", "vda"), bed.folder));
    String[] devices = {"vdb", "vdc", "vdd", "vde", "vdf"};

    assertThat(cli.refused(1, "vm", "snapshot", "web@none").err()).contains(devices);
    String snapshot = "snapshot web@%s --exclude " + String.join(" --exclude ", devices);

    for (String command :
        List.of("show web", snapshot, "revert web@%s --yes", "delete web --dry-run")) {
      assertThat(cli.ok(("vm " + command.formatted("text")).split(" ")).out())
          .as(command)
          .contains(devices);
      JsonNode json = cli.ok(("vm " + command.formatted("json") + " --json").split(" ")).json();
      assertThat(json.get("excluded").findValuesAsString("device"))
          .as(command)
          .containsExactlyInAnyOrder(devices);
    }
    assertThat(cli.refused(1, "vm", "resume", "web").err()).contains(devices);
  }

  @Test
  void aServedDiskBesideFilesIsScheduledAndReplicatedWithItsVm() throws IOException {
    define("web", bed.diskXml("web", "vda") + bed.diskXml("logs", "vdb"));
    cli.ok("pool", "create", "usb", bed.folder.resolve("usb").toString());
    cli.ok("schedule", "set", "vm:web", "--keep", "3");
    cli.ok("replica", "send", "vm:web", "usb", "--follow");
    write("p/logs", "9");
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      cli.ok("attach", "p/logs", "--vm", "web");

      cli.ok("upkeep");
      assertThat(firstByte("usb/logs")).isEqualTo(9);
      JsonNode vm = cli.ok("vm", "show", "web", "--json").json();
      assertThat(vm.get("excluded")).isEmpty();
      assertThat(vm.get("snapshots")).isNotEmpty();
      assertThat(vm.get("snapshots").findValues("excluded")).allMatch(JsonNode::isEmpty);
    }
  }

  @Test
  void aScheduleOnExternalStorageWarnsThatLibvirtNeedsMemory() throws IOException {
    Path place = Files.createDirectory(bed.folder.resolve("san"));
    cli.ok("pool", "create", "san", place.toString(), "--kind", "external");
    cli.ok("disk", "create", "san/db", "4M");
    define("db", disk(bed.file("san/db"), "vda"));

    assertThat(cli.ok("schedule", "set", "vm:db", "--keep", "3").err())
        .contains("This schedule fails while VM db runs");
  }

  @Test
  void aDiskThatOnlyTheStoredDefinitionHasIsNamed() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    bed.start("web");
    Path xml = Files.writeString(bed.folder.resolve("extra.xml"), bed.diskXml("extra", "vdb"));
    bed.virsh("attach-device", "web", xml.toString(), "--config");

    assertThat(cli.ok("vm", "snapshot", "web@s", "--memory").out())
        .contains("not in the snapshot: vdb", "attached at the next start");
  }

  @Test
  void aMarkInTheStoredDefinitionAppliesToARunningDomain() throws IOException {
    define("web", bed.diskXml("web", "vda") + bed.diskXml("data", "vdb"));
    bed.start("web");
    cli.ok("vm", "snapshot", "web@system", "--exclude", "vdb");
    assertThat(cli.ok("vm", "snapshot", "web@all", "--json").json().get("snapshots")).hasSize(2);
    bed.store(bed.stored("web").replaceFirst("(?s)(.*)<disk ", "$1<disk snapshot='no' "));
    Path data = bed.file("data");

    assertThat(cli.ok("vm", "snapshot", "web@s").out()).contains("not in the snapshot: vdb");
    assertThat(bed.file("data")).isEqualTo(data);
    cli.refused(1, "vm", "snapshot", "web@memory", "--memory");
    cli.ok("vm", "clone", "web", "copy");
    assertThat(bed.stored("copy")).contains("vdb");
  }

  @Test
  void theMarkThatLibvirtGivesEveryVhostUserDiskDoesNotCount() throws IOException {
    define(
        "web", bed.diskXml("web", "vda") + bed.diskXml("logs", "vdb") + bed.diskXml("data", "vdc"));
    bed.store(bed.stored("web").replaceFirst("(?s)(.*)<disk ", "$1<disk snapshot='no' "));
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      cli.ok("attach", "p/logs", "--vm", "web", "--vhost", "--yes");
      cli.ok("attach", "p/data", "--vm", "web", "--vhost", "--yes");

      JsonNode taken = cli.ok("vm", "snapshot", "web@s", "--json").json();
      assertThat(taken.get("snapshots")).hasSize(2);
      assertThat(taken.get("excluded").findValuesAsString("device")).containsExactly("vdc");
    }
  }

  @Test
  void aRunningDomainWithANetworkDiskGetsNoMemorySnapshot() throws IOException {
    Path socket = bed.folder.resolve("nbd");
    String network =
        "<disk type='network'><source protocol='nbd'><host transport='unix'"
            + " socket='"
            + socket
            + "'/></source><target dev='vdb'/></disk>";
    define("web", bed.diskXml("web", "vda") + network);
    // It exits when its only client disconnects.
    ToolRun.of(
            List.of(
                "qemu-nbd",
                "--fork",
                "-f",
                "raw",
                "-k",
                socket.toString(),
                bed.image("data.img").toString()))
        .ok();
    LibvirtDaemon.give(socket);
    bed.start("web");

    assertThat(cli.refused(1, "vm", "snapshot", "web@one", "--memory").err()).contains("vdb");
    cli.ok("schedule", "set", "vm:web", "--keep", "24h");
    Cli.Result upkeep = cli.run("upkeep");
    assertThat(upkeep.code()).isOne();
    assertThat(upkeep.out() + upkeep.err()).contains("--exclude vdb");
    assertThat(show("web").get("snapshots")).hasSize(1);
  }

  @Test
  void aVolumeThatIsALayerIsADisk() throws IOException {
    Path layer = bed.disk("web");
    bed.virsh("pool-define-as", "layers", "dir", "--target", layer.getParent().toString());
    bed.virsh("pool-start", "layers");
    String volume =
        "<disk type='volume'><driver name='qemu' type='qcow2'/><source pool='layers'"
            + " volume='%s'/><target dev='vda'/></disk>";
    define("web", volume.formatted(layer.getFileName()));
    bed.start("web");
    cli.ok("vm", "snapshot", "web@live");
    assertThat(bed.stored("web")).contains(bed.file("web").getFileName().toString());
    bed.virsh("destroy", "web");

    bed.store(
        bed.stored("web")
            .replaceAll("(?s)<disk .*</disk>", volume.formatted(bed.file("web").getFileName())));
    cli.ok("snapshot", "create", "web@off");
    bed.start("web");
    assertThat(bed.virsh("domblklist", "web")).contains(bed.file("web").getFileName().toString());
  }

  @Test
  void aRenamedDomainIsFollowedAlthoughAnotherTakesItsName() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    String other =
        bed.stored("web")
            .replaceAll("<uuid>.*</uuid>", "")
            .replace(bed.file("web").toString(), bed.disk("other").toString());
    bed.virsh("domrename", "web", "shop");
    bed.store(other);
    assertThat(cli.run("vm", "snapshot", "web@one").err()).contains("not registered");
    cli.ok("vm", "snapshot", "shop@one");
    assertThat(bed.stored("shop")).contains(bed.file("shop").toString());
    assertThat(show("shop").get("address").asString()).endsWith("#shop");

    // As earlier releases recorded it: by name only.
    Path record = bed.folder.resolve("home/vms/shop");
    Files.writeString(
        record, Files.readString(record).replaceAll("uuid=.*\n", "").replace("shop", "web"));
    cli.ok("snapshot", "create", "p/shop@two");
    assertThat(bed.stored("shop")).contains(bed.file("shop").toString());
    assertThat(Files.readString(record)).contains(bed.virsh("domuuid", "shop").strip());

    cli.ok("vm", "add", "other", "--libvirt", daemon.uri() + "#web");
    cli.refused(1, "vm", "add", "again", "--libvirt", daemon.uri() + "#shop");
    assertThat(cli.ok("snapshot", "list", "other").out()).doesNotContain("@one");
  }

  @Test
  void aDomainThatIsDefinedAgainOnItsDiskIsTheSameVm() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    String xml = bed.stored("web").replaceAll("<uuid>.*</uuid>", "");
    bed.virsh("undefine", "web");
    bed.store(xml);
    cli.ok("vm", "snapshot", "web@one");
    assertThat(bed.stored("web")).contains(bed.file("web").toString());
  }

  @Test
  void snapshotsOutliveAddedAndRemovedDisks() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    write("web", "0x11");
    cli.ok("vm", "snapshot", "web@before");
    bed.store(bed.stored("web").replace("</devices>", bed.diskXml("data", "vdb") + "</devices>"));
    write("web", "0x22");
    write("data", "0x22");
    cli.ok("vm", "snapshot", "web@both");
    assertThat(cli.ok("vm", "show", "web").out()).contains("p/data is not part of @before");
    assertThat(show("web").at("/snapshots/1/parent").asString()).isEqualTo("before");

    assertThat(cli.ok("vm", "revert", "web@before", "--keep-definition", "--yes").out())
        .contains("not reverted: p/data");
    assertThat(firstByte("web")).isEqualTo(0x11);
    assertThat(firstByte("data")).isEqualTo(0x22);

    bed.virsh("detach-disk", "web", "vdb", "--config");
    assertThat(cli.ok("vm", "revert", "web@both", "--keep-definition", "--yes").out())
        .contains("not reverted: p/data");
    assertThat(firstByte("web")).isEqualTo(0x22);
    assertThat(cli.ok("vm", "delete", "web@both", "--yes").out()).contains("p/data@both: deleted");
  }

  @Test
  void theDefinitionFollowsAnAdoptedDisk() throws IOException {
    Path image = bed.folder.resolve("web.qcow2");
    ToolRun.of(List.of("qemu-img", "create", "-f", "qcow2", image.toString(), "8M")).ok();
    LibvirtDaemon.give(image);
    define("web", disk(image, "vda"));
    save("web");

    assertThat(cli.ok("disk", "adopt", "p/web", image.toString()).out())
        .contains("definition of VM web was updated");
    assertThat(bed.stored("web")).contains(bed.file("web").toString());
    assertRestores("web");
  }

  @Test
  void doctorFindsFrozenAndMissingLayers() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    String old = bed.stored("web");
    String layer = bed.file("web").getFileName().toString();
    cli.ok("vm", "snapshot", "web@one");
    bed.store(old);

    Cli.Result frozen = cli.run("doctor");
    assertThat(frozen.code()).isEqualTo(3);
    assertThat(frozen.out()).contains("frozen layer of disk p/web");
    cli.ok("doctor", "--fix");
    assertThat(bed.stored("web")).contains(bed.file("web").toString());

    bed.store(old.replace(layer, UUID.randomUUID() + ".qcow2"));
    Cli.Result missing = cli.run("doctor", "--fix");
    assertThat(missing.code()).isEqualTo(4);
    assertThat(missing.out()).contains("names a layer that is missing");
  }

  @Test
  void doctorDoesNotGiveSavedMemoryAChangedDisk() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    save("web");
    cli.ok("vm", "remove", "web");
    write("web", "0x11");
    cli.ok("snapshot", "create", "web@one");
    write("web", "0x22");
    bed.add("web");

    Cli.Result result = cli.run("doctor", "--fix");
    assertThat(result.code()).isEqualTo(4);
    assertThat(result.out()).contains("managedsave-remove");
    assertThat(bed.virsh("managedsave-dumpxml", "web")).doesNotContain(bed.file("web").toString());

    bed.virsh("managedsave-remove", "web");
    cli.ok("doctor", "--fix");
    assertThat(bed.stored("web")).contains(bed.file("web").toString());
  }

  @Test
  void theDiskOfAnUnreachableDomainGetsNoNewLayer() throws IOException {
    define("web", bed.diskXml("web", "vda"));
    bed.disk("free");
    Path record = bed.folder.resolve("home/vms/web");
    Files.writeString(record, Files.readString(record).replace("libvirt-sock", "no-sock"));
    Path before = bed.file("web");

    assertThat(cli.refused(1, "snapshot", "create", "web@one").err()).contains("VM 'web'");
    assertThat(bed.file("web")).isEqualTo(before);
    assertThat(cli.run("doctor").out()).contains("cannot check the definition of VM 'web'");
    cli.ok("snapshot", "create", "free@one");
  }

  @Test
  void concurrentListingsGiveAVmOneId() throws Exception {
    for (String vm : List.of("a", "b", "c", "d")) {
      define(vm, "");
      bed.store(bed.stored(vm).replace("</devices>", bed.diskXml(vm, "vda") + "</devices>"));
      Callable<Cli.Result> show = () -> cli.ok("vm", "show", vm);
      try (ExecutorService threads = Executors.newCachedThreadPool()) {
        for (Future<Cli.Result> each : threads.invokeAll(Collections.nCopies(6, show))) {
          each.get();
        }
      }
    }
    assertThat(cli.ok("vm", "list", "-H").out().lines()).hasSize(4);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.SnapshotDefinition;
import io.varve.engine.vm.SnapshotDefinition.Trust;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmLink;
import io.varve.engine.vm.VmReversion;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A revert and a clone give a VM the definition of its snapshot.
@Tag("libvirt")
class RevertDefinitionIT {
  private static final String CARD =
      "<interface type='user'><model type='virtio'/><rom enabled='no'/></interface>";

  /// Host devices that no machine has, each with the reason for a refusal.
  private static final Map<String, String> ABSENT_DEVICES =
      Map.of(
          "<hostdev type='pci'><source><address domain='0xfffe' bus='0xfe' slot='0x1f'"
              + " function='7'/></source></hostdev>",
          "has no device fffe:fe:1f.7",
          "<hostdev type='mdev' model='vfio-pci'><source><address"
              + " uuid='c2177883-f1bb-47f0-914d-32a22e3a8804'/></source></hostdev>",
          "has no device c2177883");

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

  private String ok(String command) {
    return bed.cli.ok(command.split(" ")).out();
  }

  private void define(VirtInstall machine, String devices) throws IOException {
    bed.define(machine, "web", "<devices>" + bed.diskXml("web", "vda") + devices + "</devices>");
  }

  private void edit(UnaryOperator<String> change) throws IOException {
    bed.store(change.apply(bed.stored("web")));
  }

  private void attach(String device) throws IOException {
    edit(xml -> xml.replace("</devices>", device + "</devices>"));
  }

  private static String raw(Path file, String device) {
    return LibvirtBed.diskXml(file, device).replace("qcow2", "raw");
  }

  private static String cdrom(Path file) {
    return "<disk type='file' device='cdrom'><source file='%s'/><target dev='sdc' bus='scsi'/></disk>"
        .formatted(file);
  }

  private void write(String disk, int value) {
    ok("disk write %s 0 --pattern %d --length 512".formatted(disk, value));
  }

  private int read(String disk) {
    return bed.cli.ok("disk", "read", disk, "0", "1").bytes()[0];
  }

  /// The dry run fails as the revert does, and the domain is unchanged.
  private void requireRefused(String revert, String reason) throws IOException {
    String before = bed.virsh("dumpxml", "web");
    String predicted = bed.cli.refused(1, (revert + " --dry-run").split(" ")).err();
    assertThat(predicted.replaceAll("\\s+", " ")).contains(reason);
    assertThat(bed.cli.refused(1, (revert + " --yes").split(" ")).err()).isEqualTo(predicted);
    assertThat(bed.virsh("dumpxml", "web")).isEqualTo(before);
  }

  @Test
  void hardwareAndDisksComeBackAndTheRevertCanBeUndone() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb") + CARD);
    write("data", 1);
    ok("vm snapshot web@good");
    String good = bed.settings("web");

    write("data", 2);
    bed.virsh("detach-disk web vdb --config; setmaxmem web 64M --config");
    Path outside = bed.image("outside.raw");
    attach(bed.diskXml("later", "vdb") + raw(outside, "vdc"));
    edit(xml -> xml.replaceFirst("(?s)<interface.*?</interface>", ""));
    write("later", 3);
    String broken = bed.settings("web");
    bed.start("web");

    assertThat(ok("vm revert web@good --restart --dry-run"))
        .contains("disks: p/web, p/data", "memory: 32 MiB instead of 64 MiB", "interface 52:54")
        .contains("disk vdb: attached again", "disk vdb: detached", "disk vdc: detached");
    ok("vm revert web@good --restart --keep-as broken --yes");
    assertThat(bed.settings("web")).isEqualTo(good);
    assertThat(bed.virsh("domblklist", "web")).contains(bed.file("data").toString());
    assertThat(ok("vm revert web@good --restart --dry-run")).doesNotContain("would change");
    bed.virsh("destroy", "web");
    assertThat(read("data")).isEqualTo(1);

    ok("vm revert web@broken --yes");
    assertThat(bed.settings("web")).isEqualTo(broken);
    assertThat(bed.stored("web")).contains(bed.file("later").toString());
    assertThat(read("data")).isEqualTo(2);
    assertThat(read("later")).isEqualTo(3);

    ok("vm revert web@good --keep-definition --yes");
    assertThat(bed.settings("web")).isEqualTo(broken);
  }

  @Test
  void theKeptStateHasADiskThatTheRevertDetaches() throws IOException {
    define(VirtInstall.BIOS, "");
    ok("vm snapshot web@one");
    attach(bed.diskXml("data", "vdb"));
    ok("vm snapshot web@two");
    write("data", 2);

    ok("vm revert web@one --keep-as mine --yes");
    ok("vm revert web@two --discard --yes");
    assertThat(ok("vm revert web@mine --yes")).doesNotContain("not reverted");
    assertThat(read("data")).isEqualTo(2);
    ok("vm clone web@mine copy");
    assertThat(read("copy-data")).isEqualTo(2);
  }

  @Test
  void theChangesOfADiskThatReturnsAreAnnouncedAndKept() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb"));
    ok("vm snapshot web@good");
    bed.virsh("detach-disk web vdb --config");
    assertThat(ok("vm revert web@good --discard --dry-run")).doesNotContain("is lost");
    write("data", 2);

    assertThat(ok("vm revert web@good --discard --dry-run")).contains("is lost");
    assertThat(ok("vm revert web@good --dry-run")).contains("kept for 24 hours");
    Cli.Result reverted = bed.cli.ok("vm", "revert", "web@good", "--yes");
    assertThat(reverted.err()).doesNotContain("no longer has");
    ok(reverted.out().replaceFirst("(?s).*(vm revert web@\\S+).*", "$1") + " --yes");
    assertThat(read("data")).isEqualTo(2);
  }

  @Test
  void onlyANewFileIsReported() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb"));
    ok("vm snapshot web@system --exclude vdb");
    write("web", 2);

    assertThat(ok("vm revert web@system --yes"))
        .contains("the file of p/web is now")
        .doesNotContain("the file of p/data");

    bed.start("web");
    assertThat(ok("vm revert web@system --restart --keep-as all --yes"))
        .contains("the file of p/data is now " + bed.file("data"));
    ok("snapshot show p/data@all");
  }

  @Test
  void aStartWithoutADomainNamesItsFix() throws IOException {
    define(VirtInstall.BIOS, "");
    ok("vm snapshot web@good");
    bed.virsh("undefine", "web");

    assertThat(bed.cli.refused(1, "vm", "start", "web").err()).contains("varve vm define web");
    ok("vm define web");
    ok("vm start web");
  }

  @Test
  void aVmWithoutADomainNeverGetsTheHardwareOfAnotherSnapshot() throws IOException {
    define(VirtInstall.BIOS, "");
    ok("vm snapshot web@small");
    String small = bed.settings("web");
    bed.virsh("setmaxmem web 64M --config");
    ok("vm snapshot web@large");
    bed.virsh("undefine", "web");

    ok("vm revert web@small --yes");
    ok("vm define web");
    assertThat(bed.settings("web")).isEqualTo(small);

    attach(bed.diskXml("data", "vdb"));
    ok("vm snapshot web@more");
    bed.virsh("undefine", "web");
    assertThat(bed.cli.refused(1, "vm", "revert", "web@small", "--yes").err())
        .contains("varve vm define web");
    ok("vm define web");
    ok("vm revert web@small --yes");
    assertThat(bed.settings("web")).isEqualTo(small);
  }

  @Test
  void theDiskThatAReleasedDomainHasLeftIsNotSuggested() throws IOException {
    define(VirtInstall.BIOS, "");
    ok("vm snapshot web@good");
    ok("vm release web --to " + bed.folder);
    // Varve finds the domains of a private daemon only through a registered one.
    bed.define("db", "<devices>" + bed.diskXml("db", "vda") + "</devices>");

    assertThat(bed.cli.refused(1, "vm", "revert", "web@good", "--yes").err())
        .contains("not registered")
        .doesNotContain("snapshot revert");
  }

  @Test
  void aListGetsSwappedAndReplacedDisksBack() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb"));
    bed.define("db", "<devices>" + bed.diskXml("db", "vda") + "</devices>");
    ok("vm snapshot web,db@good");
    String good = bed.stored("web");
    edit(xml -> xml.replace("'vda'", "'vdx'").replace("'vdb'", "'vda'").replace("'vdx'", "'vdb'"));
    bed.store(bed.stored("db").replace(bed.file("db").toString(), bed.disk("new").toString()));
    bed.start("web");
    bed.start("db");

    String out = ok("vm revert web,db@good --restart --yes");

    assertThat(bed.settings("web")).isEqualTo(good.replaceAll("[-0-9a-f]{36}\\.qcow2", "LAYER"));
    assertThat(bed.virsh("domblklist", "web")).containsPattern("vda +" + bed.file("web"));
    assertThat(bed.virsh("domblklist", "db")).contains(bed.file("db").toString());
    ok(out.replaceFirst("(?s).*(vm revert web,db@\\S+).*", "$1") + " --restart --yes");
    assertThat(bed.virsh("domblklist", "web")).containsPattern("vdb +" + bed.file("web"));
    assertThat(bed.virsh("domblklist", "db")).contains(bed.file("new").toString());
  }

  @Test
  void aMarkedDiskStaysAttachedAndUnchanged() throws IOException {
    define(new VirtInstall(List.of("--machine", "q35")), bed.diskXml("data", "vdb"));
    ok("vm snapshot web@good");
    write("data", 2);
    edit(xml -> xml.replaceFirst("(?s)(</disk>\\s*<disk )", "$1snapshot='no' "));
    attach(raw(bed.image("later.raw"), "vdc").replace("<disk ", "<disk snapshot='no' "));
    String marked = bed.settings("web");
    assertThat(ok("vm revert web@good --dry-run")).doesNotContain("would change", "would drop");

    bed.virsh("setmaxmem web 64M --config");
    String large = bed.settings("web");
    String undo = ok("vm revert web@good --yes").replaceFirst("(?s).*(vm revert web@\\S+).*", "$1");

    assertThat(bed.settings("web")).isEqualTo(marked);
    assertThat(read("data")).isEqualTo(2);
    ok(undo + " --yes");
    assertThat(bed.settings("web")).isEqualTo(large);
  }

  /// Reverts, and returns the command that undoes it.
  private String revert(String snapshot) {
    String out = ok("vm revert web@%s --yes".formatted(snapshot));
    assertThat(out).contains("to undo");
    return out.replaceFirst("(?s).*(vm revert web@\\S+).*", "$1") + " --yes";
  }

  @Test
  void theUndoOfUnchangedDisksHasThePresentDefinition() throws IOException {
    define(VirtInstall.BIOS, "");
    ok("vm snapshot web@one");
    attach(bed.diskXml("data", "vdb"));
    ok("vm snapshot web@two");
    bed.virsh("detach-disk web vdb --config");
    write("data", 2);

    ok(revert("one"));

    assertThat(bed.virsh("domblklist", "web")).doesNotContain("vdb");
    assertThat(read("data")).isEqualTo(2);
  }

  @Test
  void aRevertThatOnlySwapsDisksCanBeUndone() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb"));
    ok("vm snapshot web@good");
    String first = bed.file("web").toString();
    String second = bed.file("data").toString();
    edit(xml -> xml.replace(first, "FIRST").replace(second, first).replace("FIRST", second));

    ok(revert("good"));

    assertThat(bed.virsh("domblklist", "web")).containsPattern("vdb +" + bed.file("web"));
  }

  @Test
  void aDiskOutsideTheSnapshotReturnsAfterItsLayerWasMerged() throws IOException {
    define(VirtInstall.BIOS, "");
    ok("vm snapshot web@good");
    attach(bed.diskXml("data", "vdb"));
    bed.start("web");
    ok("vm snapshot web@partial --exclude vdb");
    bed.virsh("destroy", "web");
    String undo = revert("good");
    Path former = bed.file("data");
    ok("snapshot create p/data@passing");
    ok("snapshot delete p/data@passing --yes");
    assertThat(former).doesNotExist();

    ok(undo);
    assertThat(bed.virsh("domblklist", "web")).containsPattern("vdb +" + bed.file("data"));
    bed.virsh("detach-disk web vdb --config");
    ok("vm revert web@partial --yes");
    assertThat(bed.virsh("domblklist", "web")).containsPattern("vdb +" + bed.file("data"));
  }

  @Test
  void theLayerOfADeletedDiskIsNotAttached() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb") + bed.diskXml("trash", "vdc"));
    ok("vm snapshot web@good --exclude vdb --exclude vdc");
    bed.virsh("detach-disk web vdb --config; detach-disk web vdc --config");
    ok("clone fast p/data copy");
    ok("disk delete p/data --with-snapshots --yes");
    ok("disk delete p/trash --grace 1h --yes");

    String out = ok("vm revert web@good --yes");

    assertThat(bed.virsh("domblklist", "web")).doesNotContain("vdb", "vdc");
    assertThat(out).contains("dropped disk vdb", "dropped disk vdc");
  }

  @Test
  void theVariablesOfAnotherDomainAreNotOverwritten() throws IOException {
    define(VirtInstall.UEFI, "");
    bed.start("web");
    bed.virsh("destroy", "web");
    Path variables = daemon.variables("web");
    String shared = "<nvram>%s</nvram></os>".formatted(variables);
    UnaryOperator<String> share =
        xml -> xml.contains("<nvram") ? xml : xml.replace("</os>", shared);
    edit(share);
    ok("vm snapshot web@good");
    // A domain that is renamed keeps its file, and a new one of its former name gets that too.
    bed.store(
        bed.stored("web")
            .replace("<name>web<", "<name>other<")
            .replaceAll("(?s)<(uuid|disk|metadata)\\b.*?</\\1>", ""));
    byte[] changed = Files.readAllBytes(variables);
    changed[changed.length / 2] ^= 1;
    Files.write(variables, changed);

    requireRefused("vm revert web@good", "domain 'other' uses");

    assertThat(variables).hasBinaryContent(changed);
  }

  @Test
  void firmwareComesBackAndTheNameStays() throws IOException {
    define(VirtInstall.UEFI.withTpm(), "");
    bed.start("web");
    bed.virsh("destroy", "web");
    ok("vm snapshot web@uefi");
    String uefi = bed.settings("web");
    byte[] variables = Files.readAllBytes(daemon.variables("web"));
    edit(xml -> xml.replaceAll("(?s)<(firmware|loader|nvram|tpm)\\b.*?</\\1>| firmware='efi'", ""));
    Files.delete(daemon.variables("web"));
    ok("vm snapshot web@bios");
    String bios = bed.settings("web");

    ok("vm clone web@uefi copy");
    assertThat(Files.readAllBytes(daemon.variables("copy"))).isEqualTo(variables);
    ok("vm revert web@uefi --yes");
    assertThat(bed.settings("web").replaceAll("\\s*<nvram.*", ""))
        .isEqualTo(uefi.replaceAll("\\s*<nvram.*", ""));
    assertThat(Files.readAllBytes(daemon.variables("web"))).isEqualTo(variables);
    bed.start("web");
    ok("vm revert web@bios --restart --yes");
    assertThat(bed.settings("web")).isEqualTo(bios);

    bed.virsh("destroy web; domrename web shop; setmaxmem shop 64M --config");
    ok("vm revert shop@bios --yes");
    assertThat(bed.settings("shop")).isEqualTo(bios.replace("<name>web<", "<name>shop<"));
  }

  @Test
  void aDiskThatCannotReturnRefusesTheRevert() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb"));
    ok("vm snapshot web@good");
    bed.virsh("detach-disk web vdb --config");

    VirtInstall.BIOS.define(
        daemon,
        "other",
        32,
        "<devices>" + LibvirtBed.diskXml(bed.file("data"), "vda") + "</devices>");
    requireRefused("vm revert web@good", "domain 'other' now has");
    bed.add("other");
    requireRefused("vm revert web@good", "another VM has that disk");
    ok("vm remove other");
    bed.virsh("undefine", "other");
    ok("disk delete p/data --with-snapshots --yes");
    requireRefused("vm revert web@good", "--keep-definition");
    ok("vm revert web@good --keep-definition --yes");
  }

  @Test
  void aGuestThatCouldNotStartAgainIsNotStopped() throws IOException {
    Path iso = bed.image("install.iso");
    define(VirtInstall.BIOS, cdrom(iso));
    bed.start("web");
    ok("vm snapshot web@good");
    String plain = bed.stored("web");
    attach("<interface type='bridge'><source bridge='absent0'/></interface>");
    requireRefused("vm revert web@good --restart --keep-definition", "no bridge 'absent0'");
    bed.store(plain);
    attach(
        "<hostdev type='usb'><source><vendor id='0xfffe'/><product"
            + " id='0xfffe'/></source></hostdev>");
    requireRefused("vm revert web@good --restart --keep-definition", "has no hostdev usb 0xfffe");
    ok("vm snapshot web@usb");
    ok("vm revert web@good --restart --yes");
    requireRefused("vm revert web@usb --restart", "has no hostdev usb 0xfffe");

    for (Map.Entry<String, String> device : ABSENT_DEVICES.entrySet()) {
      attach(device.getKey());
      requireRefused("vm revert web@good --restart --keep-definition", device.getValue());
      ok("vm revert web@good --restart --yes");
    }

    Files.delete(iso);
    requireRefused("vm revert web@good --restart", "--eject");
    bed.virsh("change-media web sdc --eject --config");
    assertThat(ok("vm revert web@good --restart --yes")).contains("install.iso is missing");
    assertThat(bed.virsh("domstate", "web")).doesNotContain("shut off");
  }

  @Test
  void aGuestWithAMediumInAStoppedStoragePoolIsNotStopped() throws IOException {
    Path iso = bed.image("tools.iso");
    bed.virsh("pool-define-as media dir --target %s; pool-start media".formatted(iso.getParent()));
    try {
      define(
          VirtInstall.BIOS,
          "<disk type='volume' device='cdrom'><source pool='media' volume='tools.iso'/>"
              + "<target dev='sdc' bus='scsi'/></disk>");
      bed.start("web");
      ok("vm snapshot web@good");
      bed.virsh("pool-destroy media");

      requireRefused("vm revert web@good --restart", "pool-start media");
      bed.virsh("pool-start media");
      ok("vm revert web@good --restart --yes");
    } finally {
      daemon.virsh("pool-destroy media; pool-undefine media");
    }
  }

  @Test
  void aQemuThatWasUpgradedSinceReplacesItsPredecessor() throws IOException {
    define(VirtInstall.BIOS, "");
    String old =
        bed.stored("web")
            .replaceFirst("<emulator>[^<]+", "<emulator>/opt/former/qemu")
            .replaceFirst("pc-i440fx-[.0-9]+", "pc-i440fx-1.4");
    Path file = bed.file("web");
    SnapshotDefinition snapshot = new SnapshotDefinition(old, Map.of("vda", file), Trust.LOCAL);
    VmFactory factory =
        ServiceLoader.load(VmLink.class).stream()
            .map(ServiceLoader.Provider::get)
            .filter(link -> link.scheme().equals("libvirt"))
            .findFirst()
            .orElseThrow()
            .factory(daemon.uri() + "#web");

    assertThat(
            factory.revert(
                new VmReversion(snapshot, Set.of(file), Set.of(), List.of(), List.of(), Set.of())))
        .extracting(VmCloneChange::item)
        .contains("emulator /opt/former/qemu", "machine type pc-i440fx-1.4");
    bed.start("web");
  }

  @Test
  void aSharedPoolNeedsNoTrustForWhatTheDomainHas() throws IOException {
    String log =
        "<serial type='file'><source path='%s/serial.log'/></serial>".formatted(bed.folder);
    String display = "<graphics type='vnc' autoport='yes'/>";
    define(VirtInstall.UEFI, CARD + log + display + cdrom(bed.image("tools.iso")));
    ok("vm snapshot web@good");
    ok("pool add-host p one");
    ok("pool add-host p two");
    String good = bed.settings("web");
    assertThat(ok("vm revert web@good --dry-run")).doesNotContain("would change", "would drop");

    bed.virsh("setmaxmem web 64M --config");
    ok("vm revert web@good --yes");
    assertThat(bed.settings("web").replaceAll("\\s*<nvram.*", ""))
        .isEqualTo(good.replaceAll("\\s*<nvram.*", ""));

    edit(xml -> xml.replaceFirst("(?s)<interface.*?</interface>", ""));
    assertThat(ok("vm revert web@good --yes")).contains("dropped interface user");
    assertThat(bed.stored("web")).doesNotContain("<interface").contains("serial.log");
    ok("vm revert web@good --trust-definition --yes");
    assertThat(bed.stored("web")).contains("<interface");
  }

  @Test
  void aComputeSnapshotHasItsHardwareToo() throws IOException {
    define(VirtInstall.BIOS, "");
    ok("pool add-host p one");
    ok("pool add-host p two");
    bed.start("web");
    ok("vm snapshot web@good --memory");
    String good = bed.settings("web");
    bed.virsh("setmaxmem web 64M --config");

    requireRefused("vm revert web@good", "--keep-definition");
    ok("vm revert web@good --restart --keep-as large --yes");
    assertThat(bed.settings("web")).isEqualTo(good);
    ok("vm revert web@large --restart --yes");
    assertThat(bed.stored("web")).contains("65536");
  }

  @Test
  void aDiskReturnsToAServedVmAsServed() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb"));
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      ok("vm serve web");
      ok("vm snapshot web@good");
      String good = bed.settings("web");
      assertThat(ok("vm revert web@good --dry-run")).doesNotContain("would change", "would drop");
      bed.virsh("detach-disk web vdb --config");
      bed.start("web");

      ok("vm revert web@good --restart --yes");

      assertThat(bed.settings("web")).isEqualTo(good);
      bed.virsh("destroy", "web");
    }
  }

  @Test
  void aCloneGetsTheSnapshotsHardwareEvenWithoutItsOriginal() throws IOException {
    define(VirtInstall.BIOS, bed.diskXml("data", "vdb") + CARD);
    ok("vm snapshot web@good");
    bed.virsh("setmaxmem web 64M --config");
    edit(xml -> xml.replaceFirst("(?s)<interface.*?</interface>", ""));

    ok("vm clone web@good first");
    bed.virsh("undefine", "web");
    ok("vm clone web@good second --start");

    for (String clone : new String[] {"first", "second"}) {
      assertThat(bed.stored(clone))
          .contains("32768", "<interface", bed.file(clone + "-data").toString())
          .doesNotContain("65536", bed.file("web").toString());
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DefinitionTest {
  private static final String XML =
      """
      <domain type='kvm' id='3' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
        <name>R&amp;D</name>
        <metadata><own:app xmlns:own='urn:own' own:tier='1'>a &lt; b</own:app></metadata>
        <devices>
          <disk type='file' device='disk'>
            <driver name='qemu' type='qcow2' cache='none' discard='unmap'/>
            <source file='/pool/new.qcow2' index='4'><seclabel model='dac' relabel='no'/></source>
            <backingStore type='file' index='3'>
              <format type='qcow2'/>
              <source file='/pool/old.qcow2'/>
              <backingStore/>
            </backingStore>
            <target dev='vda' bus='virtio'/>
            <serial>WD-1</serial>
          </disk>
          <disk type='block' device='disk'>
            <source dev='/dev/sdx'/><target dev='vdb'/><readonly/>
          </disk>
          <disk type='network' device='disk'>
            <source protocol='rbd' name='pool/image'/><target dev='vdc'/>
          </disk>
          <disk type='file' device='cdrom'><target dev='sda'/><readonly/></disk>
        </devices>
        <seclabel type='dynamic' model='apparmor' relabel='yes'>
          <label>libvirt-1234</label>
        </seclabel>
        <qemu:commandline><qemu:arg value='-no-hpet'/></qemu:commandline>
      </domain>
      """;

  @TempDir Path folder;

  @Test
  void tellsOfEachDisk() throws Exception {
    List<DefinedDisk> disks = Definition.parse(XML).disks();
    assertThat(disks).extracting(DefinedDisk::device).containsExactly("vda", "vdb", "vdc", "sda");
    assertThat(disks)
        .extracting(disk -> disk.file().map(Path::toString).orElse("-"))
        .containsExactly("/pool/new.qcow2", "/dev/sdx", "-", "-");
    assertThat(disks).extracting(DefinedDisk::writable).containsExactly(true, false, true, false);
    assertThat(disks.getFirst().chain())
        .containsExactly(Path.of("/pool/new.qcow2"), Path.of("/pool/old.qcow2"));
  }

  @Test
  void changesTheFileAndKeepsAllElse() throws Exception {
    Definition definition = Definition.parse(XML);
    definition.disk("vda").orElseThrow().pointAt(Path.of("/pool/a&b'.qcow2"));
    String xml = definition.xml();
    assertThat(Definition.parse(xml).disk("vda").orElseThrow().chain())
        .containsExactly(Path.of("/pool/a&b'.qcow2"));
    assertThat(xml)
        .doesNotContain("backingStore", "<?xml")
        .contains(
            "R&amp;D",
            "xmlns:qemu=\"http://libvirt.org/schemas/domain/qemu/1.0\"",
            "<qemu:commandline><qemu:arg value=\"-no-hpet\"/></qemu:commandline>",
            "<own:app xmlns:own=\"urn:own\" own:tier=\"1\">a &lt; b</own:app>",
            "cache=\"none\"",
            "<seclabel model=\"dac\" relabel=\"no\"/>",
            "<serial>WD-1</serial>",
            "<source dev=\"/dev/sdx\"/>");
  }

  /// libvirt adds a level with each switch until the VM ends, and allows 200.
  @Test
  void readsAsManyLayersAsLibvirtAllows() throws Exception {
    StringBuilder xml = new StringBuilder("<domain><devices><disk><target dev='vda'/>");
    for (int i = 0; i < 200; i++) {
      xml.append("<source file='/pool/%d.qcow2'/><backingStore type='file'>".formatted(i));
    }
    xml.append("<format type='qcow2'/>").repeat("</backingStore>", 200);
    xml.append("</disk></devices></domain>");
    Definition definition = Definition.parse(xml.toString());
    assertThat(definition.disk("vda").orElseThrow().chain()).hasSize(200);
    assertThat(Definition.parse(definition.xml()).disks()).hasSize(1);
  }

  @Test
  void readsNoFileThatTheTextNames() throws Exception {
    Path secret = Files.writeString(folder.resolve("secret"), "secret");
    String attack =
        "<!DOCTYPE domain [<!ENTITY x SYSTEM '" + secret.toUri() + "'>]><domain>&x;</domain>";
    assertThatThrownBy(() -> Definition.parse(attack))
        .isInstanceOf(LibvirtException.class)
        .hasMessageContaining("DOCTYPE");
  }

  @Test
  void theOrderToSwitchNamesEveryDisk() throws Exception {
    Definition domain = Definition.parse(XML);
    VmDisk disk = new VmDisk("vda", Path.of("/pool/new.qcow2"), true);
    NewLayer layer = new NewLayer(disk, Path.of("/pool/next.qcow2"), UUID.randomUUID());
    assertThat(SnapshotXml.of(domain, List.of(layer), null))
        .isEqualTo(
            "<domainsnapshot><memory snapshot=\"no\"/><disks><disk name=\"vda\""
                + " snapshot=\"external\" type=\"file\"><driver type=\"qcow2\"/><source"
                + " file=\"/pool/next.qcow2\"><seclabel model=\"dac\" relabel=\"no\"/></source>"
                + "</disk><disk name=\"vdb\" snapshot=\"no\"/><disk name=\"vdc\""
                + " snapshot=\"no\"/><disk name=\"sda\" snapshot=\"no\"/>"
                + "</disks></domainsnapshot>");
    assertThat(SnapshotXml.of(domain, List.of(layer), Path.of("/pool/memory")))
        .contains("<memory file=\"/pool/memory\" snapshot=\"external\"/>");
  }

  private static GivenDisk given(String... files) {
    return new GivenDisk(
        "main/shop", Path.of("/run/varve/nbd.sock"), Stream.of(files).map(Path::of).toList());
  }

  @Test
  void aServerTakesThePlaceOfAFileAndGivesItBack() throws Exception {
    Definition definition = Definition.parse(XML);
    GivenDisk given = given("/pool/newest.qcow2", "/pool/new.qcow2");
    DefinedDisk disk = definition.diskFor(given, definition);
    disk.takeFrom(given);
    assertThat(disk.device()).isEqualTo("vda");
    assertThat(disk.file()).isEmpty();
    assertThat(disk.comesFrom(given)).isTrue();
    assertThat(definition.xml())
        .contains("<serial>WD-1</serial>", "socket=\"/run/varve/nbd.sock\"")
        .doesNotContain("/pool/");
    Definition stored = Definition.parse(definition.xml());
    assertThat(stored.diskFor(given, stored).device()).isEqualTo("vda");
    stored.diskFor(given, stored).giveBack(given.files().getFirst());
    assertThat(stored.disks().getFirst().file()).contains(Path.of("/pool/newest.qcow2"));
    assertThat(stored.xml()).doesNotContain("nbd");
  }

  @Test
  void aDiskThatTheDomainDoesNotHaveGetsTheFirstFreeDevice() throws Exception {
    Definition definition = Definition.parse(XML);
    GivenDisk given = given("/pool/other.qcow2");
    definition.diskFor(given, definition).takeFrom(given);
    assertThat(definition.disks())
        .extracting(DefinedDisk::device)
        .containsExactly("vda", "vdb", "vdc", "sda", "vdd");
    assertThat(definition.disk("vdd").orElseThrow().comesFrom(given)).isTrue();
  }
}

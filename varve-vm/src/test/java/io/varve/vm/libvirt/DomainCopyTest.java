// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.w3c.dom.Element;

class DomainCopyTest {
  private static final String VDA =
      "<disk type='file'><source file='/pool/a.qcow2'/><target dev='vda'/></disk>";

  private record Clone(String xml, List<VmCloneChange> changes) {
    List<String> report() {
      return changes.stream().map(change -> change.kind() + " " + change.item()).toList();
    }
  }

  private static String domain(String elements, String devices) {
    return """
    <domain type='kvm' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
      <name>shop</name>%s<devices>%s</devices>
    </domain>
    """
        .formatted(elements, devices);
  }

  private static Clone copy(String stored, String live, VmFile... files) throws IOException {
    Definition definition = Definition.parse(stored);
    Map<String, Path> disks = Map.of("vda", Path.of("/pool/new.qcow2"));
    List<VmCloneChange> changes =
        DomainCopy.apply(
            definition,
            Definition.parse(live),
            new VmCopy("test", disks, Set.of(), List.of(files)));
    return new Clone(definition.xml().replace('"', '\''), changes);
  }

  private static Clone with(String elements, String devices, VmFile... files) throws IOException {
    String xml = domain(elements, VDA + devices);
    return copy(xml, xml, files);
  }

  @Test
  void theCloneHasNothingThatIdentifiesTheOriginal() throws IOException {
    Clone clone =
        with(
            """
            <uuid>11111111-2222-3333-4444-555555555555</uuid>
            <title>The shop</title>
            <genid>66666666-2222-3333-4444-555555555555</genid>
            <metadata><v:lent xmlns:v='urn:varve'>vda</v:lent><a:b xmlns:a='urn:a'/></metadata>
            <sysinfo type='smbios'><system>
              <entry name='uuid'>11111111-2222-3333-4444-555555555555</entry>
              <entry name='vendor'>Ann</entry>
            </system></sysinfo>
            <os><nvram template='/usr/OVMF_VARS.fd'>/nvram/shop_VARS.fd</nvram></os>
            """,
            "<interface type='network'><mac address='52:54:00:11:22:33'/></interface>",
            new VmFile("uefi-vars", Path.of("/nvram/test_VARS.fd")));

    assertThat(clone.xml)
        .contains("<name>test</name>", "<genid/>", "/pool/new.qcow2", "<interface", "Ann", "urn:a")
        .contains(">/nvram/test_VARS.fd<")
        .doesNotContain("55555555", "52:54", "/pool/a.qcow2", "shop_VARS", "lent", "The shop");
    assertThat(clone.changes).isEmpty();
  }

  @Test
  void withoutACopyOfTheVariablesLibvirtCreatesThem() throws IOException {
    Clone clone = with("<os><nvram type='file' template='/t'><source file='/v'/></nvram></os>", "");
    assertThat(clone.xml).contains("<nvram template='/t'/>");
    assertThat(clone.report()).containsExactly("CHANGED UEFI variables");
  }

  @Test
  void aVarstoreGetsItsOwnFile() throws IOException {
    String os = "<os><varstore template='/t' path='/shop.json'/></os>";
    Clone clone = with(os, "", new VmFile("uefi-varstore", Path.of("/test.json")));
    assertThat(clone.xml).contains("path='/test.json'").doesNotContain("shop.json", "nvram");
    assertThat(clone.changes).isEmpty();
    assertThat(with(os, "").xml).contains("<varstore template='/t'/>");
    assertThat(with(os, "").report()).containsExactly("CHANGED UEFI variables");
  }

  @Test
  void writableFirmwareIsRefused() {
    assertThatThrownBy(() -> with("<os><loader type='pflash'>/OVMF.fd</loader></os>", ""))
        .isInstanceOf(VmException.class)
        .hasMessageContaining("/OVMF.fd");
  }

  @Test
  void staticLabelsAndQemuArgumentsAreNotInherited() throws IOException {
    Clone clone =
        with(
            """
            <seclabel type='static' model='selinux' relabel='no'><label>s0:c1,c2</label></seclabel>
            <seclabel type='static' model='dac'><label>ann:ann</label></seclabel>
            <qemu:commandline><qemu:arg value='-s'/></qemu:commandline>
            <future/>
            """,
            "");
    assertThat(clone.xml).contains("ann:ann", "<future/>").doesNotContain("c1,c2", "'-s'");
    assertThat(clone.report())
        .containsExactly(
            "CHANGED seclabel selinux", "DROPPED qemu:commandline", "UNCHECKED future");
  }

  /// Each device names its host resource `4711`.
  static Stream<Arguments> exclusiveDevices() {
    return """
    DROPPED disk vdb | <disk type='file'><source file='/4711'/><target dev='vdb'/><shareable/></disk>
    DROPPED disk vdb | <disk type='network'><source protocol='rbd' name='4711'/><target dev='vdb'/></disk>
    CHANGED tpm | <tpm><backend type='emulator'><source type='dir' path='/4711'/></backend></tpm>
    DROPPED tpm | <tpm><backend type='passthrough'><device path='/dev/4711'/></backend></tpm>
    CHANGED graphics vnc | <graphics type='vnc' port='4711' autoport='no'/>
    CHANGED graphics vnc | <graphics type='vnc' port='-1' websocket='4711'/>
    CHANGED graphics spice | <graphics type='spice' tlsPort='4711'/>
    CHANGED graphics vnc | <graphics type='vnc' socket='/4711'><listen socket='/4711'/></graphics>
    CHANGED interface bridge | <interface type='bridge'><target dev='/4711'/></interface>
    DROPPED interface ethernet | <interface type='ethernet'><target dev='4711' managed='no'/></interface>
    DROPPED interface direct | <interface type='direct'><source dev='4711' mode='passthrough'/></interface>
    DROPPED interface server | <interface type='server'><source port='4711'/></interface>
    DROPPED interface vhostuser | <interface type='vhostuser'><source path='/4711'/></interface>
    DROPPED port forwarding of interface user | <interface type='user'><portForward><range start='4711'/></portForward></interface>
    CHANGED vsock | <vsock><cid auto='no' address='4711'/></vsock>
    CHANGED serial file | <serial type='file'><source path='/4711'/></serial>
    CHANGED serial pty log | <serial type='pty'><log file='/4711'/></serial>
    CHANGED serial tcp | <serial type='tcp'><source mode='bind' service='4711'/></serial>
    CHANGED parallel dev | <parallel type='dev'><source path='/4711'/></parallel>
    CHANGED channel a | <channel type='unix'><source mode='bind' path='/4711'/><target name='a'/></channel>
    CHANGED channel a | <channel type='unix'><source mode='connect' path='/4711'/><target name='a'/></channel>
    DROPPED channel guestfwd | <channel type='pipe'><source path='/4711'/><target type='guestfwd'/></channel>
    DROPPED redirdev tcp | <redirdev type='tcp'><source mode='connect' service='4711'/></redirdev>
    DROPPED rng | <rng><backend model='egd' type='tcp'><source mode='bind' service='4711'/></backend></rng>
    DROPPED hostdev pci | <hostdev type='pci'><source><address bus='4711'/></source></hostdev>
    DROPPED input evdev | <input type='evdev'><source dev='/4711'/></input>
    DROPPED shmem 4711 | <shmem name='4711'/>
    DROPPED lease | <lease><key>4711</key></lease>
    DROPPED memory nvdimm | <memory model='nvdimm'><source><path>/4711</path></source></memory>
    DROPPED filesystem data | <filesystem><source dir='/4711'/><target dir='data'/></filesystem>
    CHANGED audio file | <audio type='file' path='/4711'/>
    DROPPED future | <future path='/4711'/>
    """
        .lines()
        .map(line -> line.split(" \\| "))
        .map(parts -> arguments(parts[0], parts[1]));
  }

  @ParameterizedTest
  @MethodSource("exclusiveDevices")
  void aHostResourceIsReplacedOrDroppedAndReported(String report, String device)
      throws IOException {
    Clone clone = with("", device);
    assertThat(clone.xml.replace("/test-4711", "")).doesNotContain("4711");
    assertThat(clone.report()).containsExactly(report);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<disk device='cdrom'><source file='/c.iso'/><target dev='sda'/></disk>",
        "<disk device='floppy'><target dev='fda'/></disk>",
        "<filesystem><source dir='/srv'/><readonly/></filesystem>",
        "<graphics autoport='yes' port='-1' type='vnc'/>",
        "<channel type='unix'><target name='org.qemu.guest_agent.0'/></channel>",
        "<redirdev type='spicevmc'/>",
        "<rng><backend model='random'>/dev/urandom</backend></rng>",
        "<memory model='dimm'/>"
      })
  void aShareableDeviceIsKept(String device) throws IOException {
    Clone clone = with("", device);
    assertThat(clone.xml).contains(device);
    assertThat(clone.changes).isEmpty();
  }

  @Test
  void aNewPathOverwritesNothing(@TempDir Path folder) throws IOException {
    Files.createFile(folder.resolve("test.log"));
    String source = " type='file'><source path='" + folder + "/shop.log'/>";
    Clone clone = with("", "<serial" + source + "</serial><console" + source + "</console>");
    assertThat(clone.changes)
        .extracting(VmCloneChange::detail)
        .containsExactly(folder + "/test.2.log");
    assertThat(clone.xml).doesNotContain("shop.log");
  }

  @Test
  void aDiskThatAPendingEditMovedIsFoundByItsFile() throws IOException {
    String other = "<disk type='file'><source file='/other'/><target dev='vda'/></disk>";
    Clone clone = copy(domain("", other + VDA.replace("vda", "sda")), domain("", VDA));
    assertThat(Definition.parse(clone.xml).disk("sda").orElseThrow().file())
        .contains(Path.of("/pool/new.qcow2"));
    assertThat(clone.report()).containsExactly("DROPPED disk vda");
  }

  @Test
  void stateThatAnotherDomainNamesIsShared() throws IOException {
    assertThat(
            SharedState.between(
                state("1", "/a", "/t"), state("2", "/b", "/t/"), StateFolders.SYSTEM))
        .isEqualTo(new SharedState(false, true));
    assertThat(
            SharedState.between(
                state("1", "/a", "/t"), state("2", "/a", "/t2"), StateFolders.SYSTEM))
        .isEqualTo(new SharedState(true, false));
    assertThat(
            SharedState.between(
                state("1", "/a", "/t"), state("1", "/a", "/t"), StateFolders.SYSTEM))
        .isEqualTo(new SharedState(false, false));
  }

  @Test
  void aSharedTpmIsRefusedOnlyForWritesToIt() throws IOException {
    Element own = state("1", "/a", "/t");
    List<Element> domains = List.of(own, state("2", "/b", "/t"));

    SharedState.requireOwn(FirmwareStore.Kind.UEFI, own, domains, StateFolders.SYSTEM);
    assertThatThrownBy(
            () -> SharedState.requireOwn(FirmwareStore.Kind.TPM, own, domains, StateFolders.SYSTEM))
        .hasMessageEndingWith("uses /t for its TPM state");
  }

  private static Element state(String uuid, String nvram, String tpm) throws IOException {
    return Definition.parse(
            domain(
                "<uuid>%s</uuid><os><nvram>%s</nvram></os>".formatted(uuid, nvram),
                "<tpm><backend type='emulator'><source path='%s'/></backend></tpm>".formatted(tpm)))
        .root();
  }
}

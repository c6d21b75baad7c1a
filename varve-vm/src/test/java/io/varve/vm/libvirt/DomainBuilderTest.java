// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DomainBuilderTest {
  private static final String UUID_TEXT = "11111111-2222-3333-4444-555555555555";
  private static final String DISK =
      "<disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/>"
          + "<source file='/host/old'/><backingStore><source file='/host/base'/></backingStore>"
          + "<target dev='vda' bus='virtio'/><serial>abc</serial></disk>";
  private static final String UEFI =
      "<os><type arch='x86_64' machine='pc-q35-9.0'>hvm</type>"
          + "<loader type='pflash' readonly='yes'>%s</loader>"
          + "<nvram template='/host/template'>/host/vars</nvram></os>";

  @TempDir Path folder;

  private static DomainBuilder build(String top, String devices, boolean trusted, VmFile... files)
      throws VmException {
    String xml =
        "<domain type='kvm' id='3' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>"
            + "<name>old</name>%s<devices>%s%s</devices></domain>".formatted(top, DISK, devices);
    DomainBuilder builder =
        new DomainBuilder(
            new NewVm(xml, Map.of("vda", Path.of("/pool/a")), List.of(files), trusted, false));
    builder.identify("new", UUID_TEXT);
    return builder;
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<emulator>/host/qemu</emulator>",
        "<hostdev mode='subsystem' type='pci'><source><address bus='host'/></source></hostdev>",
        "<filesystem><source dir='/host'/><target dir='x'/></filesystem>",
        "<disk device='disk'><source dev='/host/sda'/><target dev='vdb'/></disk>",
        "<disk device='lun'><source dev='/host/sda'/><target dev='sdb'/></disk>",
        "<disk device='cdrom'><source dev='/host/sr0'/><target dev='sda'/></disk>",
        "<serial type='file'><source path='/host/log'/></serial>",
        "<serial type='pty'><log file='/host/log'/></serial>",
        "<channel type='unix'><source mode='connect' path='/host/s'/><target"
            + " type='virtio'/></channel>",
        "<channel type='unix'><target type='virtio' name='../../host'/></channel>",
        "<interface type='ethernet'><script path='/host/up'/></interface>",
        "<interface type='bridge'><script path='/host/up'/><rom file='/host/rom'/></interface>",
        "<interface type='user'><model type='host'/></interface>",
        "<interface><model type='host'/></interface>",
        "<interface type='direct'><source dev='host0'/></interface>",
        "<graphics type='vnc' socket='/host/s'><listen type='address' address='host'/></graphics>",
        "<rng model='virtio'><backend model='random'>/host/secret</backend></rng>",
        "<tpm><backend type='passthrough'><device path='/host/tpm0'/></backend></tpm>",
        "<tpm><backend type='emulator'><source type='dir' path='/host'/></backend></tpm>",
        "<input type='evdev'><source dev='/host/event'/></input>",
        "<memory model='nvdimm'><source><path>/host/pmem</path></source></memory>",
        "<video><model type='vga,romfile=/host/rom'/></video>",
        "<future path='/host'/>"
      })
  void dropsAndNamesDevicesThatReachTheHost(String device) throws Exception {
    DomainBuilder builder = build("", device, false);
    assertThat(builder.definition().xml()).doesNotContain("host");
    assertThat(builder.changes()).isNotEmpty();
    assertThat(build("", device, true).definition().xml()).contains("host");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<qemu:commandline><qemu:arg value='/host'/></qemu:commandline>",
        "<qemu:title>host</qemu:title>",
        "<seclabel type='static' model='dac'><label>host</label></seclabel>",
        "<os><type>hvm</type><kernel>/host/k</kernel></os>",
        "<os><type>hvm</type><acpi><table type='slic'>/host/t</table></acpi></os>",
        "<os><type machine='pc,firmware=/host/f'>hvm</type></os>",
        "<sysinfo type='fwcfg'><entry name='opt/a' file='/host/secret'/></sysinfo>",
        "<metadata><v:disk xmlns:v='urn:varve'><source file='/host'/></v:disk></metadata>"
      })
  void dropsAndNamesSettingsThatReachTheHost(String setting) throws Exception {
    DomainBuilder builder = build(setting, "", false);
    assertThat(builder.definition().xml()).doesNotContain("host");
    assertThat(builder.changes()).isNotEmpty();
  }

  @Test
  void keepsTheHardwareOfARunningDomainWithoutRemarks() throws Exception {
    DomainBuilder builder =
        build(
            "<memory unit='KiB'>1024</memory><resource><partition>/machine</partition></resource>"
                + "<features><hyperv><spinlocks state='on' retries='8191'/></hyperv></features>",
            """
            <interface type='network'><mac address='52:54:00:00:00:01'/><target dev='vnet3'/>
              <source network='default' portid='1'/><alias name='net0'/>
              <address type='pci' slot='0x03'/></interface>
            <serial type='pty'><source path='/dev/pts/4'/><target port='0'/></serial>
            """,
            false);
    assertThat(builder.changes()).isEmpty();
    assertThat(builder.definition().xml())
        .contains("52:54:00:00:00:01", "slot=\"0x03\"", "retries=\"8191\"", "<serial>abc<")
        .contains("file=\"/pool/a\"", "type=\"qcow2\"", "cache=\"none\"", "<name>new<", UUID_TEXT)
        .doesNotContain("vnet3", "/dev/pts", "old");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<!DOCTYPE d [<!ENTITY e 'x'>]><domain>&e;</domain>",
        "qemu-system-x86_64 -m 1G",
        "<network/>"
      })
  void refusesWhatIsNoDomain(String text) {
    assertThatThrownBy(() -> new DomainBuilder(new NewVm(text, Map.of(), List.of(), false, false)))
        .hasMessageContaining("not a libvirt domain");
  }

  @Test
  void takesFirmwareOnlyFromTheDescriptors() throws Exception {
    Path template = Files.write(folder.resolve("template"), new byte[8]);
    Files.writeString(
        folder.resolve("60-uefi.json"),
        """
        {"mapping": {"executable": {"filename": "/distribution/code", "format": "raw"},
                     "nvram-template": {"filename": "%s"}},
         "targets": [{"architecture": "x86_64", "machines": ["pc-q35-*"]}]}
        """
            .formatted(template));
    List<FirmwareDescriptor> installed = FirmwareDescriptor.read(List.of(folder));
    Path saved = Files.write(folder.resolve("saved"), new byte[8]);
    Path target = folder.resolve("new_VARS.fd");
    for (String loader : List.of("/distribution/code", "/host/secret")) {
      DomainBuilder builder =
          build(UEFI.formatted(loader), "", false, new VmFile("uefi-vars", saved));
      builder.firmware(installed, target, true);
      assertThat(builder.definition().xml())
          .contains("/distribution/code", target.toString())
          .doesNotContain("/host");
      assertThat(builder.copies()).isEqualTo(Map.of(target, new DomainBuilder.Copy(saved, false)));
      assertThat(builder.changes()).hasSize(loader.startsWith("/host") ? 1 : 0);
    }

    Files.write(saved, new byte[4]);
    DomainBuilder other =
        build(UEFI.formatted("/host/secret"), "", false, new VmFile("uefi-vars", saved));
    other.firmware(installed, target, true);
    assertThat(other.definition().xml()).contains("firmware=\"efi\"").doesNotContain("/host");
    assertThat(other.changes()).extracting(VmCloneChange::item).contains("uefi-vars");
  }

  @Test
  void convertsTheVariablesForAHostWithQcow2Firmware() throws Exception {
    Path saved = Files.write(folder.resolve("saved"), new byte[1024]);
    Path template = Files.write(folder.resolve("template"), VariablesFile.read(saved, true));
    List<FirmwareDescriptor> installed =
        List.of(
            new FirmwareDescriptor(
                Path.of("/code"), template, "qcow2", false, List.of("x86_64/*")));
    Path target = folder.resolve("new_VARS.qcow2");
    for (boolean trusted : List.of(true, false)) {
      DomainBuilder builder =
          build(
              "<os firmware='efi'><type arch='x86_64' machine='q35'>hvm</type></os>",
              "",
              trusted,
              new VmFile("uefi-vars", saved));
      builder.firmware(installed, folder.resolve("new_VARS.fd"), true);
      assertThat(builder.definition().xml())
          .containsPattern("<nvram format=.qcow2.[^>]*>" + target);
      assertThat(builder.copies()).isEqualTo(Map.of(target, new DomainBuilder.Copy(saved, true)));
    }
  }

  @Test
  void convertsTheVariablesForALibvirtWithoutQcow2() throws Exception {
    Path raw = Files.write(folder.resolve("raw"), new byte[1024]);
    Path saved = Files.write(folder.resolve("saved"), VariablesFile.read(raw, true));
    DomainBuilder builder =
        build(
            UEFI.formatted("/code").replace("<nvram", "<nvram format='qcow2'"),
            "",
            true,
            new VmFile("uefi-vars", saved));
    Path target = folder.resolve("new_VARS.fd");
    builder.firmware(List.of(), target, false);
    assertThat(builder.definition().xml()).doesNotContain("format=");
    assertThat(raw).hasBinaryContent(builder.copies().get(target).content());
  }

  @Test
  void keepsOnlyTheOsIdOfTheMetadata() throws Exception {
    DomainBuilder builder =
        build(
            """
            <metadata>
              <l:libosinfo xmlns:l='http://libosinfo.org/xmlns/libvirt/domain/1.0'>
                <l:os id='http://debian.org/debian/12' path='/host'/>
              </l:libosinfo>
              <app:note xmlns:app='urn:example'>/host</app:note>
            </metadata>
            """,
            "",
            false);
    assertThat(builder.definition().xml())
        .contains("<libosinfo:os id=\"http://debian.org/debian/12\"/>")
        .doesNotContain("host");
    assertThat(builder.changes())
        .extracting(VmCloneChange::item)
        .containsExactly("metadata app:note");
  }

  @Test
  void placesTpmStateUnderTheNewUuid() throws Exception {
    Path saved = folder.resolve("saved");
    DomainBuilder builder =
        build(
            "",
            "<tpm><backend type='emulator' version='2.0'/></tpm>",
            false,
            new VmFile("tpm-tpm2-00.permall", saved),
            new VmFile("tpm-../escape", saved));
    builder.tpm(new StateFolders(folder, folder), UUID_TEXT);
    assertThat(builder.copies())
        .isEqualTo(
            Map.of(
                folder.resolve(UUID_TEXT + "/tpm2/tpm2-00.permall"),
                new DomainBuilder.Copy(saved, false)));
    assertThat(builder.changes()).extracting(VmCloneChange::item).containsExactly("tpm-../escape");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "<listen type='address'/>", "<listen type='network' network='lan'/>"})
  void aDisplayListensOnLocalhostWhateverTheHostsDefault(String listen) throws Exception {
    DomainBuilder builder =
        build("", "<graphics type='vnc' port='5901'>" + listen + "</graphics>", false);
    assertThat(builder.definition().xml())
        .containsOnlyOnce("<listen ")
        .contains("address=\"127.0.0.1\"")
        .doesNotContain("5901");
    assertThat(builder.changes())
        .singleElement()
        .satisfies(change -> assertThat(change.item()).startsWith("graphics: port=5901"));
  }

  @Test
  void aMediumIsKeptOnlyIfItIsTrustedAndExists() throws Exception {
    Path iso = Files.createFile(folder.resolve("install.iso"));
    String drive =
        "<disk device='cdrom'><source file='%s'/><target dev='sda'/></disk>".formatted(iso);
    assertThat(build("", drive, false).definition().xml()).doesNotContain("install.iso");
    assertThat(build("", drive, true).definition().xml()).contains("install.iso");
    Files.delete(iso);
    DomainBuilder ejected = build("", drive, true);
    assertThat(ejected.definition().xml()).contains("sda").doesNotContain("install.iso");
    assertThat(ejected.changes()).singleElement().asString().contains("install.iso");
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Effect;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.w3c.dom.Element;

/// What a restore withholds, and how it returns. 4711 marks what must not be in effect.
class WithheldItemsTest {
  private static final String USB =
      "<hostdev mode='subsystem' type='usb' managed='no'><source><vendor id='0x4711'/></source>"
          + "<address type='usb' bus='0' port='1'/></hostdev>";

  private static final String HOST =
      """
      <capabilities><host><topology><cells><cell id='0'>
        <pages unit='KiB' size='4'>999999</pages><pages unit='KiB' size='2048'>16</pages>
        <pages unit='KiB' size='1048576'>0</pages><cpus><cpu id='0'/><cpu id='1'/></cpus>
      </cell></cells></topology></host></capabilities>
      """;

  private enum Trust {
    NONE,
    LOCAL,
    USER
  }

  private static String domain(String top, String devices) {
    return """
    <domain type='kvm' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
      <name>web</name><memory unit='KiB'>32768</memory>%s
      <devices><disk type='file' device='disk'><source file='/old'/><target dev='vda'/></disk>%s</devices>
    </domain>
    """
        .formatted(top, devices);
  }

  private static DomainBuilder restore(String xml, Trust trust) throws Exception {
    DomainBuilder builder =
        new DomainBuilder(
            new NewVm(xml, Map.of("vda", Path.of("/pool/a")), List.of(), trust != Trust.NONE, false)
                .addingWithheld(trust == Trust.USER));
    if (trust == Trust.NONE) {
      new HostResources(Xml.parse(HOST).getDocumentElement()).withholdMissing(builder);
    }
    builder.recordWithheld(false);
    return builder;
  }

  private static String reduced(String xml) throws Exception {
    return restore(xml, Trust.NONE).definition().xml();
  }

  private static List<WithheldItem> missing(String xml) throws Exception {
    return new WithheldRecord(Definition.parse(xml).root()).missing();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          FUNCTION | | <interface type='user'><mac address='4711'/></interface>
          FUNCTION | | <interface type='direct'><source dev='4711' mode='vepa'/></interface>
          FUNCTION | | <interface type='direct'><source dev='4711'/><source dev='a' mode='bridge'/></interface>
          FUNCTION | | <interface type='bridge'><mac address='1'/><rom file='/4711'/></interface>
          FUNCTION | | <filesystem><source dir='/4711'/><target dir='data'/></filesystem>
          FUNCTION | | <disk type='block' device='disk'><source dev='/4711'/><target dev='vdb'/></disk>
          FUNCTION | | <disk type='network' device='cdrom'><source name='4711'/><target dev='sda'/></disk>
          FUNCTION | | <graphics type='vnc' port='4711' autoport='no'/>
          FUNCTION | | <serial type='tcp'><source service='4711'/><target port='0'/></serial>
          FUNCTION | <qemu:commandline><qemu:arg value='4711'/></qemu:commandline> |
          FUNCTION | <os><type>hvm</type><kernel>/4711</kernel></os> |
          FUNCTION | <cpu><numa><cell id='0'/><cell id='1' future='4711'/></numa></cpu> |
          FUNCTION | <vcpu cpuset='0,4711'>1</vcpu> |
          FUNCTION | <cputune><vcpupin vcpu='0' cpuset='1-4711'/></cputune> |
          FUNCTION | <numatune><memory nodeset='4711'/></numatune> |
          FUNCTION | <memoryBacking><hugepages><page size='1048576' nodeset='4711'/></hugepages></memoryBacking> |
          MINOR | | <serial type='file'><source path='/4711'/><target port='0'/></serial>
          MINOR | <metadata><a:b xmlns:a='urn:a'>4711</a:b></metadata> |
          PROTECTION | <launchSecurity type='sev'><policy>4711</policy></launchSecurity> |
          PROTECTION | | <tpm><backend type='emulator'><encryption secret='4711'/></backend></tpm>
          PROTECTION | | <tpm><backend type='passthrough'><device path='/4711'/></backend></tpm>
          PROTECTION | | <lease><key>4711</key></lease>
          """)
  void anItemStaysWithheldUntilTheUserTrustsIt(Effect effect, String top, String devices)
      throws Exception {
    DomainBuilder first =
        restore(domain(top == null ? "" : top, devices == null ? "" : devices), Trust.NONE);
    assertThat(first.changes())
        .singleElement()
        .satisfies(change -> {
          assertThat(change.withheld().effect()).isEqualTo(effect);
          assertThat(change.withheld().xml()).contains("4711");
        });

    String xml = first.definition().xml();
    for (Trust trust : List.of(Trust.NONE, Trust.LOCAL, Trust.NONE)) {
      assertThat(xml).doesNotContain("4711");
      DomainBuilder again = restore(xml, trust);
      assertThat(again.changes())
          .extracting(VmCloneChange::item)
          .containsExactly(first.changes().getFirst().item());
      xml = again.definition().xml();
      assertThat(missing(xml)).hasSize(1);
    }

    DomainBuilder trusted = restore(xml, Trust.USER);
    assertThat(trusted.changes()).isEmpty();
    assertThat(trusted.definition().xml()).containsOnlyOnce("4711").doesNotContain("withheld");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<vcpu cpuset='0-2,^2'>1</vcpu>",
        "<cputune><vcpupin vcpu='0' cpuset='1'/><emulatorpin cpuset='0-1'/></cputune>",
        "<numatune><memory mode='strict' nodeset='0'/></numatune>",
        "<memoryBacking><hugepages/></memoryBacking>",
        "<memoryBacking><hugepages><page size='2048' unit='KiB'/></hugepages></memoryBacking>",
        "<metadata><c:data xmlns:c='https://github.com/cockpit-project/cockpit-machines'>"
            + "<c:has_install_phase>false</c:has_install_phase></c:data></metadata>"
      })
  void keepsWhatIsHarmlessOnThisHost(String setting) throws Exception {
    String macvtap = "<interface type='direct'><source dev='eth0' mode='bridge'/></interface>";
    DomainBuilder builder = restore(domain(setting, macvtap), Trust.NONE);
    assertThat(builder.changes()).isEmpty();
    assertThat(builder.definition().xml())
        .contains(setting.split("[ >]", 2)[0], "dev=\"eth0\" mode=\"bridge\"");
  }

  @Test
  void hugePagesMustHoldTheGuestsMemory() throws Exception {
    String xml = domain("<memoryBacking><hugepages/></memoryBacking>", "");
    assertThat(reduced(xml.replace("32768", "32769"))).doesNotContain("<hugepages");
  }

  @Test
  void anItemThatWasAddedByHandIsNoLongerMissing() throws Exception {
    String card = "<interface type='user'/>";
    String xml = reduced(domain("", USB + card + card));
    String own = "<hostdev type='usb' managed='yes'><source><vendor id='%s'/></source></hostdev>";

    assertThat(missing(with(xml, own.formatted("0x1")))).hasSize(3);
    assertThat(missing(with(xml, own.formatted("0x4711") + card)))
        .extracting(WithheldItem::name)
        .containsExactly("interface");
  }

  @Test
  void aDomainKeepsOnlyTheItemsThatItHasExactly() throws Exception {
    String arguments =
        "<qemu:commandline><qemu:arg value='%s'/><qemu:arg value='%s'/></qemu:commandline>";
    DomainBuilder builder = restore(domain(arguments.formatted("a", "b"), USB), Trust.NONE);

    builder.keepPresent(Definition.parse(domain(arguments.formatted("b", "a"), USB)));

    assertThat(builder.definition().xml()).contains("0x4711").doesNotContain("qemu:arg");
    assertThat(builder.changes())
        .extracting(VmCloneChange::item)
        .containsExactly("qemu:commandline");
  }

  private static String with(String xml, String devices) {
    return xml.replace("</devices>", devices + "</devices>");
  }

  @Test
  void anItemYieldsToLaterEdits() throws Exception {
    String disk = "<disk type='block' device='disk'><source dev='%s'/><target dev='vdb'/></disk>";
    String xml =
        with(
            reduced(domain("", USB + disk.formatted("/4711"))),
            "<input type='tablet'><address type='usb' bus='0' port='1'/></input>"
                + disk.formatted("/new"));

    DomainBuilder trusted = restore(xml, Trust.USER);

    assertThat(trusted.definition().xml())
        .contains("0x4711", "tablet", "/new")
        .containsOnlyOnce("port=\"1\"");
    assertThat(missing(trusted.definition().xml()))
        .extracting(WithheldItem::name)
        .containsExactly("disk");
  }

  @ParameterizedTest
  @ValueSource(strings = {"<source file='/old'/>%s", "<source file='/old'>%s</source>"})
  void trustCannotEncryptARestoredDisk(String source) throws Exception {
    String xml =
        domain("", "")
            .replace("<source file='/old'/>", source.formatted("<encryption format='luks'/>"));
    for (Trust trust : Trust.values()) {
      DomainBuilder again = restore(restore(xml, trust).definition().xml(), Trust.USER);
      assertThat(again.definition().xml()).doesNotContain("luks");
      assertThat(again.changes())
          .singleElement()
          .matches(change -> change.withholdsProtection() && !change.withheld().applicable());
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<disk type='file' device='cdrom'><source file='%s'/><target dev='sda'/><readonly/></disk>",
        "<disk type='file' device='disk'><source file='%s'/><target dev='vdb'/><readonly/></disk>",
        "<emulator>%s</emulator>"
      })
  void aFileThatTheHostLacksIsAdviceUntilTrustCanAddIt(String device, @TempDir Path folder)
      throws Exception {
    Path file = folder.resolve("absent");
    String full = domain("", device.formatted(file));
    // HostAdaptation replaces a trusted emulator.
    String xml =
        restore(full, device.contains("disk") ? Trust.USER : Trust.NONE).definition().xml();
    for (String stored : List.of(reduced(full), xml, restore(xml, Trust.USER).definition().xml())) {
      assertThat(stored).doesNotContain("absent");
      assertThat(missing(stored))
          .singleElement()
          .matches(item -> item.effect() == Effect.MINOR && !item.isApplicable());
    }

    assertThat(Files.createFile(file).toFile().setExecutable(true)).isTrue();
    assertThat(reduced(xml)).doesNotContain("absent");
    assertThat(restore(xml, Trust.USER).definition().xml()).contains("absent");
  }

  @Test
  void aCopyDoesNotGetTheAddressOfAWithheldInterface() throws Exception {
    String xml = domain("", "<interface type='user'><mac address='4711'/></interface>");
    DomainBuilder copy = restore(xml, Trust.NONE);
    copy.renewAddresses("it is a copy");
    copy.recordWithheld(false);
    assertThat(restore(copy.definition().xml(), Trust.USER).definition().xml())
        .contains("<interface")
        .doesNotContain("4711");
  }

  @Test
  void aDisplayThatHadAPasswordNeverReturnsToTheNetworkWithoutOne() throws Exception {
    String xml = domain("", "<graphics type='vnc' listen='0.0.0.0'/>");
    for (int i = 0; i < 2; i++) {
      Definition next = restore(xml, Trust.NONE).definition();
      xml = next.xml() + DisplayPasswords.comments(next);
    }
    assertThat(DisplayPasswords.unprotected(xml)).containsExactly("vnc");
    assertThat(DisplayPasswords.unprotected(restore(xml, Trust.USER).storedText())).isEmpty();
  }

  @Test
  void anItemIsShownInFullWithoutPasswordsOrControlCharacters() throws Exception {
    String padding = "x".repeat(500);
    String xml =
        domain(
            "<qemu:commandline><qemu:arg value='%s&#x9B;2J&#x202E;,password=sesame,script=/run'/>"
                    .formatted(padding)
                + "</qemu:commandline>",
            "<graphics type='rdp' passwd='open sesame'/>");
    assertThat(restore(xml, Trust.NONE).changes().toString())
        .contains(padding, "&#x9B;2J&#x202E;", "password=***,script=/run")
        .doesNotContain("sesame");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<item>?</item>",
        "<item parent='os'>PGEvPg==</item>",
        "<item parts='a//b'>PGEvPg==</item>",
        "<item parts='@a/b'>PGEvPg==</item>"
      })
  void aRecordThatCannotBeReadCountsAsAProtection(String item) throws Exception {
    String xml =
        domain(
            "<metadata><w:items xmlns:w='urn:varve:withheld'>%s</w:items></metadata>"
                .formatted(item),
            "");
    Element restored = restore(xml, Trust.USER).definition().root();
    assertThat(new WithheldRecord(restored).missingProtections()).hasSize(1);
  }

  @Test
  void refusesMoreThanALaterBackupCouldCarry() {
    assertThatThrownBy(() -> reduced(domain("", "<future/>".repeat(1001))))
        .isInstanceOf(VmException.class);
  }
}

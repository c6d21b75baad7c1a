// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.VmCloneChange;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DisplayPasswordsTest {
  private static final String VNC = "<graphics type='vnc' listen='0.0.0.0'/>";
  private static final String NO_VNC_PASSWORD = "\n<!-- varve: no password for vnc -->\n";

  private List<VmCloneChange> changes;

  private static String domain(String displays) {
    return "<domain><devices>" + displays + "</devices></domain>";
  }

  private String restore(String stored, Definition existing) throws LibvirtException {
    Definition next = Definition.parse(stored);
    changes =
        DisplayPasswords.restore(
            next, stored, existing, new DomainAddress(DomainAddress.SYSTEM, "web"));
    return next.xml();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "type='vnc'>",
        "type='spice'><listen type='address'/>",
        "type='rdp' listen='0.0.0.0'>",
        "type='vnc' listen='0.0.0.0' websocket='5700'>",
        "type='spice' listen='::'><listen type='address' address='::'/>",
        "type='vnc'><listen type='address' address='127.0.0.1.example.org'/>",
        "type='spice'><listen type='network' network='lan' address='127.0.0.1'/>",
        "type='spice'><listen type='socket'/><listen type='address' address='192.0.2.1'/>"
      })
  void aDisplayThatMayHaveHadAPasswordIsBoundToLocalhost(String display) throws Exception {
    assertThat(restore(domain("<graphics " + display + "</graphics>"), null))
        .containsOnlyOnce("listen")
        .contains("<listen address=\"127.0.0.1\" type=\"address\"/>");
    assertThat(changes).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "type='vnc' listen='::1'><listen type='address' address='::1'/>",
        "type='vnc' socket='/s'>",
        "type='spice'><listen type='none'/>"
      })
  void aLocalDisplayStaysAndItsPasswordIsReported(String display) throws Exception {
    String stored = domain("<graphics " + display + "</graphics>");
    assertThat(restore(stored, null)).isEqualTo(Definition.parse(stored).xml());
    assertThat(changes).hasSize(1);
  }

  private static String store(String display) throws LibvirtException {
    String xml = domain("<graphics " + display + "</graphics>");
    return DisplayPasswords.forStorage(xml, Definition.parse(xml));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "type='vnc' passwd='p'><listen type='address'/>",
        "type='vnc' passwd='p'><listen type='address' address='127.0.0.1'/>",
        "type='vnc' passwd='p'><listen type='socket' socket='/a b--c'/>",
        "type='vnc'><listen type='address' address='::'/>",
        "type='spice'><listen type='socket'/><listen type='network' network='lan'/>"
      })
  void aStoredDisplayIsClosedAndVarveKnowsItsListeners(String display) throws Exception {
    String stored = store(display);
    assertThat(stored).containsOnlyOnce("<listen ").contains("<listen type='none'/>");
    String original = domain("<graphics " + display.replace(" passwd='p'", "") + "</graphics>");
    assertThat(Xml.text(DisplayListeners.reopen(stored).root()))
        .isEqualTo(Definition.parse(original).xml());
  }

  @Test
  void aLocalDisplayWithoutAPasswordIsStoredAsItIs() throws Exception {
    String display = "type='vnc' port='-1'><listen type='address'/>";
    assertThat(store(display)).contains(display).doesNotContain("listener");
  }

  @Test
  void aDisplayWhosePasswordIsUnknownIsClosed() throws Exception {
    assertThat(DisplayPasswords.forStorage(domain("<graphics type='vnc'/>")))
        .contains("<listen type='none'/>")
        .doesNotContain("password");
  }

  @Test
  void anotherAddressIsAnEditAndSoIsAnOpenDisplayOfAnEarlierRelease() throws Exception {
    String now = store("type='vnc' listen='0.0.0.0'>");
    assertThat(BootDefinition.isSame(now, now)).isTrue();
    assertThat(BootDefinition.isSame(store("type='vnc' listen='::'>"), now)).isFalse();
    assertThat(BootDefinition.isSame(domain(VNC) + NO_VNC_PASSWORD, now)).isFalse();
  }

  @Test
  void singleQuotesChangeNoContent() throws Exception {
    String text = Xml.text(Xml.parse("<a b=\"'&quot;>\">\"c\"<![CDATA[<d e=\"'\">]]></a>"));
    assertThat(Xml.withSingleQuotes(text)).startsWith("<a b='");
    assertThat(Xml.text(Xml.parse(Xml.withSingleQuotes(text)))).isEqualTo(text);
  }

  @Test
  void onlyTheDisplayThatHadNoPasswordStays() throws Exception {
    String stored = domain(VNC + "<graphics type='spice' listen='::'/>") + NO_VNC_PASSWORD;
    assertThat(restore(stored, null)).contains("0.0.0.0").doesNotContain("::");
    assertThat(changes).extracting(VmCloneChange::item).containsExactly("graphics spice");
  }

  @Test
  void aDomainKeepsItsPasswordWithItsExpiry() throws Exception {
    Definition existing =
        Definition.parse(domain("<graphics type='vnc' passwd='secret' passwdValidTo='then'/>"));
    assertThat(restore(domain(VNC), existing)).contains("0.0.0.0", "secret", "then");
    assertThat(changes).isEmpty();
  }

  @Test
  void aRemovedPasswordIsAnEdit() throws Exception {
    String earlier = domain(VNC) + "\n<!-- varve: password for vnc -->\n";
    assertThat(BootDefinition.isSame(earlier, domain(VNC) + NO_VNC_PASSWORD)).isFalse();
    assertThat(BootDefinition.isSame(domain(VNC), earlier)).isTrue();
  }

  @Test
  void aNewPasswordIsAnEditAndAnUpgradeIsNot() throws Exception {
    assertThat(BootDefinition.isSame(domain(VNC) + NO_VNC_PASSWORD, domain(VNC))).isFalse();
    assertThat(BootDefinition.isSame(domain(VNC), domain(VNC) + NO_VNC_PASSWORD)).isTrue();
  }
}

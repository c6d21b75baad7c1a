// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmLink;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The allow-list for networks.
class StoredNetworksTest {
  private final List<VmCloneChange> dropped = new ArrayList<>();

  private String build(String children, boolean trusted) throws Exception {
    String xml = "<network xmlns:d='urn:dnsmasq'><name>other</name>" + children + "</network>";
    return Xml.text(
        StoredNetworks.build(new VmLink.Network("lan", xml, true, true), trusted, dropped));
  }

  @Test
  void theDefaultNetworkLosesNothing() throws Exception {
    String children =
        """
        <uuid>00000000-0000-0000-0000-000000000001</uuid>
        <forward mode='nat'><nat><port start='1024' end='65535'/></nat></forward>
        <bridge name='virbr0' stp='on' delay='0'/><mac address='52:54:00:0a:cd:21'/>
        <ip address='192.168.122.1' netmask='255.255.255.0'>
          <dhcp><range start='192.168.122.2' end='192.168.122.254'/></dhcp>
        </ip>
        """;
    assertThat(build(children, false)).contains("<name>lan<", "virbr0", "192.168.122.254");
    assertThat(dropped).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<d:options><d:option value='dhcp-script=/unwanted'/></d:options>",
        "<ip address='192.0.2.1'><tftp root='/unwanted'/></ip>",
        "<route address='unwanted' prefix='1' gateway='192.0.2.2'/>",
        "<bridge name='lan0' zone='unwanted'/>",
        "<domain name='a&#10;unwanted'/>"
      })
  void whatReachesTheHostIsReportedUnlessItIsTrusted(String children) throws Exception {
    assertThat(build(children, false)).doesNotContain("unwanted");
    assertThat(dropped).hasSize(1);
    assertThat(build(children, true)).contains("unwanted");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<forward mode='hostdev'/>",
        "<forward mode='route' dev='eth0'/>",
        "<forward mode='bridge'><interface dev='eth0'/></forward>"
      })
  void aNetworkOnDevicesOfTheHostIsRefused(String children) {
    assertThatThrownBy(() -> build(children, false)).isInstanceOf(VmException.class);
  }
}

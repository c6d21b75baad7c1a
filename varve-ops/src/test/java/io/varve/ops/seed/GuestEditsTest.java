// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.vm.CloneVm;
import io.varve.engine.RefusedException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// `dev/full-guest/clone-netplan` boots clones with these edits.
class GuestEditsTest {
  private static final String MAC = "52:54:00:12:34:56";
  private static final String NETPLAN = "/etc/netplan/50-cloud-init.yaml";
  private static final String CLOUD = "/etc/cloud/cloud.cfg.d/";
  private static final String KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A".repeat(43);

  private final List<String> warnings = new ArrayList<>();

  private GuestEdits edits(boolean cloudInit, String network) {
    CloneVm request =
        CloneVm.of("debian", "v1", "web")
            .count(1)
            .sshKeys(KEY)
            .networkConfig(network)
            .sysprep(true)
            .build();
    return new GuestEdits(
        new Seeds(request, List.of("web"), warnings::add).use(), cloudInit, warnings::add);
  }

  private static String netplan(String cards) {
    return "network: {version: 2, ethernets: {" + cards.replace("MAC", MAC) + "}}\n";
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          a: {match: {macaddress: MAC}, set-name: enp1s0, dhcp4: yes} | a: {match: {name: enp1s0}, dhcp4: yes}
          ens3: {match: {macaddress: 'MAC'}}, b: {} | ens3: {match: {name: ens3}}, b: {}
          a: {match: {macaddress: MAC}, set-name: eth0} | a: {match: {name: e*}, set-name: eth0}
          a: {macaddress: MAC, mtu: 9000} | a: {mtu: 9000}
          """)
  void netplanSelectsItsCardsByName(String before, String after) throws IOException {
    GuestEdits edits = edits(false, null);
    edits.add(NETPLAN, netplan(before));
    assertThat(edits.written()).containsExactly(Map.entry(NETPLAN, netplan(after)));
    assertThat(edits.deleted()).isEmpty();
    assertThat(warnings).isEmpty();
  }

  @Test
  void otherRenderersLoseTheAddressToo() throws IOException {
    GuestEdits edits = edits(false, null);
    edits.add("/etc/systemd/network/a.network", "[Match]\nMACAddress=" + MAC + "\nName=ens3\n");
    edits.add(
        "/etc/NetworkManager/system-connections/cloud-init-ens3.nmconnection",
        "[ethernet]\nmac-address=" + MAC + "\n");
    edits.add("/etc/sysconfig/network-scripts/ifcfg-eth0", "HWADDR=" + MAC + "\n# " + MAC);
    assertThat(edits.written().values()).containsExactly("[Match]\nName=ens3\n", "[ethernet]\n");
    assertThat(warnings).isEmpty();
  }

  @Test
  void namesEachFileThatItCannotCorrect() throws IOException {
    Map<String, String> files =
        Map.of(
            NETPLAN,
            netplan("lan: {match: {macaddress: MAC}}, wan: {}"),
            "/etc/systemd/network/a.link",
            "[Match]\nMACAddress=" + MAC,
            CLOUD + "b.cfg",
            "a: [");
    GuestEdits edits = edits(true, null);
    for (Map.Entry<String, String> file : files.entrySet()) {
      edits.add(file.getKey(), file.getValue());
      assertThat(warnings).singleElement().asString().contains(file.getKey());
      warnings.clear();
    }
  }

  @ParameterizedTest
  @CsvSource({
    "/etc/default/grub, GRUB_CMDLINE_LINUX=\"cloud-init=disabled\"",
    "/etc/ssh/sshd_config, PermitRootLogin no",
    CLOUD + "a.cfg, datasource: {NoCloud: {seedfrom: /a}}"
  })
  void refusesAGuestThatDefeatsTheSeed(String path, String text) {
    assertThatThrownBy(() -> edits(true, null).add(path, text))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining(path);
  }

  @Test
  void refusesStaticAddressesThatWouldStayBesideTheNewOnes() {
    GuestEdits edits = edits(true, "version: 2\nethernets: {ens3: {dhcp4: true}}");

    assertThatThrownBy(
            () -> edits.add("/etc/netplan/a.yaml", netplan("a: {addresses: [10.0.0.1/24]}")))
        .hasMessageContaining("static addresses");
  }

  @Test
  void cloudInitReadsTheSeedAndItsNetwork() throws IOException {
    String own = "datasource_list: [ OpenStack ]\nnetwork: {config: disabled}\n";
    GuestEdits edits = edits(true, "version: 2\nethernets: {ens3: {dhcp4: true}}");
    edits.add(CLOUD + "99-installer.cfg", "datasource_list: [None]");
    edits.add(CLOUD + "99-own.cfg", own);
    assertThat(edits.deleted())
        .contains(GuestEdits.CLOUD_INIT_DISABLED, CLOUD + "99-installer.cfg");
    assertThat(edits.written().get(CLOUD + "99-own.cfg")).doesNotContain("network");
    assertThat(edits.written().get(CLOUD + "zz-varve.cfg")).contains("NoCloud");

    // Without a new configuration, the guest's own network settings stay in force.
    edits = edits(true, null);
    edits.add(CLOUD + "99-own.cfg", own);
    assertThat(edits.written()).doesNotContainKey(CLOUD + "99-own.cfg");
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class DefaultUriTest {
  private static final String SETTINGS =
      """
      #uri_default = "qemu:///commented"
      uri_aliases = [
        "mine=qemu:///session",  # not "far=qemu:///session"
        'far=qemu+ssh://far/system',
      ]
        uri_default='qemu+unix:///session?socket=/run/a$1' # the usual one
      """;

  @Test
  void theVariableWinsOverTheFileUnlessItIsEmpty() {
    assertThat(DefaultUri.of("qemu:///session", SETTINGS)).contains("qemu:///session");
    assertThat(DefaultUri.of("", SETTINGS)).contains("qemu+unix:///session?socket=/run/a$1");
    assertThat(DefaultUri.of("", "")).isEmpty();
  }

  @Test
  void anAliasIsResolved() {
    assertThat(DefaultUri.of("mine", SETTINGS)).contains("qemu:///session");
    assertThat(DefaultUri.of("", "uri_default = \"mine\"\n" + SETTINGS))
        .contains("qemu:///session");
  }

  @Test
  void onlyAnotherLocalQemuDriverCounts() {
    for (String uri :
        List.of("far", "qemu+ssh://far/system", "qemu://far/system", "lxc:///", "qemu:///system")) {
      assertThat(DefaultUri.of(uri, SETTINGS)).as(uri).isEmpty();
    }
  }

  @Test
  void eachUserHasOneFile() {
    Map<String, String> home = Map.of("HOME", "/home/ann");
    assertThat(DefaultUri.file(home, true)).hasToString("/etc/libvirt/libvirt.conf");
    assertThat(DefaultUri.file(home, false)).hasToString("/home/ann/.config/libvirt/libvirt.conf");
    assertThat(DefaultUri.file(Map.of("XDG_CONFIG_HOME", "/c"), false))
        .hasToString("/c/libvirt/libvirt.conf");
  }
}

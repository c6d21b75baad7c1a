// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class LocalVmsTest {
  @Test
  void aVmArrivesAtThisHostsDaemonAndNeverAtItsFormerHosts() {
    for (String uri : List.of("qemu+ssh://h1/system", "qemu+unix:///system?socket=/h1/sock")) {
      String address = "libvirt:" + uri + "#web";
      assertThat(LocalVms.addressHere(address, Map.of())).isEqualTo("libvirt:web");
      assertThat(LocalVms.addressHere(address, Map.of("LIBVIRT_DEFAULT_URI", "qemu:///session")))
          .isEqualTo("libvirt:qemu:///session#web");
    }
    for (String address : List.of("libvirt:web", "libvirt:qemu:///session#web")) {
      assertThat(LocalVms.addressHere(address, Map.of())).isEqualTo(address);
    }
  }
}

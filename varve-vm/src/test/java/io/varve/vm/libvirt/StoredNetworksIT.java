// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.VmLink;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A network on an existing bridge is the only kind that an unprivileged daemon can start.
@Tag("libvirt")
class StoredNetworksIT {
  @Test
  void aNetworkIsDefinedOnceAndStartedAgain() throws IOException {
    String xml = "<network><forward mode='bridge'/><bridge name='%s'/></network>";
    LibvirtLink link = new LibvirtLink();
    try (LibvirtDaemon daemon = LibvirtDaemon.start()) {
      for (String bridge : new String[] {"first0", "second0"}) {
        VmLink.Network lan = new VmLink.Network("lan", xml.formatted(bridge), true, true);
        link.restoreNetwork(daemon.uri() + "#*", lan, false, false);
        assertThat(daemon.virsh("net-list --autostart --name").ok().out()).contains("lan");
        assertThat(daemon.virsh("net-dumpxml lan").ok().out()).contains("first0");
        daemon.virsh("net-destroy lan; net-autostart lan --disable").ok();
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.SimulatedAgent.HELD;
import static io.varve.tests.cli.SimulatedAgent.NOT_FROZEN;
import static io.varve.tests.cli.SimulatedAgent.TIMED_OUT;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.Freeze;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// A domain whose agent answers as that of Windows does.
@Tag("libvirt")
@Tag("guest")
class LapsedFreezeIT {
  private int snapshots;

  private void requireReached(Cli cli, String expected, String options) {
    String command = "vm snapshot web@s%d --json --quiesce %s".formatted(++snapshots, options);
    JsonNode taken = cli.ok(command.strip().split(" ")).json();
    assertThat(taken.get("reached").asString()).as(command).isEqualTo(expected);
    assertThat(taken.toString().contains(Freeze.LAPSED)).isEqualTo(expected.equals("crash"));
    JsonNode recorded = cli.ok("vm", "show", "web", "--json").json().get("snapshots");
    assertThat(recorded.get(recorded.size() - 1).get("reached").asString()).isEqualTo(expected);
  }

  @Test
  void aFreezeThatHasLapsedIsNotRecordedAsQuiesced() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon);
        SimulatedAgent agent = new SimulatedAgent(bed.folder.resolve("agent"))) {
      Cli cli = bed.cli;
      agent.startGuest(daemon, bed);
      cli.ok("vm", "protect", daemon.uri() + "#web", "--leave-disks", "--keep", "7d", "--yes");
      requireReached(cli, "quiesced", "");
      agent.thaw = TIMED_OUT;
      requireReached(cli, "crash", "");

      cli.ok("vm", "delete", "web", "--yes");
      cli.ok("vm", "adopt", daemon.uri() + "#web", "--pool", "p", "--yes");
      requireReached(cli, "crash", "");
      requireReached(cli, "crash", "--freeze-timeout 30s");
      agent.thaw = NOT_FROZEN;
      requireReached(cli, "crash", "--freeze-timeout 30s");
      agent.thaw = HELD;
      requireReached(cli, "quiesced", "");
      requireReached(cli, "quiesced", "--freeze-timeout 30s");

      bed.define("cold", "<devices>" + bed.diskXml("cold", "vda") + "</devices>");
      for (String thaw : List.of(HELD, TIMED_OUT)) {
        agent.thaw = thaw;
        JsonNode group =
            cli.ok("vm", "snapshot", "web,cold@s" + ++snapshots, "--quiesce", "--json").json();
        assertThat(group.at("/vms/0/reached").asString())
            .isEqualTo(thaw.equals(HELD) ? "quiesced" : "crash");
        assertThat(agent.frozen).isFalse();
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.Freeze;
import io.varve.testkit.Await;
import io.varve.testkit.LibvirtDaemon;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// Snapshots without `--quiesce` of a guest whose agent is connected.
@Tag("libvirt")
@Tag("guest")
class DefaultQuiescingIT {
  private int snapshots;

  private void require(Cli cli, String vms, String options, String reached, boolean warned) {
    String command = "vm snapshot %s@s%d --json %s".formatted(vms, ++snapshots, options);
    var result = cli.ok(command.strip().split(" "));
    JsonNode taken = result.json();
    assertThat(taken.at(vms.contains(",") ? "/vms/0/reached" : "/reached").asString())
        .as(command)
        .isEqualTo(reached);
    assertThat((result.out() + result.err()).contains("was not quiesced"))
        .as(command)
        .isEqualTo(warned);
  }

  private void requireDefaults(Cli cli, SimulatedAgent agent, String vms) {
    require(cli, vms, "", "quiesced", false);

    int freezes = agent.freezes.get();
    require(cli, vms, "--no-quiesce", "crash", false);
    agent.system = Freeze.WINDOWS;
    require(cli, vms, "", "crash", false);
    assertThat(agent.freezes).hasValue(freezes);
    require(cli, vms, "--quiesce", "quiesced", false);
    agent.system = "debian";

    agent.refuses = true;
    require(cli, vms, "", "crash", true);
    assertThat(cli.run("vm", "snapshot", vms + "@insists", "--quiesce").code()).isNotZero();
    agent.refuses = false;
    assertThat(agent.frozen).isFalse();
  }

  @Test
  void aGuestIsFrozenIfPossibleAndIsAlwaysThawed() throws Exception {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon);
        SimulatedAgent agent = new SimulatedAgent(bed.folder.resolve("agent"))) {
      Cli cli = bed.cli;
      agent.startGuest(daemon, bed);
      String domain = daemon.uri() + "#web";
      cli.ok("vm", "protect", domain, "--leave-disks", "--keep", "7d", "--yes");
      requireDefaults(cli, agent, "web");
      cli.ok("vm", "delete", "web", "--yes");

      cli.ok("vm", "adopt", domain, "--pool", "p", "--yes");
      requireDefaults(cli, agent, "web");
      bed.define("cold", "<devices>" + bed.diskXml("cold", "vda") + "</devices>");
      requireDefaults(cli, agent, "web,cold");

      int freezes = agent.freezes.get();
      cli.ok("vm", "clone", "web", "copy");
      assertThat(agent.freezes).hasValue(freezes + 1);

      // The guest freezes only after the timeout.
      agent.flushed =
          new CompletableFuture<Boolean>().completeOnTimeout(true, 10, TimeUnit.SECONDS);
      require(cli, "web", "--freeze-timeout 1s", "crash", true);
      assertThat(agent.frozen).isFalse();

      agent.flushed = new CompletableFuture<>();
      List<String> words = new ArrayList<>(KillCliIT.program());
      words.addAll(List.of("--home", bed.folder + "/home", "vm", "snapshot", "web@killed"));
      Process command = new ProcessBuilder(words).inheritIO().start();
      Await.until("the freeze", () -> agent.frozen);
      command.destroyForcibly().waitFor();
      agent.flushed.complete(true);
      Await.until("the watchdog's thaw", () -> !agent.frozen);

      bed.virsh("suspend", "web");
      require(cli, "web", "", "crash", false);
    }
  }
}

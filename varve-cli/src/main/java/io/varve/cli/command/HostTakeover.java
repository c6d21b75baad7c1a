// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.host.HostTakenOver;
import io.varve.api.host.PoolTakeover;
import io.varve.api.host.ShowTakeoverPlan;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverOperations;
import io.varve.api.host.TakeoverPlan;
import io.varve.server.takeover.TakeoverText;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve host takeover`.
@Command(
    name = "takeover",
    description = {
      "Takes the disks and VMs of a failed host.",
      "Run it on the host that should get them, once the failed host's lease has",
      "expired. It fences that host, waits for its locks, recovers its disks and",
      "defines its libvirt VMs here. A VM that does not fit goes to the host with the",
      "most free memory. Flushed writes survive; others may be lost.",
      "",
      "Fencing evicts the host from CephFS, and first runs the program 'fence' in the",
      "home if there is one. A lock is never broken: if the host keeps one, that disk",
      "stays with it and the command fails. When the host returns, it stops its old",
      "guests. To automate all this: varve pool set main --takeover restart",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve host takeover h1 --dry-run  # works while h1 is alive",
      "  varve host takeover h1 --restart",
    })
final class HostTakeover extends Action {
  @Parameters(paramLabel = "HOST", description = "the failed host")
  String host = "";

  @Option(names = "--restart", description = "start the VMs that were running")
  boolean restart;

  @Option(
      names = "--pool",
      paramLabel = "POOL",
      description = "only the disks in this pool; repeatable (default: all)")
  List<String> pools = new ArrayList<>();

  @Option(
      names = "--wait-seconds",
      paramLabel = "N",
      description =
          "how long to wait for the host's locks (default: 120, or the NFS lease plus 30)")
  @Nullable Integer waitSeconds;

  @Option(names = "--dry-run", description = "show what would happen if the host failed")
  boolean dryRun;

  @Override
  void run(Session session) throws IOException {
    if (dryRun) {
      TakeoverPlan plan = session.callServer(TakeoverOperations.PLAN, new ShowTakeoverPlan(host));
      session.answer(plan, lines(plan));
      return;
    }
    HostTakenOver result =
        session.callServer(
            TakeoverOperations.TAKE_OVER, new TakeOverHost(host, restart, pools, waitSeconds));
    session.answer(result, TakeoverText.lines(result));
  }

  private static List<String> lines(TakeoverPlan plan) {
    List<String> lines = new ArrayList<>();
    lines.add("to fence %s: %s".formatted(plan.host(), String.join(", ", plan.fencing())));
    plan.pools().forEach(pool -> lines.add(describe(pool)));
    if (plan.suspended() != null) {
      lines.add("nothing is automatic now: " + plan.suspended());
    }
    plan.vms().forEach(vm -> lines.add(describe(vm)));
    return lines;
  }

  static String describe(TakeoverPlan.Vm vm) {
    return "VM %s: %s".formatted(vm.name(), outcome(vm));
  }

  private static String outcome(TakeoverPlan.Vm vm) {
    if (vm.obstacle() != null) {
      return "cannot move: " + vm.obstacle();
    }
    if (vm.host() == null) {
      return "no host is available for it";
    }
    return "would go to " + vm.host() + (vm.fits() ? "" : ", which has too little free memory");
  }

  static String describe(PoolTakeover pool) {
    return pool.mode().equals("manual")
        ? "pool %s: manual takeover".formatted(pool.pool())
        : "pool %s: takeover %s %d s after a lease expires"
            .formatted(
                pool.pool(),
                pool.mode().equals("restart") ? "and VM restart" : "of disks",
                pool.delaySeconds());
  }
}

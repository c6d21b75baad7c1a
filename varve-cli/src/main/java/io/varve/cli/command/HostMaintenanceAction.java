// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.migration.BeginMaintenance;
import io.varve.api.migration.EndMaintenance;
import io.varve.api.migration.Maintenance;
import io.varve.api.migration.MaintenancePlan;
import io.varve.api.migration.MigrationOperations;
import io.varve.api.migration.ShowMaintenancePlan;
import io.varve.cli.UsageException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve host maintenance`.
@Command(
    name = "maintenance",
    description = {
      "Migrates a host's VMs away, so that it can be rebooted or upgraded.",
      "The host is marked first: it receives no migrations and is not taken over automatically"
          + " until --end. Each libvirt VM, running or off, then goes to the host with the most"
          + " free memory. The command fails if anything that uses a shared disk is left, and may"
          + " be repeated. No VM moves back by itself.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve host maintenance h1 --dry-run",
      "  varve host maintenance h1",
      "  varve host maintenance h1 --to h3",
      "  varve host maintenance h1 --end",
    })
final class HostMaintenanceAction extends Action {
  @Parameters(paramLabel = "HOST", description = "the host to empty")
  String host = "";

  @Option(names = "--to", paramLabel = "HOST", description = "migrate all its VMs to this host")
  @Nullable String to;

  @Option(names = "--end", description = "end the maintenance")
  boolean end;

  @Option(names = "--dry-run", description = "show where its VMs would go")
  boolean dryRun;

  @Override
  void run(Session session) throws IOException {
    if (end && to != null) {
      throw new UsageException("--end migrates nothing", "omit --to");
    }
    if (end && dryRun) {
      throw new UsageException("--end migrates nothing", "omit --dry-run");
    }
    if (dryRun) {
      MaintenancePlan plan =
          session.callServer(
              MigrationOperations.PLAN_MAINTENANCE, new ShowMaintenancePlan(host, to));
      session.answer(
          plan,
          plan.vms().isEmpty()
              ? List.of("host " + host + ": has no VM to move")
              : plan.vms().stream().map(HostTakeover::describe).toList());
      return;
    }
    if (end) {
      session.answer(
          session.callServer(MigrationOperations.END_MAINTENANCE, new EndMaintenance(host)),
          "host " + host + ": maintenance ended");
      return;
    }
    Maintenance result =
        session.callServer(MigrationOperations.BEGIN_MAINTENANCE, new BeginMaintenance(host, to));
    List<String> lines = new ArrayList<>();
    result.migrated().forEach(vm -> lines.add(VmMigrate.describe(vm)));
    result.stopped().forEach(vm -> lines.add("vm " + vm + ": is off, and stays on " + host));
    lines.add("host " + host + ": in maintenance, and runs no VM");
    lines.add("  afterwards: varve host maintenance " + host + " --end");
    session.answer(result, lines);
  }
}

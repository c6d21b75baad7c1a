// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.relocate.FailedRelease;
import io.varve.api.relocate.ReleaseVm;
import io.varve.api.relocate.ReleaseVms;
import io.varve.api.relocate.ReleasedVms;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.relocate.RelocationReport;
import io.varve.cli.ExitCode;
import io.varve.cli.UsageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm release`.
@Command(
    name = "release",
    description = {
      "Gives a libvirt VM standalone files again.",
      "The VM may be running. Each disk is copied to DIR/DISK.qcow2, which the VM uses from then"
          + " on. The disks and their snapshots stay in the pool until you delete them. If the"
          + " command is interrupted, run it again.",
      "",
      "Direct backups continue if the VM had them, or if the rule for all domains has them. Any"
          + " other VM is unregistered: its protection ends, and its replicas and backups stay.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm release legacy --dry-run",
      "  varve vm release legacy --to /var/lib/libvirt/images",
      "  varve vm release --all --delete-snapshots",
    })
final class VmRelease extends Action {
  @Parameters(paramLabel = "VM", arity = "0..1")
  @Nullable String vm;

  @Option(names = "--all", description = "release every VM that has disks in a pool")
  boolean all;

  @Option(
      names = "--to",
      paramLabel = "DIR",
      description = "where to put the files (default: /var/lib/libvirt/images)")
  Path directory = Path.of("/var/lib/libvirt/images");

  @Option(
      names = "--delete-snapshots",
      description =
          "delete its disks in the pool, with their snapshots; a VM that is off and has no clones"
              + " then needs no space for a copy")
  boolean deleteSnapshots;

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be done, and change nothing")
  boolean dryRun;

  @Override
  void run(Session session) throws IOException {
    if (all == (vm != null)) {
      throw new UsageException(
          "vm release needs either a VM or --all", "write: varve vm release VM");
    }
    if (!dryRun
        && (all || deleteSnapshots)
        && session.asks()
        && !session.confirmed(question(session))) {
      return;
    }
    if (vm != null) {
      RelocationText.answer(session, releaseOne(session, vm, dryRun), "vm " + vm, "released");
      return;
    }
    ReleasedVms result = releaseAll(session, dryRun);
    session.answer(result, lines(session, result));
    for (FailedRelease each : result.failed()) {
      session.note("! vm %s: not released: %s".formatted(each.vm(), each.problem().detail()));
      if (each.problem().cure() != null) {
        session.note("  cure: " + each.problem().cure());
      }
    }
    if (dryRun && !result.failed().isEmpty()) {
      session.exitWith(ExitCode.ERROR);
    }
  }

  private RelocationReport releaseOne(Session session, String name, boolean preview) {
    return session.call(
        RelocateOperations.RELEASE_VM,
        new ReleaseVm(name, session.serverPath(directory), preview, deleteSnapshots));
  }

  private ReleasedVms releaseAll(Session session, boolean preview) {
    return session.call(
        RelocateOperations.RELEASE_ALL,
        new ReleaseVms(session.serverPath(directory), preview, deleteSnapshots));
  }

  private String question(Session session) {
    List<RelocationReport> plans =
        vm == null ? releaseAll(session, true).vms() : List.of(releaseOne(session, vm, true));
    plans.forEach(plan -> RelocationText.details(session, plan).forEach(session::note));
    return "Releases %s%s."
        .formatted(
            vm == null ? "all VMs from their pools" : "VM " + vm,
            deleteSnapshots
                ? ", and deletes the snapshots in the pools. This cannot be undone"
                : "");
  }

  private static List<String> lines(Session session, ReleasedVms result) {
    List<String> lines = new ArrayList<>();
    for (RelocationReport report : result.vms()) {
      lines.add("vm %s: %sreleased".formatted(report.vm(), report.done() ? "" : "would be "));
      lines.addAll(RelocationText.details(session, report));
    }
    return lines.isEmpty() && result.failed().isEmpty()
        ? List.of("no VM has a disk in a pool")
        : lines;
  }
}

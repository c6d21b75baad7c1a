// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.relocate.IntakeReport;
import io.varve.api.relocate.IntakeSnapshot;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.relocate.TakeInVm;
import io.varve.engine.text.Count;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm take-in`.
@Command(
    name = "take-in",
    description = {
      "Takes in what other tools have done to the disks of a libvirt VM.",
      "Snapshots from virt-manager, Cockpit or virsh become Varve's, with their names,"
          + " descriptions, times and memory, and leave libvirt's list. After a block pull, copy or"
          + " commit, or a rebase, the disk continues with the VM's current data. If another image"
          + " had displaced the disk, the disk's own state stays as @before-take-in.",
      "",
      "The VM may be running. Only differences are stored. If the command is interrupted, run it"
          + " again. To let upkeep take snapshots in, see 'varve vm protect --help'.",
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve vm take-in shop --dry-run", "  varve vm take-in shop"})
final class VmTakeIn extends Action {
  @Parameters(paramLabel = "VM")
  String vm = "";

  @Option(
      names = "--allow-loss",
      description = "continue even if a snapshot's memory or one of its disks cannot be taken in")
  boolean allowLoss;

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be done, and change nothing")
  boolean dryRun;

  @Override
  void run(Session session) {
    IntakeReport report =
        session.call(RelocateOperations.TAKE_IN, new TakeInVm(vm, allowLoss, dryRun));
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: %s"
            .formatted(
                vm,
                report.changes().isEmpty()
                    ? "nothing to take in"
                    : (dryRun ? "would take in" : "took in")
                        + " the changes to "
                        + Count.of(report.changes().size(), "disk")));
    if (report.snapshots().isEmpty()) {
      report.changes().forEach(change -> lines.add("  cause: " + change));
    }
    for (IntakeSnapshot each : report.snapshots()) {
      lines.add(
          "  %s %s @%s on %s%s"
              .formatted(
                  each.source() == null ? "the previous state" : "snapshot '" + each.source() + "'",
                  dryRun ? "would become" : "is now",
                  each.name(),
                  String.join(", ", each.disks()),
                  each.memory() ? ", with its memory" : ""));
    }
    report
        .losses()
        .forEach(loss -> lines.add((dryRun ? "  would leave out: " : "  left out: ") + loss));
    report.notes().forEach(note -> lines.add("  note: " + note));
    session.answer(report, lines);
  }
}

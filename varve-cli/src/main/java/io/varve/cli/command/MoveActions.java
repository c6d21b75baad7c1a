// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.relocate.MoveDisk;
import io.varve.api.relocate.MoveVm;
import io.varve.api.relocate.RelocateOperations;
import io.varve.engine.DiskAddress;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm move` and `varve disk move`.
final class MoveActions {
  private static final String DETAILS =
      "Snapshots, branches, holds, descriptions, expiry times, schedules, saved VM states and"
          + " replication move too. On one file system, files are renamed instead of copied. A"
          + " libvirt VM may be running: libvirt copies its active layers, and its definition is"
          + " updated. Plain QEMU must be shut down, and a served disk detached. If the command is"
          + " interrupted, run it again.";

  private MoveActions() {}

  /// The options of both commands.
  static final class Options {
    @Option(names = "--pool", paramLabel = "POOL", required = true, description = "the target pool")
    String pool = "";

    @Option(
        names = "--with-clones",
        description = "also move fast clones, and the original of a fast clone")
    boolean withClones;

    @Option(
        names = {"-n", "--dry-run"},
        description = "show what would be done, and change nothing")
    boolean dryRun;
  }

  @Command(
      name = "move",
      description = {"Moves the disks of a VM to another pool.", DETAILS},
      footerHeading = "%nExamples:%n",
      footer = {"  varve vm move shop --pool fast --dry-run", "  varve vm move shop --pool fast"})
  static final class OfVm extends Action {
    @Parameters(paramLabel = "VM")
    String vm = "";

    @Mixin Options options = new Options();

    @Override
    void run(Session session) {
      MoveVm request = new MoveVm(vm, options.pool, options.withClones, options.dryRun);
      RelocationText.answer(
          session, session.call(RelocateOperations.MOVE_VM, request), "vm " + vm, "moved");
    }
  }

  @Command(
      name = "move",
      description = {"Moves a disk to another pool.", DETAILS},
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk move main/shop --pool fast --dry-run",
        "  varve disk move main/shop --pool fast --with-clones",
      })
  static final class OfDisk extends Action {
    @Parameters(paramLabel = "DISK")
    String disk = "";

    @Mixin Options options = new Options();

    @Override
    void run(Session session) {
      DiskAddress address = DiskAddress.parseDisk(disk);
      MoveDisk request =
          new MoveDisk(
              address.pool(), address.disk(), options.pool, options.withClones, options.dryRun);
      RelocationText.answer(
          session, session.call(RelocateOperations.MOVE_DISK, request), "disk " + disk, "moved");
    }
  }
}

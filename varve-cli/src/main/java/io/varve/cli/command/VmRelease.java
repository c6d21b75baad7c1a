// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.relocate.ReleaseVm;
import io.varve.api.relocate.RelocateOperations;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm release`.
@Command(
    name = "release",
    description = {
      "Gives a libvirt VM standalone files, and unregisters it.",
      "The VM may be running. The present content of each disk is copied to DIR/DISK.qcow2, and the"
          + " VM uses that file from then on. The disks and their snapshots stay in the pool until"
          + " you delete them. The VM's schedule, replication and boot tests end; its replicas"
          + " and backups stay. If the command is interrupted, run it again.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm release legacy --dry-run",
      "  varve vm release legacy --to /var/lib/libvirt/images",
    })
final class VmRelease extends Action {
  @Parameters(paramLabel = "VM")
  String vm = "";

  @Option(
      names = "--to",
      paramLabel = "DIR",
      description = "where to put the files (default: /var/lib/libvirt/images)")
  Path directory = Path.of("/var/lib/libvirt/images");

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be done, and change nothing")
  boolean dryRun;

  @Override
  void run(Session session) {
    ReleaseVm request = new ReleaseVm(vm, session.serverPath(directory), dryRun);
    RelocationText.answer(
        session, session.call(RelocateOperations.RELEASE_VM, request), "vm " + vm, "released");
  }
}

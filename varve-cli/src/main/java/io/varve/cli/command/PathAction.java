// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.DiskPath;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// Where a disk lies.
@Command(
    name = "path",
    description = {
      "Prints the path of the qcow2 file that a VM opens for this disk. Query it at every VM",
      "start: a snapshot, a revert or a delete can give the disk a new file, and the old one",
      "must no longer be written.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve disk path shop",
      "  qemu-system-x86_64 -drive file=$(varve disk path shop),format=qcow2 ...",
    })
final class PathAction extends Action {
  @Parameters(paramLabel = "DISK")
  String disk = "";

  @Override
  void run(Session session) {
    DiskPath path = session.call(DiskOperations.SHOW_PATH, DiskGroup.request(disk));
    session.answer(path, path.file());
  }
}

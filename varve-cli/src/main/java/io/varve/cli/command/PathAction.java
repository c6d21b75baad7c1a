// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.DiskView;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// Where a disk lies.
@Command(
    name = "path",
    description = {
      "Prints the path of the qcow2 file that a VM opens for this disk. Query it at every VM",
      "start: each snapshot and each revert gives the disk a new file, and the old one",
      "becomes read-only.",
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
    DiskAddress address = DiskAddress.parseDisk(disk);
    Path path = session.varve().disks().path(address);
    DiskView view = session.varve().disks().show(address);
    if (view.problem() != null) {
      throw new DamagedException(
          ProblemCode.LAYER_MISSING,
          "disk %s cannot be opened: %s".formatted(view.address(), view.problem()),
          "Check the pool: varve doctor " + view.pool() + ".");
    }
    String file = path.toString();
    session.answer(Shapes.shape().with("disk", view.address()).with("file", file), file);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.FlattenVm;
import io.varve.api.vm.VmFlattening;
import io.varve.api.vm.VmOperations;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm flatten`.
@Command(
    name = "flatten",
    description = {
      "Makes a cloned VM independent by copying the data that its disks share.",
      "It runs 'varve clone flatten' for each disk that is a fast clone. The VM may be running, and"
          + " the jobs resume after a crash.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm flatten desk-007 --dry-run       # bytes to be moved and freed",
      "  varve vm flatten desk-007",
    })
final class VmFlatten extends Action {
  @Parameters(index = "0", paramLabel = "VM")
  String vm = "";

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be moved and freed, and change nothing")
  boolean dryRun;

  @Option(
      names = {"--background", "--no-wait"},
      description = "queue the jobs for 'varve job run' and return")
  boolean background;

  @Override
  void run(Session session) {
    VmFlattening result =
        session.call(
            dryRun ? VmOperations.PREVIEW_FLATTEN : VmOperations.FLATTEN,
            new FlattenVm(vm, background));
    if (result.disks().isEmpty()) {
      session.answer(result, List.of("vm %s: already independent".formatted(result.vm())));
    } else {
      FlattenAction.answer(session, result, result.disks());
    }
  }
}

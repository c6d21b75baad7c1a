// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.cli.text.Elapsed;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// `varve vm resume`: resumes a guest from saved memory.
@Command(
    name = "resume",
    description = {
      "Resumes a guest from a snapshot that was taken with --memory.",
      "With libvirt, 'varve vm revert VM@NAME --resume' does both steps. Otherwise revert to that"
          + " snapshot first, and do not write to the disks in between. libvirt starts the VM"
          + " itself. Start plain QEMU with its original command line, the new paths of its disks"
          + " and '-incoming defer'. The QEMU version, machine type and devices must match the"
          + " snapshot; differences are reported before anything changes.",
      "",
      "An unchanged fast clone resumes from its original's memory, and gets its own"
          + " identity. With plain QEMU, it must have no network.",
    },
    footerHeading = "%nExample:%n",
    footer = {
      "  varve vm revert shop@lunch",
      "  qemu-system-x86_64 ... -drive file=$(varve disk path shop) -incoming defer &",
      "  varve vm resume shop",
    })
final class VmResume extends Action {
  @Parameters(paramLabel = "VM")
  String name = "";

  @Override
  void run(Session session) {
    long start = System.nanoTime();
    Vm vm = session.call(VmOperations.RESUME, new VmRequest(name));
    session.answer(
        vm, "vm %s: resumed in %s".formatted(vm.name(), Elapsed.human(Elapsed.since(start))));
  }
}

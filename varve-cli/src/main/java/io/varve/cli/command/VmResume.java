// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Elapsed;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// `varve vm resume`: a guest goes on from its memory.
@Command(
    name = "resume",
    description = {
      "Lets a guest go on where it was at a snapshot that was taken with --memory. Go back to that",
      "snapshot first; nothing may have been written since. libvirt then starts the VM from the",
      "memory. Plain QEMU is started by you, with the command line that it had, the new paths of",
      "its disks and '-incoming defer': it waits until this command comes. QEMU, machine and",
      "devices must be those of the snapshot; what differs is named before anything happens.",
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
    VmView vm = session.varve().vms().resume(name);
    session.answer(
        Shapes.vm(vm),
        "vm %s: goes on where it was, after %s"
            .formatted(vm.name(), Elapsed.human(Elapsed.since(start))));
  }

  /// What to do after a VM that is off went back to a state with memory.
  static List<String> hint(VmView vm, String snapshot) {
    boolean memory =
        vm.snapshots().stream()
            .filter(state -> state.name().equals(snapshot))
            .anyMatch(state -> VmText.isResumable(vm, state));
    if (!memory || vm.status() == VmStatus.RUNNING || vm.status() == VmStatus.PAUSED) {
      return List.of();
    }
    boolean starts = vm.address().startsWith("libvirt:");
    return List.of(
        "  its guest boots from that state, or goes on where it was: "
            + (starts ? "" : "start QEMU with -incoming defer, then ")
            + "varve vm resume "
            + vm.name());
  }
}

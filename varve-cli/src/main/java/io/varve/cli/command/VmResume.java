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
      "Resumes a guest from a snapshot that was taken with --memory.",
      "Revert to that snapshot first, and do not write to the disks in between. libvirt starts the"
          + " VM itself. Start plain QEMU with its original command line, the new paths of its"
          + " disks and '-incoming defer'. The QEMU version, machine type and devices must match"
          + " the snapshot; differences are reported before anything changes.",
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
        "vm %s: resumed in %s".formatted(vm.name(), Elapsed.human(Elapsed.since(start))));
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
        "  boot the guest, or resume it with its memory: "
            + (starts ? "" : "start QEMU with -incoming defer, then ")
            + "varve vm resume "
            + vm.name());
  }
}

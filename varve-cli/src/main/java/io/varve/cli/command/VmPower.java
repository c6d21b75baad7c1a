// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.StopVm;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.ops.Enums;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm start` and `varve vm stop`.
final class VmPower {
  private VmPower() {}

  private static void answer(Session session, Vm vm) {
    session.answer(vm, "vm %s: %s".formatted(vm.name(), Enums.word(vm.status())));
  }

  /// Starts a VM.
  @Command(
      name = "start",
      description = {
        "Starts a libvirt VM.",
        "It first completes an interrupted operation on the VM."
      },
      footerHeading = "%nExample:%n",
      footer = "  varve vm start shop")
  static final class Start extends Action {
    @Parameters(paramLabel = "VM")
    String vm = "";

    @Override
    void run(Session session) {
      answer(session, session.call(VmOperations.START, new VmRequest(vm)));
    }
  }

  /// Stops a VM.
  @Command(
      name = "stop",
      description = "Shuts a libvirt VM down, and waits until it is off.",
      footerHeading = "%nExamples:%n",
      footer = {"  varve vm stop shop", "  varve vm stop shop --force"})
  static final class Stop extends Action {
    @Parameters(paramLabel = "VM")
    String vm = "";

    @Option(names = "--force", description = "cut its power; the guest loses unsaved data")
    boolean force;

    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        description = "how long to wait for the guest; 3min by default")
    @Nullable String timeout;

    @Override
    void run(Session session) {
      session.looking("waiting for the guest");
      answer(session, session.call(VmOperations.STOP, new StopVm(vm, force, timeout)));
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.DefineVm;
import io.varve.api.vm.DefinedVm;
import io.varve.api.vm.VmOperations;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm define`: repairs a VM's libvirt definition.
@Command(
    name = "define",
    description = {
      "Defines a VM's missing libvirt domain, or corrects the disks of its definition.",
      "A missing domain gets the definition of the newest snapshot, and the present disks. UEFI"
          + " variables and TPM state come from that snapshot only if they are missing. In an"
          + " existing definition, each device gets the disk that the running VM has there. If the"
          + " VM is off, missing files, foreign images and wrong driver types are replaced, and"
          + " lost UEFI variables and TPM state are copied back. No disk is changed.",
      "A VM that was protected with --leave-disks continues on its mirrors, as of its last"
          + " snapshot.",
    },
    footerHeading = "%nExample:%n",
    footer = "  varve vm define shop")
final class VmDefine extends Action {
  @Parameters(paramLabel = "VM")
  String name = "";

  @Option(
      names = "--trust-definition",
      description = "keep host paths and devices in a definition from a replica or shared pool")
  boolean trust;

  @Override
  void run(Session session) {
    DefinedVm defined = session.call(VmOperations.DEFINE, new DefineVm(name, trust));
    List<String> lines = new ArrayList<>();
    lines.add("vm %s: %s".formatted(name, defined.changes().isEmpty() ? "unchanged" : "defined"));
    lines.addAll(VmSnapshots.Revert.changes(defined.changes()));
    session.answer(defined, lines);
  }
}

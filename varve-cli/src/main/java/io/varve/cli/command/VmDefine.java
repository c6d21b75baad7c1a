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
      "A deleted VM of that name is recovered during its grace period, with its disks and"
          + " snapshots. 'varve disk list --deleted' shows which ones are left.",
      "A VM that was protected with --leave-disks continues on its mirrors, as of its last"
          + " snapshot.",
      "If a restore has withheld parts of an existing definition, --trust-definition adds them and"
          + " --accept discards them. Neither changes anything else, and your later edits stay.",
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve vm define shop", "  varve vm define shop --trust-definition"})
final class VmDefine extends Action {
  @Parameters(paramLabel = "VM")
  String name = "";

  @Option(
      names = "--trust-definition",
      description = "keep or add the host paths and devices of a restored or shared definition")
  boolean trust;

  @Option(names = "--accept", description = "discard what a restore has withheld")
  boolean accept;

  @Option(names = "--list", description = "only show what a restore has withheld, in full")
  boolean list;

  @Override
  void run(Session session) {
    DefinedVm defined = session.call(VmOperations.DEFINE, new DefineVm(name, trust, accept, list));
    boolean none = defined.changes().isEmpty();
    boolean same = defined.changes().stream().allMatch(each -> each.withheld() != null);
    String result =
        list ? (none ? "nothing is withheld" : "withheld") : (same ? "unchanged" : "defined");
    List<String> lines = new ArrayList<>(List.of("vm %s: %s".formatted(name, result)));
    lines.addAll(VmText.changes(defined.changes()));
    lines.addAll(WithheldText.advice(name, defined.changes(), true));

    session.answer(defined, lines);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectionPart;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.engine.view.VmIntakes;
import io.varve.ops.OperationContext;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Sets or offers the automatic intake of libvirt's snapshots.
final class IntakeStep {
  private IntakeStep() {}

  /// @param automatic null to leave it as it is
  /// @param possible libvirt opens the VM's layers
  static void add(
      OperationContext context,
      ProtectionPlan plan,
      @Nullable Boolean automatic,
      boolean possible,
      boolean isNew) {
    if (automatic == null) {
      if (possible && isNew) {
        plan.notes.add("if you take snapshots in virt-manager or Cockpit, add --take-in auto");
      }
      return;
    }
    if (!possible) {
      throw ApiException.usage(
          "`takeIn` needs a libvirt VM whose files are in a pool", "see: varve vm protect --help");
    }
    String text =
        "take in libvirt's snapshots " + (automatic ? "at each upkeep" : "only on request");
    plan.require(
        ProtectionPart.DISKS,
        text,
        () -> {
          context.internals().intakes().setAutomatic(plan.vm(), automatic);
          return text;
        });
  }

  /// A VM is not protected while another program keeps Varve from taking its snapshots.
  static void requireNoDrift(OperationContext context, ProtectionPlan plan, VmView vm) {
    if (drift(context, vm).isPresent()) {
      plan.attempt(
          ProtectionPart.DISKS,
          "check what another program has done to its disks",
          () -> {
            VmIntakes intakes = context.internals().intakes();
            List<VmIntakes.Snapshot> taken =
                intakes.isAutomatic(vm.name())
                    ? intakes.takeIn(vm.name(), VmIntakes.Mode.AUTOMATIC).snapshots()
                    : List.of();
            Optional<VmFault> left = drift(context, vm);
            if (left.isPresent()) {
              throw ProtectionPlan.failure(left.get().problem(), "For the fix, run: varve status");
            }
            return "took in "
                + taken.stream().map(each -> "@" + each.name()).collect(Collectors.joining(", "));
          });
    }
  }

  private static Optional<VmFault> drift(OperationContext context, VmView vm) {
    Set<VmFault.Kind> kinds =
        Set.of(VmFault.Kind.FOREIGN_SNAPSHOT, VmFault.Kind.DISPLACED, VmFault.Kind.CHAIN_CHANGED);
    return context.internals().inspection().vms(List.of(vm)).stream()
        .filter(each -> kinds.contains(each.kind()))
        .findFirst();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectionPart;
import io.varve.engine.view.VmIntakes;
import io.varve.ops.OperationContext;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Sets or offers the automatic intake of libvirt's snapshots.
final class IntakeStep {
  private IntakeStep() {}

  /// @param setting see [io.varve.api.protection.ProtectVm#takeIn]
  /// @param possible libvirt opens the VM's layers
  static void add(
      OperationContext context,
      ProtectionPlan plan,
      @Nullable String setting,
      boolean possible,
      boolean isNew) {
    if (setting == null) {
      if (possible && isNew) {
        plan.notes.add("if you take snapshots in virt-manager or Cockpit, add --take-in auto");
      }
      return;
    }
    if (!possible || !List.of("auto", "manual").contains(setting)) {
      throw ApiException.usage(
          possible
              ? "`takeIn` must be auto or manual"
              : "`takeIn` needs a libvirt VM whose files are in a pool",
          "see: varve vm protect --help");
    }
    boolean automatic = setting.equals("auto");
    String text =
        "take in libvirt's snapshots " + (automatic ? "at each upkeep" : "only on request");
    plan.require(
        ProtectionPart.DISKS,
        text,
        () -> {
          VmIntakes.of(context.varve()).setAutomatic(plan.vm(), automatic);
          return text;
        });
  }
}

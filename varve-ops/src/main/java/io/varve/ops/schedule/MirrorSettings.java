// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.pool.CopyPlacement;
import java.util.List;
import java.util.function.Predicate;

/// Stores the settings of VMs with their mirrors, as a transfer does with replicas, so that a new
/// host can restore from that pool alone. Mirrors that would be lost with the disks get none.
public final class MirrorSettings {
  private MirrorSettings() {}

  public static void update(OperationContext context, Predicate<VmDirectory.Listing> selected) {
    Mirrors mirrors = context.internals().mirrors();
    List<VmDirectory.Listing> mirrored =
        context.internals().vmDirectory().list().stream()
            .filter(vm -> selected.test(vm) && !context.storage(vm.name()).mirrors().isEmpty())
            .toList();
    if (mirrored.isEmpty()) {
      return;
    }
    CopyPlacement placement = new CopyPlacement(context);
    for (VmDirectory.Listing vm : mirrored) {
      try {
        if (placement.of(vm.disks(), _ -> List.of()).otherStorage()) {
          VmView view = context.varve().vms().show(vm.name());
          // The checks report a VM that has a problem.
          String text =
              view.problem() != null
                  ? null
                  : context.hostSettings(view, Addresses.pool(vm.disks().getFirst()), false);
          if (text != null) {
            mirrors.storeHostSettings(vm.name(), text);
          }
        }
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        context.warn(
            "the settings of VM '%s' in its mirrors are not updated: %s"
                .formatted(vm.name(), e.reason()));
      }
    }
  }
}

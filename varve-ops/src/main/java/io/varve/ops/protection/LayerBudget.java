// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Keep;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Hypervisors;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import io.varve.ops.vm.LibvirtWarnings;
import io.varve.ops.vm.VmAddresses;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Refuses a retention rule that keeps more layers than the VM's libvirt can start.
record LayerBudget(OperationContext context, String vm, Keep keep) {
  /// @param known null if the VM is not registered yet
  /// @param domain its name in libvirt then
  /// @param adoption the preview of its adoption, if there is one
  void require(@Nullable VmView known, String domain, @Nullable RelocationReport adoption) {
    String address = known == null ? VmAddresses.LIBVIRT + domain : known.address();
    if (!VmAddresses.isLibvirt(address)) {
      return;
    }
    // The active layer, and the snapshots that no schedule deletes.
    long others = 1;
    for (RelocatedDisk disk : adoption == null ? List.<RelocatedDisk>of() : adoption.disks()) {
      others = Math.max(others, disk.snapshots().size() + 1L);
    }
    for (String disk : known == null ? List.<String>of() : VmResults.disksInPools(known)) {
      int depth = context.varve().disks().show(DiskAddress.parseDisk(disk)).depth();
      others = Math.max(others, LibvirtWarnings.unscheduledLayers(context.varve(), disk, depth));
    }
    int limit = Hypervisors.of(context.varve()).safeLayers(address);
    // A schedule takes its snapshot before it deletes one.
    long budget = limit - others - 1;
    if (LibvirtWarnings.kept(keep) <= budget) {
      return;
    }
    Keep fitting = reduced(keep, budget);
    String serve =
        known == null
            ? "protect it with a smaller rule first, then lift the limit: varve vm serve " + vm
            : "lift the limit: varve vm serve " + vm;
    throw ProtectionPlan.failure(
        "keeping %s needs up to %d layers, and this libvirt cannot start VM '%s' with more than %d"
            .formatted(keep, others + LibvirtWarnings.kept(keep) + 1, vm, limit),
        fitting.isNone()
            ? "Delete snapshots, or " + serve
            : "Use `keep` %s, or %s".formatted(fitting, serve));
  }

  /// Shortens the largest count first, so that the rule still reaches as far back as possible.
  static Keep reduced(Keep keep, long budget) {
    int[] counts = {
      keep.last(), keep.hourly(), keep.daily(), keep.weekly(), keep.monthly(), keep.yearly()
    };
    for (long total = LibvirtWarnings.kept(keep); total > Math.max(0, budget); total--) {
      int largest = 0;
      for (int i = 1; i < counts.length; i++) {
        largest = counts[i] > counts[largest] ? i : largest;
      }
      counts[largest]--;
    }
    return new Keep(counts[0], counts[1], counts[2], counts[3], counts[4], counts[5]);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.ops.machine.LibvirtWarnings;
import io.varve.ops.machine.VmResults;
import io.varve.ops.vm.VmAddresses;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// How many scheduled snapshots a VM can have, if its libvirt is to start it.
///
/// @param others the active layer, and the snapshots that no schedule deletes
/// @param mirrored the limit applies to its clones and boot tests, and serving cannot lift it
record LayerBudget(String vm, boolean registered, int limit, long others, boolean mirrored) {
  LayerBudget(String vm, boolean registered, int limit, long others) {
    this(vm, registered, limit, others, false);
  }

  static LayerBudget ofMirrors(Varve varve, String vm, String address) {
    // The active layer, or the overlay of a clone.
    return new LayerBudget(
        vm, true, Internals.of(varve).hypervisors().safeLayers(address), 1, true);
  }

  /// @param known null if the VM is not registered yet
  /// @param domain its name in libvirt then
  /// @param adoption the preview of its adoption, if there is one
  static LayerBudget of(
      Varve varve,
      String vm,
      @Nullable VmView known,
      String domain,
      @Nullable RelocationReport adoption) {
    String address = known == null ? VmAddresses.LIBVIRT + domain : known.address();
    if (!VmAddresses.isLibvirt(address)) {
      return new LayerBudget(vm, true, Integer.MAX_VALUE, 1);
    }
    long others = 1;
    for (RelocatedDisk disk : adoption == null ? List.<RelocatedDisk>of() : adoption.disks()) {
      others = Math.max(others, disk.snapshots().size() + 1L);
    }
    for (String disk : known == null ? List.<String>of() : VmResults.disksInPools(known)) {
      int depth = varve.disks().show(DiskAddress.parseDisk(disk)).depth();
      others = Math.max(others, LibvirtWarnings.unscheduledLayers(varve, disk, depth));
    }
    return new LayerBudget(
        vm, known != null, Internals.of(varve).hypervisors().safeLayers(address), others);
  }

  /// A schedule takes its snapshot before it deletes one.
  long snapshots() {
    return limit - others - 1;
  }

  /// The same for a VM with [HistoryPolicy#offload].
  long whileOffloading() {
    return limit - others - HistoryPolicy.SPARE_LAYERS;
  }

  ApiException refusal(Keep keep) {
    Keep fitting = keep.reducedTo(snapshots());
    if (mirrored) {
      return ProtectionPlan.failure(
          "keeping %s needs more than the %d layers with which this libvirt starts a copy of VM '%s'"
              .formatted(keep, limit, vm),
          "Give `to` a destination for the older snapshots, or use `keep` " + fitting);
    }
    String serve =
        (registered ? "" : "protect it with a smaller rule first, then ")
            + "lift the limit: varve vm serve "
            + vm;
    return ProtectionPlan.failure(
        "keeping %s needs up to %d layers, and this libvirt cannot start VM '%s' with more than %d"
            .formatted(keep, others + keep.count() + 1, vm, limit),
        whileOffloading() < 1
            ? "Delete snapshots, or " + serve
            : "Give `to` a destination for the older snapshots, use `keep` %s, or %s"
                .formatted(fitting, serve));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.LayerLimits;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/// See [io.varve.engine.Vms#layerCounts].
public record VmLayerCounts(Context context, VmConnector connector) {

  public List<VmLayerCount> all() throws IOException {
    List<VmLayerCount> counts = new ArrayList<>();
    for (RegisteredVm entry : connector.view().vms()) {
      if (entry.address().startsWith("libvirt:")) {
        try {
          counts.addAll(of(entry));
        } catch (VmException _) {
          // Reported by vm list, by doctor, and by any snapshot that is due.
        } catch (IOException | VarveException e) {
          context.warn("cannot count the layers of VM '" + entry.name() + "'", e);
        }
      }
    }
    return counts;
  }

  private List<VmLayerCount> of(RegisteredVm vm) throws IOException {
    HostView.Observation seen = connector.view().of(vm);
    List<VmLayerCount> counts = new ArrayList<>();
    for (Map.Entry<VmDisk, ResolvedDisk> each : seen.disks().entrySet()) {
      ResolvedDisk found = each.getValue();
      if (found.poolDir().virtual()) {
        LayerRow active = Layers.active(context, found.disk());
        int depth = context.read(tx -> Layers.chain(tx, active)).size();
        int counted = Math.max(depth, seen.description().countedLayers(each.getKey()));
        counts.add(
            new VmLayerCount(
                vm.name(), found.address(), counted, depth, seen.mostLayers(), limit(vm, seen)));
      }
    }
    return counts;
  }

  private int limit(RegisteredVm vm, HostView.Observation seen) throws IOException {
    if (seen.safeLayers() == seen.mostLayers()) {
      return seen.safeLayers();
    }
    try (VmSession guest = connector.hypervisor(vm)) {
      return new LayerLimits(context.config()).of(guest.vm());
    }
  }
}

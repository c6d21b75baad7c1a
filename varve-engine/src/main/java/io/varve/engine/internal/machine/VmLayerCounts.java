// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.machine;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.OwnFiles;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// See [io.varve.engine.Vms#layerCounts].
public final class VmLayerCounts {
  private final Context context;
  private final VmConnector connector;

  public VmLayerCounts(Context context, VmConnector connector) {
    this.context = context;
    this.connector = connector;
  }

  public List<VmLayerCount> all() throws IOException {
    List<VmLayerCount> counts = new ArrayList<>();
    for (RegisteredVm entry : connector.catalog().all()) {
      if (entry.address().startsWith("libvirt:")) {
        try (Runner runner = connector.connect(entry.name())) {
          counts.addAll(of(runner));
        } catch (VmException _) {
          // Reported by vm list, by doctor, and by any snapshot that is due.
        } catch (IOException | VarveException e) {
          context.warn("cannot count the layers of VM '" + entry.name() + "'", e);
        }
      }
    }
    return counts;
  }

  private List<VmLayerCount> of(Runner runner) throws IOException {
    List<VmLayerCount> counts = new ArrayList<>();
    for (VmDisk disk : runner.vm().disks()) {
      Resolver.Found found = new OwnFiles(context).disk(disk.file());
      if (found != null && found.site().virtual()) {
        LayerRow active = Layers.active(context, found.disk());
        int depth = context.read(tx -> Layers.chain(tx, active)).size();
        int counted = Math.max(depth, runner.vm().countedLayers(disk));
        counts.add(
            new VmLayerCount(
                runner.name(),
                found.address(),
                counted,
                depth,
                runner.vm().mostLayers(),
                new LayerLimits(context.config()).of(runner.vm())));
      }
    }
    return counts;
  }
}

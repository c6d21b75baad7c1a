// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.LayerLimits;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Decides when a merge is due. Under libvirt, a merge frees space only after a refresh, which
/// pauses the guest, so it waits while the VM runs and its chain is away from the limits.
public record MergeTiming(Context context, VmConnector connector) {
  /// The number of deleted layers in a running VM's chain that justifies a pause.
  public static final int DUE_LAYERS = 24;

  private static final long DUE_BYTES = 1L << 30;
  private static final int DUE_PERCENT = 5;

  enum Due {
    /// No running libvirt VM of this host reads the range.
    NOW,
    /// The chain of a libvirt VM that reads it must become shorter.
    AT_LIMIT,
    LATER
  }

  /// The amount of unreferenced data that justifies a pause.
  public static long dueBytes(PoolDirectory poolDir) {
    return Math.min(DUE_BYTES, poolDir.folder().toFile().getTotalSpace() / 100 * DUE_PERCENT);
  }

  /// The next snapshot, and a freeze for a merge, must still fit.
  public static boolean isNearLimit(int layers, int limit) {
    return layers + 2 >= limit;
  }

  Due of(PoolDirectory poolDir, Family family, MergeRange range) throws IOException {
    Map<UUID, List<LayerRow>> chains = new HashMap<>();
    List<UUID> running = new ArrayList<>();
    for (LayerRow active : disksAbove(family, range)) {
      List<LayerRow> chain = family.chain(active.id());
      boolean written = isWritten(poolDir, active);
      if (written) {
        running.add(active.disk());
      }
      if (written || isNearLimit(chain.size(), LayerLimits.LOWEST)) {
        chains.put(active.disk(), chain);
      }
    }
    Due due = Due.NOW;
    for (HostView.Observation seen : libvirtVms(chains.keySet())) {
      for (Map.Entry<VmDisk, ResolvedDisk> each : seen.disks().entrySet()) {
        UUID disk = each.getValue().disk().id();
        List<LayerRow> chain = chains.get(disk);
        if (chain == null) {
          continue;
        }
        int layers = Math.max(chain.size(), seen.description().countedLayers(each.getKey()));
        long needed =
            chain.stream()
                .filter(row -> row.role() != NodeRole.RETIRED || family.readers(row) > 1)
                .count();
        if (isNearLimit(layers, seen.safeLayers())
            || layers - needed >= DUE_LAYERS
            || poolDir.row().compaction().isDeep(layers)) {
          return Due.AT_LIMIT;
        }
        due = running.contains(disk) ? Due.LATER : due;
      }
    }
    return due;
  }

  private List<HostView.Observation> libvirtVms(Set<UUID> disks) throws IOException {
    List<HostView.Observation> found = new ArrayList<>();
    for (RegisteredVm vm : connector.catalog().having(disks)) {
      try {
        if (vm.hasDefinition()) {
          found.add(connector.view().of(vm));
        }
      } catch (VmGoneException _) {
        // It has neither a process nor a definition, and so no limit.
      } catch (VmException e) {
        context.warn("merges do not wait for VM '%s'".formatted(vm.name()), e);
      }
    }
    return found;
  }

  /// The active layers whose chains contain the range.
  static List<LayerRow> disksAbove(Family family, MergeRange range) {
    Set<UUID> branch = family.branch(range.top().id());
    return family.layers().stream()
        .filter(row -> row.role() == NodeRole.ACTIVE && branch.contains(row.id()))
        .toList();
  }

  static boolean isWritten(PoolDirectory poolDir, LayerRow active) throws IOException {
    Path file = poolDir.file(active);
    return Files.exists(file) && ImageUse.of(file).written();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.refresh;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.merge.MergeTiming;
import io.varve.engine.internal.disk.merge.ReclaimJob;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.readers.HeldSpace;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.JobState;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.storage.ImageUse;
import java.io.File;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// One search for the disks whose running VMs still have merged layers open. It uses the host view,
/// and at most one scan of `/proc` for each pool.
final class StaleDisks {
  private static final int DUE_PERCENT_FREE = 20;

  record Stale(String vm, ResolvedDisk disk) {}

  private final Context context;
  private final VmConnector connector;
  private final Map<UUID, HeldSpace> scans = new HashMap<>();

  StaleDisks(Context context, VmConnector connector) {
    this.context = context;
    this.connector = connector;
  }

  /// @param urgent the disks that are returned even if they hold too little to justify a pause
  List<Stale> find(Set<UUID> disks, Set<UUID> urgent) throws IOException {
    List<Stale> found = new ArrayList<>();
    Set<UUID> left = new HashSet<>(disks);
    Set<String> visited = new HashSet<>();
    for (RegisteredVm vm : connector.catalog().having(disks)) {
      visited.add(vm.name());
      try {
        visit(vm, left, urgent, found);
      } catch (VmException e) {
        context.warn(
            "cannot check whether VM '%s' has deleted layers open".formatted(vm.name()), e);
      }
    }
    List<RegisteredVm> others =
        connector.view().vms().stream().filter(vm -> !visited.contains(vm.name())).toList();
    // A disk may have been attached since its VM was recorded.
    for (RegisteredVm vm : others.isEmpty() || !anyOpen(left) ? List.<RegisteredVm>of() : others) {
      try {
        visit(vm, left, urgent, found);
      } catch (VmException _) {
        // It is not known to have any of these disks.
      }
    }
    return found;
  }

  private boolean anyOpen(Set<UUID> disks) throws IOException {
    List<Path> files =
        context.read(tx ->
            disks.stream()
                .flatMap(id -> tx.disk(id).flatMap(disk -> tx.layer(disk.activeLayer())).stream())
                .flatMap(layer ->
                    tx.pool(layer.pool()).map(pool -> new PoolDirectory(pool).file(layer)).stream())
                .toList());
    for (Path file : files) {
      try {
        if (ImageUse.of(file).read()) {
          return true;
        }
      } catch (FileSystemException _) {
        // It was just replaced, or cannot be inspected. The VMs know whether they have it.
        return true;
      }
    }
    return false;
  }

  /// @param left loses the disks that this VM writes
  private void visit(RegisteredVm vm, Set<UUID> left, Set<UUID> urgent, List<Stale> found)
      throws IOException {
    if (!vm.hasHypervisor()) {
      return;
    }
    HostView.Observation seen;
    try {
      seen = urgent.isEmpty() ? connector.view().of(vm) : connector.view().read(vm);
    } catch (VmGoneException _) {
      // It has no file open.
      return;
    }
    if (seen.description().state() == VmState.OFF) {
      return;
    }
    for (Map.Entry<VmDisk, ResolvedDisk> each : seen.disks().entrySet()) {
      VmDisk device = each.getKey();
      ResolvedDisk disk = each.getValue();
      UUID id = disk.disk().id();
      if (disk.poolDir().virtual()
          && left.contains(id)
          && isStale(seen, device, disk)
          && (urgent.contains(id) || isDue(seen, device, disk))) {
        found.add(new Stale(vm.name(), disk));
      }
      if (device.writable()) {
        left.remove(id);
      }
    }
  }

  /// Plain QEMU does not report its layers, and is judged by its open files.
  private boolean isStale(HostView.Observation seen, VmDisk device, ResolvedDisk disk)
      throws IOException {
    int counted = seen.description().countedLayers(device);
    return (counted == 0 ? heldBytes(disk) > 0 : counted > chain(disk).size())
        || holdsOriginal(disk);
  }

  /// True if a job has replaced a layer by its copy, and has then been cancelled or has failed. A
  /// job that will continue needs the copy to itself.
  private boolean holdsOriginal(ResolvedDisk disk) throws IOException {
    List<JobRow> merges =
        context.read(tx -> tx.jobsOfFamily(disk.disk().pool(), disk.disk().family())).stream()
            .filter(job -> job.state() != JobState.DONE && !job.kind().equals(ReclaimJob.NAME))
            .toList();
    return !merges.isEmpty()
        && merges.stream().noneMatch(job -> job.state().ready())
        && scan(disk.poolDir())
            .holdsFormerLayer(chain(disk).stream().map(disk.poolDir()::file).toList());
  }

  private boolean isDue(HostView.Observation seen, VmDisk device, ResolvedDisk disk)
      throws IOException {
    File store = disk.poolDir().folder().toFile();
    long percent = store.getTotalSpace() / 100;
    int counted = seen.description().countedLayers(device);
    return disk.poolDir().autoRefresh()
        && (counted - chain(disk).size() >= MergeTiming.DUE_LAYERS
            || MergeTiming.isNearLimit(counted, seen.safeLayers())
            || store.getUsableSpace() < DUE_PERCENT_FREE * percent
            || delaysJobs(seen.description().chain(device), disk)
            || heldBytes(disk) >= MergeTiming.dueBytes(disk.poolDir()));
  }

  /// True if a compaction waits, or the VM still reads layers that a flatten has left to others.
  private boolean delaysJobs(List<Path> open, ResolvedDisk disk) {
    UUID family = disk.disk().family();
    return context.read(tx ->
        open.stream()
                .flatMap(file -> PoolDirectory.layerOf(file).flatMap(tx::layer).stream())
                .anyMatch(row -> !row.family().equals(family))
            || tx.jobsOfFamily(disk.disk().pool(), family).stream()
                .anyMatch(
                    job -> job.kind().equals(ReclaimJob.NAME) && job.state() == JobState.WAITING));
  }

  private List<LayerRow> chain(ResolvedDisk disk) {
    LayerRow active = Layers.active(context, disk.disk());
    return context.read(tx -> Layers.chain(tx, active));
  }

  private long heldBytes(ResolvedDisk disk) throws IOException {
    return scan(disk.poolDir())
        .bytesBeside(disk.poolDir().file(Layers.active(context, disk.disk())));
  }

  private HeldSpace scan(PoolDirectory poolDir) throws IOException {
    HeldSpace scan = scans.get(poolDir.row().id());
    if (scan == null) {
      scan = HeldSpace.scanHost(poolDir);
      scans.put(poolDir.row().id(), scan);
    }
    return scan;
  }
}

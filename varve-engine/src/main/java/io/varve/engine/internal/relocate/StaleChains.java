// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.relocate;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.job.JobRunner;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.machine.ChainRefresh;
import io.varve.engine.internal.machine.RegisteredVm;
import io.varve.engine.internal.machine.Runner;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.merge.ActiveLayerSwitch;
import io.varve.engine.internal.merge.ReclaimJob;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.FreeSpaceGuard;
import io.varve.engine.internal.pool.HeldSpace;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.pool.RetainedLayers;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.OwnFiles;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.JobState;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.storage.ImageUse;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;

/// Finds the running VMs that still have merged layers open, and refreshes their chains (ADR 24).
/// It stores nothing: a refresh that is skipped or interrupted is found again by the next call.
public final class StaleChains {
  private static final long DUE_BYTES = 1L << 30;
  private static final int DUE_PERCENT_HELD = 5;
  private static final int DUE_PERCENT_FREE = 20;
  private static final int DUE_LAYERS = 24;

  private record Stale(String vm, Resolver.Found disk) {}

  private final Context context;
  private final Journal journal;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final JobRunner jobs;

  public StaleChains(
      Context context,
      Journal journal,
      OperationRunner operations,
      VmConnector connector,
      JobRunner jobs) {
    this.context = context;
    this.journal = journal;
    this.operations = operations;
    this.connector = connector;
    this.jobs = jobs;
  }

  /// Refreshes those of these disks that need it, and warns about each that it must skip.
  ///
  /// @return true if any was refreshed
  /// @throws VarveException if a refresh failed, after all others have been tried
  public boolean refresh(Set<UUID> disks) throws IOException {
    Map<String, VarveException> failures = new LinkedHashMap<>();
    boolean any = refresh(disks, false, failures::put);
    if (!failures.isEmpty()) {
      String what = failures.keySet().iterator().next();
      VarveException first = Objects.requireNonNull(failures.remove(what));
      failures.forEach(context::warn);
      throw new RefusedException(
          first.code(),
          "the change is complete, but %s: %s".formatted(what, first.reason()),
          first.cure(),
          first);
    }
    return any;
  }

  /// Refreshes the disks whose files an adoption has moved, if the VM's saves would name those
  /// files. A failure is only a warning.
  void refreshAdopted(String vm) {
    try {
      List<Stale> found = new ArrayList<>();
      try (Runner runner = connector.hypervisor(vm)) {
        for (VmDisk device :
            runner.vm().state() == VmState.OFF ? List.<VmDisk>of() : runner.vm().disks()) {
          Resolver.Found disk = new OwnFiles(context).disk(device.file());
          if (disk != null
              && disk.site().virtual()
              && disk.site().autoRefresh()
              && runner.vm().namesMovedFile(device)) {
            found.add(new Stale(vm, disk));
          }
        }
      }
      for (Stale stale : found) {
        refresh(stale);
      }
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      context.warn(
          "until VM '%s' is restarted, virsh restore needs Varve's libvirt hook".formatted(vm), e);
    }
  }

  /// Like [#refresh(Set)], for all disks of these pools.
  public void refreshPools(List<PoolSite> pools) throws IOException {
    refresh(disksOf(pools));
  }

  /// Refreshes the disks that hold enough to justify the pause, if their pool allows that.
  ///
  /// @param failed receives each failure
  public void refreshDue(List<PoolSite> pools, BiConsumer<String, VarveException> failed)
      throws IOException {
    refresh(disksOf(pools), true, failed);
  }

  private Set<UUID> disksOf(List<PoolSite> pools) {
    return context.read(tx ->
        pools.stream()
            .filter(PoolSite::virtual)
            .flatMap(site -> tx.disksOfPool(site.row().id()).stream())
            .map(DiskRow::id)
            .collect(Collectors.toSet()));
  }

  private boolean refresh(
      Set<UUID> disks, boolean onlyIfDue, BiConsumer<String, VarveException> failed)
      throws IOException {
    boolean any = false;
    for (Stale stale : disks.isEmpty() ? List.<Stale>of() : find(disks, onlyIfDue)) {
      try {
        refresh(stale);
        any = true;
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        String what =
            "VM '%s' keeps deleted layers of %s open ('varve pool collect %s' tries again)"
                .formatted(stale.vm, stale.disk.address(), stale.disk.site().row().name());
        if (isUnfinished(stale) || (!(e instanceof BusyException) && isRunning(stale))) {
          failed.accept(what, Problems.of(e));
        } else {
          context.warn(what, e);
        }
      }
    }
    for (PoolRow pool : poolsOf(disks)) {
      PoolSite site = new PoolSite(pool);
      if (context.rows().unavailable(site) == null) {
        releaseRetained(site);
      }
    }
    return any;
  }

  /// Deletes the retained files that no host reads any more.
  private void releaseRetained(PoolSite site) throws IOException {
    for (Path file : RetainedLayers.list(site)) {
      if (RetainedLayers.isUnread(file)) {
        context.locks().withAnyFence(site, fence -> fence.delete(file));
      }
    }
  }

  private List<PoolRow> poolsOf(Set<UUID> disks) {
    return context.read(tx ->
        disks.stream()
            .flatMap(disk -> tx.disk(disk).stream())
            .map(DiskRow::pool)
            .distinct()
            .flatMap(pool -> tx.pool(pool).stream())
            .toList());
  }

  /// A VM that has stopped during its refresh holds nothing any more.
  private boolean isRunning(Stale stale) throws IOException {
    DiskRow disk = context.read(tx -> tx.disk(stale.disk.disk().id())).orElse(null);
    return disk != null
        && ImageUse.of(activeFile(new Resolver.Found(stale.disk.site(), disk))).written();
  }

  private boolean isUnfinished(Stale stale) {
    DiskRow disk = stale.disk.disk();
    return context.read(tx -> tx.intents(disk.pool(), disk.family())).stream()
        .anyMatch(row -> row.verb().equals(ReopenChain.NAME));
  }

  private List<Stale> find(Set<UUID> disks, boolean onlyIfDue) throws IOException {
    OwnFiles files = new OwnFiles(context);
    List<Stale> found = new ArrayList<>();
    Map<UUID, HeldSpace> scans = new HashMap<>();
    for (RegisteredVm entry : connector.catalog().all()) {
      if (!entry.hasHypervisor()) {
        continue;
      }
      try (Runner runner = connector.hypervisor(entry.name())) {
        for (VmDisk device :
            runner.vm().state() == VmState.OFF ? List.<VmDisk>of() : runner.vm().disks()) {
          Resolver.Found disk = files.disk(device.file());
          if (disk != null
              && disk.site().virtual()
              && disks.contains(disk.disk().id())
              && (isStale(runner, device, disk) || holdsOriginal(disk, scans))
              && (!onlyIfDue || isDue(runner, device, disk))) {
            found.add(new Stale(entry.name(), disk));
          }
        }
      } catch (VmGoneException _) {
        // It has no file open.
      } catch (VmException e) {
        if (disks.stream().anyMatch(disk -> connector.catalog().had(entry, disk))) {
          context.warn(
              "cannot check whether VM '%s' has deleted layers open".formatted(entry.name()), e);
        }
      }
    }
    return found;
  }

  /// Plain QEMU does not report its layers, and is judged by its open files.
  private boolean isStale(Runner runner, VmDisk device, Resolver.Found disk) throws IOException {
    int counted = runner.vm().countedLayers(device);
    return counted == 0 ? heldBytes(disk) > 0 : counted > chain(disk).size();
  }

  /// True if a job has replaced a layer by its copy, and has then been cancelled or has failed. A
  /// job that will continue needs the copy to itself.
  ///
  /// @param scans a cache, by pool
  private boolean holdsOriginal(Resolver.Found disk, Map<UUID, HeldSpace> scans)
      throws IOException {
    UUID pool = disk.disk().pool();
    List<JobRow> merges =
        context.read(tx -> tx.jobsOfFamily(pool, disk.disk().family())).stream()
            .filter(job -> job.state() != JobState.DONE && !job.kind().equals(ReclaimJob.NAME))
            .toList();
    if (merges.isEmpty() || merges.stream().anyMatch(job -> job.state().ready())) {
      return false;
    }
    HeldSpace scan = scans.get(pool);
    if (scan == null) {
      scan = HeldSpace.scanHost(disk.site());
      scans.put(pool, scan);
    }
    return scan.holdsFormerLayer(chain(disk).stream().map(disk.site()::file).toList());
  }

  private boolean isDue(Runner runner, VmDisk device, Resolver.Found disk) throws IOException {
    File store = disk.site().folder().toFile();
    long percent = store.getTotalSpace() / 100;
    int counted = runner.vm().countedLayers(device);
    return disk.site().autoRefresh()
        && (counted - chain(disk).size() >= DUE_LAYERS
            // The next snapshot, and a freeze for a merge, must still fit.
            || counted + 2 >= runner.vm().safeLayers()
            || store.getUsableSpace() < DUE_PERCENT_FREE * percent
            || delaysJobs(runner, device, disk)
            || heldBytes(disk) >= Math.min(DUE_BYTES, DUE_PERCENT_HELD * percent));
  }

  /// True if a compaction waits, or the VM still reads layers that a flatten has left to others.
  private boolean delaysJobs(Runner runner, VmDisk device, Resolver.Found disk) throws VmException {
    UUID family = disk.disk().family();
    VmStorage storage = runner.vm().storage();
    List<UUID> open =
        (storage == null ? List.<VmStorage.Drive>of() : storage.drives())
            .stream()
                .filter(drive -> drive.disk().equals(device))
                .flatMap(drive -> drive.backingFiles().stream())
                .flatMap(file -> PoolSite.layerOf(file).stream())
                .toList();
    return context.read(tx ->
        open.stream()
                .flatMap(id -> tx.layer(id).stream())
                .anyMatch(row -> !row.family().equals(family))
            || tx.jobsOfFamily(disk.disk().pool(), family).stream()
                .anyMatch(
                    job -> job.kind().equals(ReclaimJob.NAME) && job.state() == JobState.WAITING));
  }

  private List<LayerRow> chain(Resolver.Found disk) {
    LayerRow active = Layers.active(context, disk.disk());
    return context.read(tx -> Layers.chain(tx, active));
  }

  private Path activeFile(Resolver.Found disk) {
    return disk.site().file(Layers.active(context, disk.disk()));
  }

  private long heldBytes(Resolver.Found disk) throws IOException {
    List<Long> others = new ArrayList<>(ImageUse.holders(activeFile(disk)));
    others.remove(Long.valueOf(ProcessHandle.current().pid()));
    return HeldSpace.ofProcesses(disk.site(), others);
  }

  private void refresh(Stale stale) throws IOException {
    DiskAddress address = DiskAddress.parse(stale.disk.address());
    if (operations.onDisk(address, disk -> reopen(stale.vm, disk, false))) {
      return;
    }
    JobRow job = ActiveLayerSwitch.jobFor(context, operations.look(address));
    context.write(tx -> tx.insert(job));
    // If the freeze fails, libvirt can still copy the whole layer.
    JobRow ended = jobs.runOrAwait(job.id(), true);
    if (!operations.onDisk(address, disk -> reopen(stale.vm, disk, true))) {
      throw new BusyException(
          ProblemCode.BUSY,
          Objects.requireNonNullElse(ended.reason(), "QEMU cannot reopen the chain now"),
          "");
    }
  }

  /// Returns false if the disk needs a new active layer first.
  ///
  /// @param anySize copy the active layer even if it is large
  private boolean reopen(String vm, Resolver.Found disk, boolean anySize) throws IOException {
    Path active = activeFile(disk);
    try (Runner runner = connector.hypervisor(vm)) {
      VmDisk device = VmConnector.disk(runner, active).orElse(null);
      if (device == null
          || (!isStale(runner, device, disk)
              && heldBytes(disk) == 0
              && !runner.vm().namesMovedFile(device))) {
        return true;
      }
      if (runner.vm().countedLayers(device) == 0) {
        UUID parent = chain(disk).getFirst().parent();
        return runner.vm().lookAgain(device, parent == null ? null : PoolSite.fileName(parent));
      }
      ReopenChain.requirePossible(runner, device.device(), active);
      long free = FreeSpaceGuard.in(context, disk.site().folder()).free();
      if (!anySize && Files.size(active) > Math.min(ChainRefresh.LARGEST_COPY, free / 2)) {
        return false;
      }
      try {
        new ReopenChain(context, journal, connector).reopen(runner, disk, device.device());
      } finally {
        // A copy that was rolled back has added rules too.
        if (!isUnfinished(new Stale(vm, disk))) {
          pruneAccessRules(runner);
        }
      }
      return true;
    }
  }

  /// Connects again, because a failed operation has closed the connection.
  private void pruneAccessRules(Runner used) {
    used.close();
    try (Runner runner = connector.hypervisor(used.name())) {
      VmStorage storage = runner.vm().storage();
      if (storage != null) {
        storage.pruneAccessRules();
      }
    } catch (IOException e) {
      context.warn(
          "the access rules of VM '%s' may still list deleted layers".formatted(used.name()), e);
    }
  }
}

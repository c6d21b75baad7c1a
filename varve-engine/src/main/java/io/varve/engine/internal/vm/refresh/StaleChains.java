// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.refresh;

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
import io.varve.engine.internal.access.job.EndedJobs;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.merge.ActiveLayerSwitch;
import io.varve.engine.internal.disk.space.HeldAccounts;
import io.varve.engine.internal.disk.space.MergedFiles;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.RetainedLayers;
import io.varve.engine.internal.store.readers.HeldSpace;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.refresh.StaleDisks.Stale;
import io.varve.engine.internal.vm.relocate.ReopenChain;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;

/// Refreshes the chains of running VMs that still have merged layers open (ADR 24). It stores
/// nothing: a refresh that is skipped or interrupted is found again by the next call.
public record StaleChains(
    Context context,
    Journal journal,
    OperationRunner operations,
    VmConnector connector,
    JobRunner jobs) {

  /// Refreshes those of these disks that need it, and warns about each that it must skip.
  ///
  /// @return true if any was refreshed
  /// @throws VarveException if a refresh failed, after all others have been tried
  public boolean refresh(Set<UUID> disks) throws IOException {
    return refresh(disks, disks);
  }

  /// Like [#refresh(Set)], after a delete. If its merges leave almost nothing held, the disks are
  /// refreshed only if that is due.
  public void refreshDeleted(Set<UUID> disks, Set<UUID> merges) throws IOException {
    List<JobRow> rows =
        context.read(tx -> merges.stream().flatMap(id -> tx.job(id).stream()).toList());
    Collection<HeldOpen> held = HeldAccounts.of(context, rows).values();
    boolean small =
        held.stream().allMatch(HeldOpen::complete)
            && held.stream().mapToLong(HeldOpen::bytes).sum() < ActiveLayerSwitch.WORTH_A_PAUSE
            && rows.stream()
                    .filter(row -> EndedJobs.postponed(row).isEmpty() || MergedFiles.any(row))
                    .mapToLong(JobRow::freedBytes)
                    .sum()
                < ActiveLayerSwitch.WORTH_A_PAUSE;
    refresh(disks, small ? Set.of() : disks);
  }

  /// Like [#refresh(Set)], but only for the disks that hold enough to justify the pause.
  public void refreshDue(Set<UUID> disks) throws IOException {
    refresh(disks, Set.of());
  }

  /// The disks whose chains these jobs may change. Call it before they run: a flatten moves some to
  /// another family.
  public Set<UUID> disksOfJobs(List<UUID> ids) {
    return context.read(tx -> ids.stream().flatMap(id -> tx.job(id).stream()).toList()).stream()
        .flatMap(job -> jobs.affectedDisks(job).stream())
        .collect(Collectors.toSet());
  }

  private boolean refresh(Set<UUID> disks, Set<UUID> urgent) throws IOException {
    Map<String, VarveException> failures = new LinkedHashMap<>();
    boolean any = refresh(disks, urgent, failures::put);
    if (urgent.isEmpty()) {
      warnOfSaves(disks);
    }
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

  /// Without the hook, a save of a VM that was not refreshed names the merged files.
  private void warnOfSaves(Set<UUID> disks) throws IOException {
    for (RegisteredVm vm : connector.catalog().having(disks)) {
      HostView.Observation seen = vm.hasDefinition() ? connector.view().cached(vm) : null;
      if (seen == null || seen.description().state() == VmState.OFF) {
        continue;
      }
      try (VmSession guest = connector.hypervisor(vm)) {
        for (Map.Entry<VmDisk, ResolvedDisk> disk : seen.disks().entrySet()) {
          if (guest.vm().namesMovedFile(disk.getKey())) {
            context
                .config()
                .progress()
                .warning(
                    ("without Varve's libvirt hook, a save of VM '%s' would name merged files."
                            + " Install the hook (see varve doctor), or run: varve pool collect %s")
                        .formatted(vm.name(), disk.getValue().poolDir().row().name()));
          }
        }
      } catch (VmException e) {
        context.warn("the libvirt hook of VM '%s' was not checked".formatted(vm.name()), e);
      }
    }
  }

  /// Refreshes the disks whose files an adoption has moved, if the VM's saves would name those
  /// files. A failure is only a warning.
  public void refreshAdopted(String vm) {
    try {
      List<Stale> found = new ArrayList<>();
      try (VmSession session = connector.hypervisor(vm)) {
        for (VmDisk device :
            session.vm().state() == VmState.OFF ? List.<VmDisk>of() : session.vm().disks()) {
          ResolvedDisk disk = new OwnFiles(context).disk(device.file());
          if (disk != null
              && disk.poolDir().virtual()
              && disk.poolDir().autoRefresh()
              && session.vm().namesMovedFile(device)) {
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
  public void refreshPools(List<PoolDirectory> pools) throws IOException {
    refresh(disksOf(pools));
  }

  /// Refreshes the disks that hold enough to justify the pause, if their pool allows that.
  ///
  /// @param failed receives each failure
  public void refreshDue(List<PoolDirectory> pools, BiConsumer<String, VarveException> failed)
      throws IOException {
    refresh(disksOf(pools), Set.of(), failed);
  }

  private Set<UUID> disksOf(List<PoolDirectory> pools) {
    return context.read(tx ->
        pools.stream()
            .filter(PoolDirectory::virtual)
            .flatMap(poolDir -> tx.disksOfPool(poolDir.row().id()).stream())
            .map(DiskRow::id)
            .collect(Collectors.toSet()));
  }

  private boolean refresh(
      Set<UUID> disks, Set<UUID> urgent, BiConsumer<String, VarveException> failed)
      throws IOException {
    boolean any = false;
    for (Stale stale :
        disks.isEmpty()
            ? List.<Stale>of()
            : EngineCall.withCachedRows(
                () -> new StaleDisks(context, connector).find(disks, urgent))) {
      try {
        refresh(stale);
        any = true;
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        String what =
            "VM '%s' keeps deleted layers of %s open ('varve pool collect %s' tries again)"
                .formatted(stale.vm(), stale.disk().address(), stale.disk().poolDir().row().name());
        if (isUnfinished(stale) || (!(e instanceof BusyException) && isRunning(stale))) {
          failed.accept(what, Problems.of(e));
        } else {
          context.warn(what, e);
        }
      }
    }
    for (PoolRow pool : poolsOf(disks)) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (context.rows().unavailable(poolDir) == null) {
        releaseRetained(poolDir);
      }
    }
    return any;
  }

  /// Deletes the retained files that no host reads any more.
  private void releaseRetained(PoolDirectory poolDir) throws IOException {
    for (Path file : RetainedLayers.list(poolDir)) {
      if (RetainedLayers.isUnread(file)) {
        context.locks().withAnyFence(poolDir, fence -> fence.delete(file));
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
    DiskRow disk = context.read(tx -> tx.disk(stale.disk().disk().id())).orElse(null);
    return disk != null
        && ImageUse.of(activeFile(new ResolvedDisk(stale.disk().poolDir(), disk))).written();
  }

  private boolean isUnfinished(Stale stale) {
    DiskRow disk = stale.disk().disk();
    return context.read(tx -> tx.intents(disk.pool(), disk.family())).stream()
        .anyMatch(row -> row.verb().equals(ReopenChain.NAME));
  }

  /// Plain QEMU does not report its layers, and is judged by its open files.
  private boolean isStale(VmSession session, VmDisk device, ResolvedDisk disk) throws IOException {
    int counted = session.vm().countedLayers(device);
    return counted == 0 ? heldBytes(disk) > 0 : counted > chain(disk).size();
  }

  private List<LayerRow> chain(ResolvedDisk disk) {
    LayerRow active = Layers.active(context, disk.disk());
    return context.read(tx -> Layers.chain(tx, active));
  }

  private Path activeFile(ResolvedDisk disk) {
    return disk.poolDir().file(Layers.active(context, disk.disk()));
  }

  private long heldBytes(ResolvedDisk disk) throws IOException {
    List<Long> others = new ArrayList<>(ImageUse.holders(activeFile(disk)));
    others.remove(Long.valueOf(ProcessHandle.current().pid()));
    return HeldSpace.ofProcesses(disk.poolDir(), others);
  }

  private void refresh(Stale stale) throws IOException {
    DiskAddress address = DiskAddress.parse(stale.disk().address());
    if (operations.onDisk(address, disk -> reopen(stale.vm(), disk, false))) {
      return;
    }
    JobRow job = ActiveLayerSwitch.jobFor(context, operations.look(address));
    context.write(tx -> tx.insert(job));
    // If the freeze fails, libvirt can still copy the whole layer.
    JobRow ended = jobs.runOrAwait(job.id(), true);
    if (!operations.onDisk(address, disk -> reopen(stale.vm(), disk, true))) {
      throw new BusyException(
          ProblemCode.BUSY,
          Objects.requireNonNullElse(ended.reason(), "QEMU cannot reopen the chain now"),
          "");
    }
  }

  /// Returns false if the disk needs a new active layer first.
  ///
  /// @param anySize copy the active layer even if it is large
  private boolean reopen(String vm, ResolvedDisk disk, boolean anySize) throws IOException {
    Path active = activeFile(disk);
    try (VmSession session = connector.hypervisor(vm)) {
      VmDisk device = VmConnector.disk(session, active).orElse(null);
      if (device == null
          || (!isStale(session, device, disk)
              && heldBytes(disk) == 0
              && !session.vm().namesMovedFile(device))) {
        return true;
      }
      if (session.vm().countedLayers(device) == 0) {
        UUID parent = chain(disk).getFirst().parent();
        return session
            .vm()
            .lookAgain(device, parent == null ? null : PoolDirectory.fileName(parent));
      }
      ReopenChain.requirePossible(session, device.device(), active);
      long free = FreeSpaceGuard.in(context, disk.poolDir().folder()).free();
      if (!anySize && Files.size(active) > Math.min(ActiveLayerSwitch.LARGEST_COPY, free / 2)) {
        return false;
      }
      try {
        new ReopenChain(context, journal, connector).reopen(session, disk, device.device());
      } finally {
        // A copy that was rolled back has added rules too.
        if (!isUnfinished(new Stale(vm, disk))) {
          pruneAccessRules(session);
        }
      }
      return true;
    }
  }

  /// Connects again, because a failed operation has closed the connection.
  private void pruneAccessRules(VmSession used) {
    used.close();
    try (VmSession session = connector.hypervisor(used.name())) {
      VmStorage storage = session.vm().storage();
      if (storage != null) {
        storage.pruneAccessRules();
      }
    } catch (IOException e) {
      context.warn(
          "the access rules of VM '%s' may still list deleted layers".formatted(used.name()), e);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.guard.StartRecords;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStateWriter;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.internal.vm.mirror.DirectRecords;
import io.varve.engine.internal.vm.mirror.MirrorAdoption;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.text.Names;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Registers a libvirt VM, adopts its disks, and takes over libvirt's records of their snapshots.
/// Each part skips what is already done, so a second run completes an interrupted one.
record VmAdoption(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    VmConnector connector,
    VmDisks vmDisks,
    VmsImpl vms,
    DirectRecords records,
    DiskMoves moves,
    VmAdoptSpec spec) {

  Relocation run() throws IOException {
    PoolDirectory poolDir = RelocationsImpl.virtualPool(resolver, spec.pool());
    VmConnector.requireAddress(spec.address());
    RegisteredVm known;
    String name;
    try (VmSession session = connect(spec.address())) {
      Handover.storageOf(session);
      VmIdentity identity = Objects.requireNonNull(session.vm().identity());
      known = registered(identity);
      name = name(known, identity);
    }
    if (known == null) {
      return run(poolDir, name, null);
    }
    moves.recover(poolDir);
    RelocationsImpl.requireFinished(vmDisks, name, spec.dryRun());
    if (records.areAllOf(known)) {
      try (PoolLocks.Held _ =
          spec.dryRun() ? PoolLocks.nothing() : MirrorRelease.lock(context, connector, known)) {
        return run(poolDir, name, connector.catalog().require(name));
      }
    }
    if (known.isMirrored()) {
      Relocation adopted = adoptMirrors(known);
      if (adopted.done()) {
        new StartRecords(context, connector).publish(name);
      }
      return adopted;
    }
    for (ResolvedDisk disk : vmDisks.recordedDisks(known)) {
      operations.drift().requireNone(disk);
    }
    return run(poolDir, name, known);
  }

  private Relocation run(PoolDirectory poolDir, String name, @Nullable RegisteredVm known)
      throws IOException {
    boolean registered = false;
    try (VmScan scan = new VmScan(context, poolDir, spec)) {
      scan(scan, name, known);
      if (spec.dryRun()) {
        return scan.report(name, false);
      }
      if (known != null && known.isMirrored()) {
        records.prepareAdoption(known, spec.pool());
      }
      if (scan.hasPreallocated()) {
        try (VmSession session = connect(name)) {
          scan.freezePreallocated(session);
        }
      } else {
        if (known == null) {
          vms.add(name, spec.address());
          registered = true;
        } else if (!known.isMirrored()) {
          vms.snapshots().writeRecords(name, vmDisks.recordedDisks(known));
        }
        if (!scan.families().isEmpty()) {
          adopt(poolDir, name, scan, scan.families());
        }
        if (known != null && known.isMirrored()) {
          try (VmSession session = connector.hypervisor(name)) {
            records.completeAdoption(known, session);
          }
        }
        finish(name, scan);
        new StartRecords(context, connector).publish(name);
        return scan.report(name, true);
      }
    } catch (IOException | RuntimeException e) {
      if (registered) {
        unregisterIfUnchanged(name, e);
      }
      throw e;
    }
    // The VM has new overlays, so the plan is made again.
    return run(poolDir, name, known);
  }

  /// @param known has no mirrors with data
  private void scan(VmScan scan, String name, @Nullable RegisteredVm known) throws IOException {
    try (VmSession session = connect(name)) {
      if (known != null && known.isMirrored()) {
        scan.replace(records.addresses(known), DirectRecords.excluded(known, session));
      }
      scan.scan(session, vms.snapshots().namesWithoutDisks(name));
      if (known != null && known.isMirrored()) {
        scan.note(records.requireCovered(known, session, scan.excluded()));
      }
    }
  }

  /// Mirrors in another pool move first, once the adoption has passed its checks.
  private Relocation adoptMirrors(RegisteredVm vm) throws IOException {
    MirrorAdoption adoption = new MirrorAdoption(records.mirrors(), vm, spec);
    if (new VmMembership(context)
        .mirrors(vm).values().stream()
            .allMatch(mirror -> mirror.poolDir().row().name().equals(spec.pool()))) {
      return adoption.run();
    }
    Relocation planned = adoption.preview();
    Relocation moved;
    try {
      moved = moves.moveVm(vm.name(), true);
    } catch (RefusedException e) {
      throw new RefusedException(
          e.code(),
          "the mirrors of VM '%s' must move first (varve vm move %s --pool %s), but %s"
              .formatted(vm.name(), vm.name(), spec.pool(), e.reason()),
          e.cure(),
          e);
    }
    Relocation adopted = spec.dryRun() ? planned : adoption.run();
    List<Relocation.Disk> disks = new ArrayList<>();
    for (Relocation.Disk disk : adopted.disks()) {
      String to = spec.pool() + "/" + DiskAddress.parseDisk(disk.to()).disk();
      Relocation.Disk mirror =
          moved.disks().stream().filter(each -> each.to().equals(to)).findFirst().orElse(disk);
      disks.add(
          new Relocation.Disk(
              disk.device(), disk.from(), to, mirror.snapshots(), mirror.copyBytes(), false));
    }
    return new Relocation(
        vm.name(),
        adopted.done(),
        disks,
        adopted.excluded(),
        Stream.concat(adopted.notes().stream(), moved.notes().stream()).toList());
  }

  /// A dry run for a pool that would be created in the directory `parent`.
  Relocation preview(Path parent) throws IOException {
    try (VmSession session = connect(spec.address());
        VmScan scan = new VmScan(context, parent, spec)) {
      Handover.storageOf(session);
      VmIdentity identity = Objects.requireNonNull(session.vm().identity());
      RegisteredVm known = registered(identity);
      String name = name(known, identity);
      scan(scan, name, known);
      return scan.report(name, false);
    }
  }

  /// A record has no identity until its VM has been reached.
  private @Nullable RegisteredVm registered(VmIdentity identity) throws IOException {
    List<RegisteredVm> all = connector.catalog().all();
    return connector
        .registered(spec.address(), identity)
        .or(() ->
            all.stream()
                .filter(entry -> entry.id() == null && entry.guestAddress().equals(spec.address()))
                .findFirst())
        .orElse(null);
  }

  private VmSession connect(String name) throws IOException {
    try {
      return VmConnector.hypervisor(name, spec.address());
    } catch (VmGoneException e) {
      throw new NotFoundException(
          ProblemCode.VM_NOT_FOUND,
          String.valueOf(e.getMessage()),
          "List the domains: virsh list --all");
    }
  }

  private String name(@Nullable RegisteredVm known, VmIdentity identity) throws IOException {
    String wanted = spec.name();
    if (known != null) {
      if (wanted != null && !wanted.equals(known.name())) {
        throw new AlreadyExistsException(
            ProblemCode.VM_EXISTS,
            "the domain is already registered as '%s'".formatted(known.name()),
            "Omit --name.");
      }
      return known.name();
    }
    String name =
        wanted == null
            ? FreeNames.derive(identity.name(), new HashSet<>())
            : Names.check("VM", wanted);
    if (connector.catalog().find(name).isPresent()) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "another VM is registered as '%s'".formatted(name),
          "Choose another name: varve vm adopt DOMAIN --name NAME.");
    }
    return name;
  }

  /// Locks the families one by one, and then adopts.
  private boolean adopt(PoolDirectory poolDir, String name, VmScan scan, List<UUID> unlocked)
      throws IOException {
    if (!unlocked.isEmpty()) {
      List<UUID> rest = unlocked.subList(1, unlocked.size());
      return operations.inPool(
          poolDir, unlocked.getFirst(), () -> adopt(poolDir, name, scan, rest));
    }
    scan.requireBases(journal);
    try (VmSession session = connector.hypervisor(name)) {
      new AdoptVmDisks(context, journal, connector).adopt(poolDir, session, scan);
    }
    return true;
  }

  private void finish(String name, VmScan scan) throws IOException {
    Map<String, ResolvedDisk> disks = new LinkedHashMap<>();
    try (VmSession session = connector.hypervisor(name)) {
      vmDisks.recordDisks(vmDisks.read(session));
      for (VmDisk device : session.vm().disks()) {
        ResolvedDisk found = new OwnFiles(context).disk(device.file());
        if (found != null) {
          disks.put(device.device(), found);
        }
      }
    }
    operations.onDisks(
        disks.values().stream().map(disk -> DiskAddress.parse(disk.address())).toList(),
        _ -> {
          try (VmSession session = connector.hypervisor(name)) {
            new ForeignSnapshots(Handover.storageOf(session).snapshots())
                .takeOver(context, session, disks);
            saveState(session, scan, disks);
          }
          vms.snapshots().writeRecords(name, List.copyOf(disks.values()));
          return true;
        });
  }

  /// Makes `@adopted` a VM snapshot, if one switch has taken it on all disks. That of a disk that
  /// is adopted later shows no state of the other disks, and is a snapshot of that disk alone.
  private void saveState(VmSession session, VmScan scan, Map<String, ResolvedDisk> disks)
      throws IOException {
    List<VmDiskPlan> plans = scan.items().stream().map(VmScan.Item::plan).toList();
    if (plans.isEmpty()
        || plans.size() != disks.size()
        || plans.stream().anyMatch(VmDiskPlan::mirrored)) {
      return;
    }
    ResolvedDisk first = disks.values().iterator().next();
    List<StateRecord.Member> members =
        plans.stream()
            .map(plan ->
                new StateRecord.Member(
                    first.disk().pool(), plan.disk(), adopted(plan).snapshotId(), plan.device()))
            .toList();
    VmDiskPlan.Frozen snapshot = adopted(plans.getFirst());
    Consistency level = scan.isRunning() ? Consistency.CRASH : Consistency.OFF;
    StateRecord record =
        new StateRecord(
            context.newId(),
            session.name(),
            snapshot.snapshot(),
            snapshot.when(),
            level,
            null,
            session.vm().program(),
            members,
            List.of(),
            connector.catalog().id(session.name()).orElse(null));
    VmStateWriter state =
        VmStateWriter.begin(
            StateFolder.of(context, first.poolDir())
                .stagedIn(Fence.of(first.poolDir(), first.disk().family())),
            record,
            session.vm(),
            true,
            first.poolDir().file(Layers.active(context, first.disk())));
    state.seal(level, session.vm()::files);
    state.complete();
    state.troubles().forEach(context.config().progress()::warning);
  }

  private static VmDiskPlan.Frozen adopted(VmDiskPlan plan) {
    return plan.layer(Objects.requireNonNull(plan.parent()));
  }

  /// Recovery needs the registration, and so does a VM that already has a disk in the pool.
  private void unregisterIfUnchanged(String name, Exception failure) {
    try {
      if (vms.show(name).disks().stream().allMatch(disk -> disk.disk() == null)) {
        vms.remove(name);
      }
    } catch (VarveException e) {
      failure.addSuppressed(e);
    }
  }
}

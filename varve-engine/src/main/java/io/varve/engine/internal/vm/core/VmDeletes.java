// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.core.DisksImpl;
import io.varve.engine.internal.disk.snapshot.Holds;
import io.varve.engine.internal.disk.snapshot.SnapshotDeletes;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
import io.varve.engine.internal.disk.snapshot.compute.DeleteInside;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmSnapshot.Member;
import io.varve.engine.internal.vm.mirror.InPlaceDriver;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.view.NameWithId;
import io.varve.engine.view.VmTrash;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Deletes VMs and VM snapshots, by applying `disk delete` or `snapshot delete` to each disk.
public record VmDeletes(
    Context context,
    Resolver resolver,
    OperationRunner operations,
    VmConnector connector,
    DeleteInside deleteInside,
    SnapshotDeletes snapshotDeletes,
    ServedFiles servedFiles,
    DisksImpl diskOperations,
    VmDisks disks,
    VmSnapshots states,
    VmProtection protection,
    VmSnapshotter snapshotter) {

  Map<DiskAddress, DeletePreview> previewState(String vm, String snapshot) throws IOException {
    Map<DiskAddress, DeletePreview> previews = new LinkedHashMap<>();
    for (Member member : states.require(vm, disks.look(vm).found(), snapshot).members()) {
      requireNotHeld(vm, member);
      previews.put(member.address().diskOnly(), snapshotDeletes.preview(List.of(member.address())));
    }
    return previews;
  }

  /// Unlike the check of each disk, it names the VM's snapshot in the fix.
  private void requireNotHeld(String vm, Member member) {
    List<SnapshotRow> rows =
        context.read(tx -> tx.snapshots(member.disk().disk().id())).stream()
            .filter(row -> row.id().equals(member.id()) && row.kind() == SnapshotKind.STORAGE)
            .toList();
    Holds.requireFree(context, member.disk(), rows, vm);
  }

  /// Checks the holds of users on the VM's snapshots. The delete releases those of replicas.
  private void requireNoneHeld(String vm, List<ResolvedDisk> own) throws IOException {
    for (ResolvedDisk disk : own) {
      for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.disk().id()))) {
        if (context
            .read(tx -> tx.hold(row.id()))
            .filter(hold -> !hold.holder().startsWith(Holds.REPLICA))
            .isPresent()) {
          states.find(vm, own, row.name()).stream()
              .flatMap(snapshot -> snapshot.members().stream())
              .filter(member -> member.id().equals(row.id()))
              .forEach(member -> requireNotHeld(vm, member));
        }
      }
    }
  }

  /// Deletes the members of a snapshot that still exist, also on disks that have left the VM.
  Map<DiskAddress, DeleteOutcome> deleteState(String vm, String snapshot, @Nullable Duration grace)
      throws IOException {
    return deleteState(vm, snapshot, grace, _ -> true);
  }

  /// @param condition is checked under the locks; nothing is deleted unless it holds
  Map<DiskAddress, DeleteOutcome> deleteState(
      String vm, String snapshot, @Nullable Duration grace, Predicate<List<Member>> condition)
      throws IOException {
    if (grace != null) {
      SnapshotTrash.requirePossible(grace);
    }
    Machine machine = disks.of(vm);
    Set<DiskAddress> locked = new LinkedHashSet<>(machine.addresses());
    states.find(vm, machine.found(), snapshot).stream()
        .flatMap(found -> found.members().stream())
        .forEach(member -> locked.add(member.address().diskOnly()));
    return operations
        .includingMirrors()
        .onDisks(
            List.copyOf(locked),
            all -> {
              List<Member> members = states.require(vm, disks.found(machine), snapshot).members();
              if (!condition.test(members)) {
                return Map.of();
              }
              Map<DiskAddress, ResolvedDisk> attached = new LinkedHashMap<>();
              for (Member member : members) {
                if (!member.isOn(all)) {
                  throw NameWithId.replaced(
                      ProblemCode.SNAPSHOT_NOT_FOUND, "snapshot '%s@%s'".formatted(vm, snapshot));
                }
                requireNotHeld(vm, member);
                snapshotDeletes.requireDeletable(member.disk(), List.of(member.address()), grace);
                if (member.isOn(machine.found())) {
                  attached.put(member.address().diskOnly(), member.disk());
                }
              }
              Map<DiskAddress, DeleteOutcome> outcomes =
                  deleteFromAllImages(vm, attached, snapshot);
              for (Member member : members) {
                DiskAddress disk = member.address().diskOnly();
                if (!outcomes.containsKey(disk)) {
                  outcomes.put(
                      disk,
                      snapshotDeletes.delete(member.disk(), List.of(member.address()), grace));
                }
              }
              return outcomes;
            });
  }

  /// Asks a running VM to delete the snapshot, if its hypervisor can only delete it from all images
  /// at once. An empty result means that nothing was done.
  private Map<DiskAddress, DeleteOutcome> deleteFromAllImages(
      String vm, Map<DiskAddress, ResolvedDisk> disks, String snapshot) throws IOException {
    Map<DiskAddress, DeleteOutcome> outcomes = new LinkedHashMap<>();
    if (disks.isEmpty()
        || !new SnapshotKinds(context).isCompute(List.copyOf(disks.values()), snapshot)) {
      return outcomes;
    }
    try (VmSession session = connector.writer(vm)) {
      if (session.vm().state() == VmState.OFF || !session.vm().inside().deletesFromAll()) {
        return outcomes;
      }
      List<LiveDisk> live = new ArrayList<>();
      List<InternalSnapshot> snapshots = new ArrayList<>();
      for (Map.Entry<DiskAddress, ResolvedDisk> disk : disks.entrySet()) {
        live.add(LiveDisk.of(context, session, disk.getValue()));
        snapshots.add(snapshotDeletes.internal(disk.getValue(), disk.getKey().at(snapshot)));
      }
      List<DeleteOutcome> deleted = deleteInside.delete(session, live, snapshots);
      for (LiveDisk disk : live) {
        new VmStates(context).sweep(disk.found().disk().family());
      }
      int next = 0;
      for (DiskAddress disk : disks.keySet()) {
        outcomes.put(disk, deleted.get(next++));
      }
      return outcomes;
    } catch (VmGoneException _) {
      return outcomes;
    }
  }

  Map<DiskAddress, DeletePreview> preview(String vm, boolean force) throws IOException {
    connector.catalog().requireListed(vm);
    Map<DiskAddress, DeletePreview> previews = new LinkedHashMap<>();
    List<ResolvedDisk> own = disksOf(connector.catalog().require(vm), force);
    requireNoneHeld(vm, own);
    for (ResolvedDisk disk : own) {
      DiskAddress address = DiskAddress.parse(disk.address());
      previews.put(address, preview(address));
    }
    return previews;
  }

  VmTrash.Plan plan(String vm, VmDeleteSpec spec) throws IOException {
    connector.catalog().requireListed(vm);
    RegisteredVm entry = connector.catalog().require(vm);
    return new VmDeletePlanner(this, entry, disksOf(entry, spec.force()), spec).plan();
  }

  /// A disk that cannot be read can still be deleted.
  private DeletePreview preview(DiskAddress disk) {
    try {
      return diskOperations.previewDeleteWithVm(disk);
    } catch (DamagedException e) {
      String note = "the space it frees is unknown: " + e.reason();
      return new DeletePreview(List.of(), 0, 0, 0, 0, List.of(), List.of(), List.of(note));
    }
  }

  /// Ends the protection. Deletes the disks, then the definition and the files that Varve created,
  /// and the VM's record last, so that an interrupted delete can be repeated.
  VmTrash.Result delete(String vm, VmDeleteSpec spec) throws IOException {
    if (spec.grace() != null) {
      SnapshotTrash.requirePossible(spec.grace());
    }
    connector.catalog().requireListed(vm);
    RegisteredVm entry = connector.catalog().require(vm);
    try (PoolLocks.Held _ =
        entry.isMirrored() ? MirrorRelease.lock(context, connector, entry) : PoolLocks.nothing()) {
      return delete(entry, spec);
    }
  }

  private VmTrash.Result delete(RegisteredVm entry, VmDeleteSpec spec) throws IOException {
    String vm = entry.name();
    disks.settle(vm);
    disks.recordedDisks(entry).forEach(this::recover);
    for (ResolvedDisk disk : disks.recordedDisks(entry)) {
      operations.drift().requireNoOverlay(disk);
    }
    List<ResolvedDisk> own = disksOf(entry, spec.force());
    requireNoneHeld(vm, own);
    for (ResolvedDisk disk : own) {
      requireNotShared(vm, disk);
      diskOperations.requireGrace(disk, spec.grace());
    }
    if (spec.force() && !entry.isMirrored()) {
      powerOff(vm, own);
    }
    for (ResolvedDisk disk : own) {
      requireUnused(vm, disk);
      diskOperations.requireDeletableWithVm(disk);
    }
    operations.requireNoGuest(own);
    if (spec.undefine()) {
      entry.requireOwned("undefine it");
      requireDefinition(vm);
      if (own.isEmpty() && !disks.recordedDisks(entry).isEmpty()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the domain of VM '%s' has none of its disks, and may be another VM".formatted(vm),
            "Omit --undefine.");
      }
    }
    for (ResolvedDisk disk : own) {
      diskOperations.deleteDisk().requireNoOtherReaders(disk);
    }
    if (!entry.isMirrored() && !own.isEmpty() && entry.vmId() == null) {
      // This gives it an id, by which it is recovered.
      connector.catalog().recordDisks(vm, own.stream().map(ResolvedDisk::address).toList());
    }
    VmDeletePlanner planner = new VmDeletePlanner(this, connector.catalog().require(vm), own, spec);
    planner.save();
    VmTrash.Plan plan = planner.plan();
    if (entry.isMirrored()) {
      MirrorRelease.cleanDomain(context, connector, entry);
      MirrorRelease.unmark(context, own);
    }
    protection.end(vm, own);
    Map<DiskAddress, DeleteOutcome> outcomes = new LinkedHashMap<>();
    for (ResolvedDisk disk : own) {
      DiskAddress address = DiskAddress.parse(disk.address());
      Duration grace = planner.grace(disk);
      if (entry.isMirrored()) {
        grace = InPlaceDriver.of(entry).grace(context, disk, grace);
      }
      outcomes.put(address, diskOperations.delete(address, true, grace));
    }
    if (plan.undefines()) {
      undefine(vm, !plan.files().isEmpty());
    }
    for (Path file : connector.catalog().paths().createdFiles(vm)) {
      if (!Files.exists(file) || !ImageUse.of(file).read()) {
        Files.deleteIfExists(file);
      }
    }
    connector.catalog().forget(vm);
    return new VmTrash.Result(plan, outcomes);
  }

  private void powerOff(String vm, List<ResolvedDisk> own) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      if (session.vm().state() == VmState.OFF) {
        if (session.vm().managedSave() != null) {
          VmConnector.factory(connector.catalog().require(vm).guestAddress()).discardManagedSave();
        }
        return;
      }
    } catch (VmGoneException _) {
      // Plain QEMU that is off, or a domain that was undefined.
      return;
    }
    ColdRevert.powerOff(connector, vm, own, new ArrayList<>());
    connector.view().invalidate(vm);
  }

  /// Completes an interrupted delete of the disk, whose files the VM's definition may no longer
  /// find.
  private void recover(ResolvedDisk found) {
    DiskRow disk = found.disk();
    if (context.read(tx -> tx.intents(disk.pool(), disk.family())).isEmpty()) {
      return;
    }
    try {
      // Taking the lock recovers the family's intents.
      operations.includingMirrors().onDisk(DiskAddress.parse(found.address()), _ -> true);
    } catch (NotFoundException e) {
      if (context.read(tx -> tx.disk(disk.id())).isPresent()) {
        throw e;
      }
    }
  }

  private void undefine(String vm, boolean keepFirmware) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      StoredVm stored = session.vm().stored();
      if (stored != null && keepFirmware) {
        stored.undefine();
      } else if (stored != null) {
        stored.delete();
      }
    } catch (VmGoneException _) {
      // Another program has undefined it meanwhile.
    }
  }

  private void requireDefinition(String vm) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      if (session.vm().stored() == null) {
        throw noDefinition(vm);
      }
    } catch (VmGoneException e) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "there is no stored definition of VM '%s': %s".formatted(vm, e.getMessage()),
          "Omit --undefine.");
    }
  }

  private static RefusedException noDefinition(String vm) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "there is no stored definition of VM '" + vm + "'",
        "Omit --undefine.");
  }

  /// Returns the writable pool disks of a VM. Unless forced, refuses a VM that is running or has a
  /// managed save.
  List<ResolvedDisk> disksOf(RegisteredVm entry, boolean force) throws IOException {
    if (entry.isMirrored()) {
      // The VM does not use its mirrors, so it may keep running.
      connector.catalog().requireComplete(entry.name());
      // The former ones first, because the others link them to the VM.
      return Stream.concat(
              new VmMembership(context).formerMirrors(entry).stream(),
              disks.recordedDisks(entry).stream())
          .toList();
    }
    List<ResolvedDisk> own = new ArrayList<>();
    try (VmSession session = connector.hypervisor(entry.name())) {
      if (!force && session.vm().state() != VmState.OFF) {
        throw new RefusedException(
            ProblemCode.VM_RUNS,
            "VM '" + entry.name() + "' is running",
            "Shut it down first, or add --force to power it off.");
      }
      ManagedSave saved = session.vm().managedSave();
      if (saved != null && !force) {
        throw Machine.savedRefusal(entry.name(), saved, "the contents of its disks");
      }
      for (VmDisk disk : servedFiles.withLocal(session.vm())) {
        ResolvedDisk found = disk.writable() ? diskOf(disk) : null;
        if (found != null) {
          own.add(found);
          continue;
        }
        if (disk.writable()) {
          connector.catalog().requirePools(entry.name());
        }
        if (disk.writable() && Files.exists(disk.file()) && !disks.isDeleted(disk)) {
          disks.requireOutside(entry.name(), disk);
        }
      }
      return own;
    } catch (VmGoneException _) {
      connector.catalog().requireComplete(entry.name());
      return disks.recordedDisks(entry);
    }
  }

  /// Also finds a disk whose active layer is missing.
  private @Nullable ResolvedDisk diskOf(VmDisk device) throws IOException {
    if (!Files.notExists(device.file())) {
      return disks.disk(device);
    }
    ResolvedDisk owner = new OwnFiles(context).diskOfLayer(device.file());
    return owner != null
            && PoolDirectory.layerOf(device.file()).equals(Optional.of(owner.disk().activeLayer()))
        ? owner
        : null;
  }

  /// A clone that an earlier version defined may have a disk of its original.
  private void requireNotShared(String vm, ResolvedDisk disk) throws IOException {
    VmCatalog catalog = connector.catalog();
    for (RegisteredVm other : catalog.all()) {
      if (!other.name().equals(vm) && catalog.had(other, disk.disk().id()) && has(other, disk)) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "disk '%s' is also a disk of VM '%s'".formatted(disk.address(), other.name()),
            "Remove the disk from one of the two VMs with virsh edit, then retry.");
      }
    }
  }

  private boolean has(RegisteredVm vm, ResolvedDisk disk) throws IOException {
    try (VmSession session = connector.hypervisor(vm.name())) {
      for (VmDisk each : servedFiles.withLocal(session.vm())) {
        ResolvedDisk found = diskOf(each);
        if (found != null && found.disk().id().equals(disk.disk().id())) {
          return true;
        }
      }
      return false;
    } catch (VmGoneException _) {
      // Without a definition or a process, it has no disks.
      return false;
    }
  }

  private void requireUnused(String vm, ResolvedDisk disk) throws IOException {
    Path file = disk.poolDir().file(Layers.active(context, disk.disk()));
    if (Files.exists(file) && ImageUse.of(file).read()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "disk '" + disk.address() + "' of VM '" + vm + "' is in use, though the VM is off",
          "Stop the program that has " + file + " open, then retry.");
    }
  }
}

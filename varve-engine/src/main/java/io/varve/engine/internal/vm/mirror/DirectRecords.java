// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.text.Names;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.StoredExclusions;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmDisk;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Exchanges the records of a VM's direct backups for disks in a pool, and back. The VM keeps its
/// id, and with that its schedule, its destinations and its backups.
///
/// The VM's record changes last, so that an interrupted exchange is repeated.
public record DirectRecords(MirrorDisks mirrors, VmProtection protection) {
  private Context context() {
    return mirrors.context();
  }

  private VmCatalog catalog() {
    return mirrors.connector().catalog();
  }

  /// True for a VM with direct backups, unless it still has snapshots from its time with mirrors.
  public boolean areAllOf(RegisteredVm vm) throws IOException {
    return vm.isMirrored() && !InPlaceDriver.of(vm).isAdoptedThroughMirrors(mirrors, vm);
  }

  /// The addresses of the records, whose names the adopted disks get.
  public Set<String> addresses(RegisteredVm vm) throws IOException {
    return mirrors.of(vm.name()).values().stream()
        .map(ResolvedDisk::address)
        .collect(Collectors.toSet());
  }

  /// The devices whose disks the VM's backups leave out on purpose.
  public static List<String> excluded(RegisteredVm vm, VmSession session) throws IOException {
    return session.vm().backup().sources().stream()
        .filter(Objects.requireNonNull(vm.mirrors())::excludes)
        .map(VmBackup.Source::device)
        .toList();
  }

  /// Refuses an adoption after which the backups would lack a disk.
  ///
  /// @param leftOut the devices that it does not adopt
  /// @return a note for each read-only disk or medium that they will lack
  public List<String> requireCovered(RegisteredVm vm, VmSession session, List<ExcludedDisk> leftOut)
      throws IOException {
    List<String> notes = new ArrayList<>();
    for (ResolvedDisk record : mirrors.of(vm.name()).values()) {
      RestoreRow.requireComplete(context(), record.disk());
    }
    for (VmBackup.Source source :
        mirrors.selection().backedUp(session, Objects.requireNonNull(vm.mirrors()))) {
      for (ExcludedDisk disk : leftOut) {
        if (!disk.device().equals(source.device())) {
          continue;
        }
        if (source.kind() == VmBackup.Kind.DISK) {
          throw new RefusedException(
              ProblemCode.IMPORT_REFUSED,
              "the backups of VM '%s' have %s, and would lack it after an adoption (%s)"
                  .formatted(vm.name(), disk.device(), disk.source()),
              "To leave it out of the backups too: varve vm protect %s --exclude %s"
                  .formatted(vm.name(), ShellWord.of(disk.device())));
        }
        notes.add("%s is read-only, so later backups lack it".formatted(disk.device()));
      }
    }
    return notes;
  }

  /// Removes the change tracking from the domain, and frees the names of the records in a pool.
  public void prepareAdoption(RegisteredVm vm, String pool) throws IOException {
    MirrorRelease.cleanDomain(context(), mirrors.connector(), vm);
    for (ResolvedDisk record : mirrors.of(vm.name()).values()) {
      String name = Names.withSuffix(vm.name(), "-%.8s".formatted(record.disk().id()));
      if (record.poolDir().row().name().equals(pool) && !name.equals(record.disk().name())) {
        mirrors.disks().rename(DiskAddress.parseDisk(record.address()), name);
      }
    }
  }

  /// Makes the disks that the domain has in pools the VM's own. The caller holds the lock of
  /// [MirrorRelease#lock].
  public void completeAdoption(RegisteredVm vm, VmSession session) throws IOException {
    Map<String, ResolvedDisk> disks = disksInPools(session);
    Map<String, ResolvedDisk> records = mirrors.of(vm.name());
    for (Map.Entry<String, ResolvedDisk> each : disks.entrySet()) {
      ResolvedDisk record = recordOf(each.getKey(), each.getValue(), records);
      if (record != null) {
        protection.passOn(vm.name(), record, each.getValue());
      }
    }
    List<Mirrors.Exclusion> excluded =
        Objects.requireNonNull(vm.mirrors()).boundTo(session.vm().backup().sources()).exclude();
    if (!excluded.isEmpty()) {
      new StoredExclusions(context().config().home(), Objects.requireNonNull(vm.vmId()))
          .write(excluded.stream().filter(each -> each.source() != null).toList());
    }
    // The record of a detached disk stays until its removal is accepted.
    Set<UUID> detached = new VmMembership(context()).detached(vm.name()).keySet();
    for (ResolvedDisk record : mirrors.all(vm.name()).reversed()) {
      if (!detached.contains(record.disk().id())) {
        context().step("vm-adopt", "record");
        mirrors
            .operations()
            .onDisk(DiskAddress.parseDisk(record.address()), mirrors.disks().deleteDisk()::delete);
      }
    }
    context().step("vm-adopt", "placement");
    catalog()
        .publisher()
        .changePlacement(
            vm.name(), null, disks.values().stream().map(ResolvedDisk::address).toList());
  }

  /// The disk may have got another device since the last backup.
  private @Nullable ResolvedDisk recordOf(
      String device, ResolvedDisk disk, Map<String, ResolvedDisk> records) {
    List<String> files =
        FormerFiles.of(context(), disk.disk()).stream().map(Path::toString).toList();
    return records.values().stream()
        .filter(each -> !files.isEmpty() && files.getFirst().equals(mirrors.row(each).source()))
        .findFirst()
        .orElse(records.get(device));
  }

  private Map<String, ResolvedDisk> disksInPools(VmSession session) throws IOException {
    Map<String, ResolvedDisk> disks = new LinkedHashMap<>();
    for (VmDisk device : session.vm().disks()) {
      ResolvedDisk found = device.writable() ? new OwnFiles(context()).disk(device.file()) : null;
      if (found != null) {
        disks.put(device.device(), found);
      }
    }
    return disks;
  }

  /// True if all disks of its backups are in pools by now, as after an interrupted adoption.
  boolean isAdopted(RegisteredVm vm, VmSession session) throws IOException {
    if (!areAllOf(vm)) {
      return false;
    }
    Set<String> inPools = disksInPools(session).keySet();
    return !inPools.isEmpty()
        && mirrors.selection().backedUp(session, Objects.requireNonNull(vm.mirrors())).stream()
            .allMatch(each -> each.kind() != VmBackup.Kind.DISK || inPools.contains(each.device()));
  }

  /// Creates the records of a released VM, which continue the backups of its former disks.
  ///
  /// @param former by device
  /// @return their addresses
  public List<String> create(
      VmSession session, Mirrors.Settings settings, Map<String, ResolvedDisk> former)
      throws IOException {
    List<Mirrors.Disk> planned =
        mirrors.plan(session, settings, mirrors.selection().select(session, settings, _ -> false));
    mirrors.createMissing(session, planned, true);
    for (Mirrors.Disk each : planned) {
      ResolvedDisk disk = former.get(each.device());
      if (disk != null) {
        protection.passOn(
            session.name(),
            disk,
            new Resolver(context()).disk(DiskAddress.parseDisk(each.mirror())));
      }
    }
    return planned.stream().map(Mirrors.Disk::mirror).toList();
  }
}

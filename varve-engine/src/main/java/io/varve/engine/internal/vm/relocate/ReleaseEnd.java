// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.DirectRecords;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.ReleaseSpec;
import io.varve.engine.vm.VmDisk;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/// What follows once a released VM is on its new files: it gets direct backups or is unregistered,
/// and its former disks stay or are deleted. The VM's record changes last, so that an interrupted
/// release can be repeated.
record ReleaseEnd(DirectRecords records, VmDisks vmDisks, ReleaseSpec spec) {
  private Context context() {
    return records.mirrors().context();
  }

  private VmConnector connector() {
    return records.mirrors().connector();
  }

  /// Refuses disks that could not be deleted.
  void check(Collection<ResolvedDisk> disks) throws IOException {
    for (ResolvedDisk disk : spec.deleteDisks() ? disks : List.<ResolvedDisk>of()) {
      records.mirrors().disks().requireDeletableWithVm(disk);
      records.mirrors().disks().deleteDisk().requireNoOtherReaders(disk);
      for (String other : new VmMembership(context()).vmsOf(disk.disk().id())) {
        if (!other.equals(spec.vm())) {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "disk '%s' is also a disk of VM '%s'".formatted(disk.address(), other),
              "Omit --delete-snapshots.");
        }
      }
    }
  }

  /// @param released the disks that this call has switched, by device
  /// @param excluded the devices that stay in the pools
  /// @return the notes
  List<String> run(Map<String, ResolvedDisk> released, List<ExcludedDisk> excluded, boolean dryRun)
      throws IOException {
    String vm = spec.vm();
    VmProtection protection = records.protection();
    Map<String, ResolvedDisk> former = withEarlier(released);
    List<ResolvedDisk> disks = List.copyOf(former.values());
    // Another disk that has left the domain may have no copy.
    List<ResolvedDisk> deleted =
        disks.stream()
            .filter(disk -> isMoved(disk) || (spec.deleteDisks() && released.containsValue(disk)))
            .toList();
    Mirrors.Settings direct =
        excluded.stream().anyMatch(ExcludedDisk::writable) ? null : spec.direct();
    List<String> notes = describe(disks, deleted, direct != null);
    if (dryRun) {
      return notes;
    }
    List<String> created = List.of();
    if (direct == null) {
      protection.end(vm, disks);
    } else {
      try (VmSession session = connector().hypervisor(vm)) {
        created = records.create(session, direct, former);
      }
      protection.endReplication(vm, disks);
    }
    for (ResolvedDisk disk : deleted) {
      context().step("vm-release", "delete");
      records.mirrors().disks().delete(DiskAddress.parseDisk(disk.address()), true, Duration.ZERO);
    }
    context().step("vm-release", "placement");
    if (direct == null) {
      connector().catalog().forget(vm);
    } else {
      // The domain may be on the path that it had before its adoption.
      connector().catalog().paths().setStartRecord(vm, null);
      connector().catalog().publisher().changePlacement(vm, direct, created);
    }
    return notes;
  }

  /// Adds the disks that an interrupted release has switched.
  private Map<String, ResolvedDisk> withEarlier(Map<String, ResolvedDisk> released)
      throws IOException {
    Map<String, ResolvedDisk> all = new LinkedHashMap<>(released);
    RegisteredVm vm = connector().catalog().require(spec.vm());
    Set<UUID> known = new HashSet<>();
    released.values().forEach(disk -> known.add(disk.disk().id()));
    try (VmSession session = connector().hypervisor(vm)) {
      for (VmDisk device : session.vm().disks()) {
        Optional.ofNullable(vmDisks.disk(device)).ifPresent(disk -> known.add(disk.disk().id()));
      }
    }
    for (ResolvedDisk disk : vmDisks.recordedDisks(vm)) {
      if (!known.contains(disk.disk().id())) {
        String device = vm.drifts(context()).lastDevice(disk);
        all.put(device.isEmpty() || all.containsKey(device) ? disk.address() : device, disk);
      }
    }
    return all;
  }

  /// True if the disk's only file has left the pool.
  private boolean isMoved(ResolvedDisk found) {
    List<LayerRow> layers = context().read(tx -> tx.layersOfFamily(found.disk().family()));
    return spec.deleteDisks()
        && layers.size() == 1
        && Files.notExists(found.poolDir().file(layers.getFirst()));
  }

  private List<String> describe(
      List<ResolvedDisk> disks, List<ResolvedDisk> deleted, boolean continues) throws IOException {
    List<String> notes = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      notes.add(
          (deleted.contains(disk)
                  ? "this deletes %s with its snapshots"
                  : "%s stays in its pool. To delete it: varve disk delete %<s --with-snapshots")
              .formatted(disk.address()));
    }
    List<String> parts = new ArrayList<>(records.protection().parts(spec.vm(), disks));
    if (continues) {
      List<String> repositories =
          records.protection().destinations(spec.vm()).stream()
              .filter(to -> Destination.repositoryIn(to).isPresent())
              .toList();
      parts.removeAll(records.protection().keptParts(spec.vm()));
      notes.add(
          "its backups to %s continue. To end them: varve vm protect %s --off"
              .formatted(String.join(", ", repositories), spec.vm()));
    }
    if (!parts.isEmpty()) {
      notes.add(
          "this ends %s%s. Replicas and backups stay"
              .formatted(continues ? "" : "its protection: ", String.join(", ", parts)));
    }
    return notes;
  }
}

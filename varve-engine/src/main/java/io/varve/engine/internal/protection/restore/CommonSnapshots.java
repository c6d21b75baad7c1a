// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.diff.CopyOfSnapshot;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaSnapshot;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Finds the disks that a VM had on this host before it ran elsewhere, by the snapshots that they
/// share with its replicas. Either side may have been renamed since.
final class CommonSnapshots implements DiskOwner {
  private final Context context;
  private final EngineServices services;
  private final VmConnector connector;
  private final OperationRunner operations;
  private final Restores.Spec spec;
  private final PoolDirectory poolDir;
  private final ReplicaInventory inventory;
  private final RestorePoint point;

  /// The selected disks, with their names on this host.
  private final List<Restores.Disk> disks = new ArrayList<>();

  /// Those that were found here.
  private final List<DiskAddress> existing = new ArrayList<>();

  /// The snapshots here, by the ids of their replicas.
  private final Map<UUID, SnapshotRow> common = new HashMap<>();

  private final @Nullable String address;
  private @Nullable VmView vm;

  CommonSnapshots(RestoreDependencies dependencies, Restores.Spec spec, ReplicaInventory inventory)
      throws IOException {
    this.context = dependencies.context();
    this.services = dependencies.services();
    this.connector = dependencies.connector();
    this.operations = dependencies.replication().operations();
    this.spec = spec;
    this.poolDir = dependencies.replication().resolver().pool(spec.pool());
    this.inventory = inventory;
    this.point = RestorePoint.select(inventory, spec, null);
    findDisks();
    requireOff();
    this.address = spec.mode() == Restores.Mode.DISKS_ONLY ? null : domain();
  }

  /// The selected snapshot on these disks, with the snapshots that they lack.
  RestorePoint point() {
    return new RestorePoint(
        point.vm(),
        point.name(),
        point.taken(),
        point.state(),
        disks,
        missing().stream().map(ReplicaSnapshot::name).distinct().toList(),
        point.warnings());
  }

  /// Makes a fetch copy only what the disks lack of the selected branch.
  void limit(TreeFetch tree) {
    common.forEach(tree::reuse);
    List<ReplicaSnapshot> missing = missing();
    disks.stream()
        .flatMap(disk -> inventory.disk(disk.replica()).orElseThrow().snapshots().stream())
        .filter(each -> !missing.contains(each))
        .forEach(each -> tree.skip(each.id()));
  }

  @Override
  public @Nullable String name() {
    return vm == null ? null : vm.name();
  }

  @Override
  public @Nullable String address() {
    return address;
  }

  @Override
  public List<DiskAddress> disks() {
    return vm == null ? List.of() : List.copyOf(disksOf(vm));
  }

  @Override
  public boolean had(ResolvedDisk disk) {
    return existing.contains(DiskAddress.parseDisk(disk.address()));
  }

  private DiskAddress addressOf(Restores.Disk disk) {
    return DiskAddress.disk(poolDir.row().name(), disk.name());
  }

  private void findDisks() throws IOException {
    Map<DiskRow, Map<UUID, SnapshotRow>> local = localSnapshots();
    for (Restores.Disk disk : point.disks()) {
      List<ReplicaSnapshot> theirs = inventory.disk(disk.replica()).orElseThrow().snapshots();
      List<Map.Entry<DiskRow, Map<UUID, SnapshotRow>>> related =
          local.entrySet().stream()
              .filter(each ->
                  theirs.stream()
                      .map(ReplicaSnapshot::origin)
                      .anyMatch(each.getValue()::containsKey))
              .toList();
      Map.Entry<DiskRow, Map<UUID, SnapshotRow>> found =
          related.stream()
              .filter(each -> related.size() == 1 || each.getKey().name().equals(disk.name()))
              .findFirst()
              .orElse(null);
      if (found == null) {
        requireNew(disk, related.size());
        disks.add(disk);
        continue;
      }
      RestoreRow.requireComplete(context, found.getKey());
      operations.requireWritable(new ResolvedDisk(poolDir, found.getKey()));
      disks.add(
          new Restores.Disk(
              disk.device(), disk.replica(), disk.snapshot(), disk.size(), found.getKey().name()));
      existing.add(addressOf(disks.getLast()));
      for (ReplicaSnapshot each : theirs) {
        SnapshotRow own = found.getValue().get(each.origin());
        if (own != null) {
          common.put(each.id(), own);
        }
      }
    }
    if (existing.isEmpty()) {
      throw new RefusedException(
          ProblemCode.NOT_THE_BASE,
          "no disk in pool '%s' has a snapshot in common with %s/%s"
              .formatted(spec.pool(), spec.source(), spec.vm()),
          "Name the pool that has the VM's disks, or restore without --failback.");
    }
  }

  private void requireNew(Restores.Disk disk, int related) {
    if (related > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "%d disks have snapshots of the replica '%s'".formatted(related, disk.replica()),
          "Rename the right one to '%s'.".formatted(disk.name()));
    }
    if (context.read(tx -> tx.disk(poolDir.row().id(), disk.name())).isPresent()) {
      throw new RefusedException(
          ProblemCode.NOT_THE_BASE,
          "%s has no snapshot in common with the replica '%s'"
              .formatted(addressOf(disk), disk.replica()),
          "Restore the VM into another pool, without --failback.");
    }
  }

  /// The snapshots of the pool's disks by their ids and origins, without replicas. A copy has the
  /// origins of its original, so it counts only if it has sent to a selected replica itself.
  private Map<DiskRow, Map<UUID, SnapshotRow>> localSnapshots() throws IOException {
    Set<UUID> origins =
        point.disks().stream()
            .flatMap(disk -> inventory.disk(disk.replica()).orElseThrow().snapshots().stream())
            .map(ReplicaSnapshot::origin)
            .collect(Collectors.toSet());
    Map<DiskRow, Map<UUID, SnapshotRow>> local = new LinkedHashMap<>();
    for (DiskRow disk : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
      List<SnapshotRow> rows = context.read(tx -> tx.snapshots(disk.id()));
      if ((GenerationRow.isCopy(context, disk)
              && rows.stream().map(SnapshotRow::id).noneMatch(origins::contains))
          || context.read(tx -> ReplicaRow.of(tx, disk)).isPresent()) {
        continue;
      }
      Map<UUID, SnapshotRow> snapshots = new HashMap<>();
      for (SnapshotRow row : rows) {
        if (row.kind() == SnapshotKind.STORAGE) {
          snapshots.put(row.id(), row);
          snapshots.put(
              Objects.requireNonNullElse(CopyOfSnapshot.origin(context, poolDir, row), row.id()),
              row);
        }
      }
      local.put(disk, snapshots);
    }
    return local;
  }

  private static Set<DiskAddress> disksOf(VmView view) {
    return view.disks().stream()
        .map(VmDiskView::disk)
        .filter(Objects::nonNull)
        .map(DiskAddress::parse)
        .collect(Collectors.toSet());
  }

  /// Also finds the VM that has them.
  @Override
  public void requireOff() throws IOException {
    UUID id = point.vm().id();
    // It may have detached every disk that it has in common with the replica.
    String sameId = id == null ? null : new VmCatalog(context).name(id).orElse(null);
    List<VmView> users =
        services.vms().list().stream()
            .filter(each ->
                each.name().equals(sameId) || !Collections.disjoint(disksOf(each), existing))
            .toList();
    if (users.size() > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "the disks belong to several VMs here: "
              + users.stream().map(VmView::name).collect(Collectors.joining(", ")),
          "Detach them from all but one.");
    }
    for (VmView each : users) {
      if (each.status() != VmStatus.OFF && each.status() != VmStatus.UNREACHABLE) {
        throw new RefusedException(
            ProblemCode.VM_RUNS,
            "VM '%s' is not shut down on this host".formatted(each.name()),
            "Shut it down. Its present state is kept as a snapshot.");
      }
      vm = each;
    }
    for (DiskAddress disk : existing) {
      LayerFiles.requireUnwritten(services.disks().path(disk));
    }
  }

  /// The address of the domain to redefine.
  private String domain() throws IOException {
    RegisteredVm entry = vm == null ? null : connector.catalog().find(vm.name()).orElse(null);
    if (entry == null || !entry.hasDefinition() || !entry.address().equals(entry.guestAddress())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "no registered libvirt domain opens the files of these disks",
          "Add --disks-only, which leaves the definition on this host as it is.");
    }
    return entry.address();
  }

  /// The snapshots to copy, parents first. Ancestors of common ones were deleted here, and stay so.
  private List<ReplicaSnapshot> missing() {
    List<ReplicaSnapshot> missing = new ArrayList<>();
    for (Restores.Disk disk : disks) {
      List<ReplicaSnapshot> all = inventory.disk(disk.replica()).orElseThrow().snapshots();
      Set<@Nullable UUID> known = new HashSet<>(common.keySet());
      Set<@Nullable UUID> branch = new HashSet<>(Set.of(disk.snapshot()));
      for (ReplicaSnapshot each : all.reversed()) {
        if (known.contains(each.id())) {
          known.add(each.parent());
        }
        if (branch.contains(each.id())) {
          branch.add(each.parent());
        }
      }
      all.stream()
          .filter(each -> branch.contains(each.id()) && !common.containsKey(each.id()))
          .filter(each -> each.id().equals(disk.snapshot()) || !known.contains(each.id()))
          .forEach(missing::add);
    }
    return missing;
  }
}

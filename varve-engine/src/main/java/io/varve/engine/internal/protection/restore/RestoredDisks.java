// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.policy.Verb;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.text.Count;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The steps of a restore on disks that may exist already. Each is idempotent.
///
/// The disks keep their ids, and with them their schedules, replicas and clones. The restored state
/// becomes another branch of each.
record RestoredDisks(RestoreDependencies dependencies, Restores.Spec spec, RestorePoint point) {
  private Context context() {
    return dependencies.context();
  }

  private OperationRunner operations() {
    return dependencies.replication().operations();
  }

  private void warn(String text) {
    context().config().progress().warning(text);
  }

  /// The addresses of the restored disks, by the names of their replicas.
  Map<String, DiskAddress> targets() {
    Map<String, DiskAddress> targets = new LinkedHashMap<>();
    point.disks().forEach(disk -> targets.put(disk.replica(), disk.address(spec)));
    return targets;
  }

  /// A rescan drops a disk that has no files.
  List<DiskAddress> existing() {
    return targets().values().stream().filter(this::exists).toList();
  }

  private boolean exists(DiskAddress disk) {
    return dependencies.replication().resolver().idOf(disk.toString()).isPresent();
  }

  Path activeFile(ResolvedDisk disk) {
    return disk.poolDir().file(Layers.active(context(), disk.disk()));
  }

  /// Refuses disks that cannot be reverted, and reports what is unreadable. Changes nothing.
  void check() {
    for (DiskAddress disk : existing()) {
      operations().previewing(disk, this::check);
    }
  }

  private boolean check(ResolvedDisk disk) throws IOException {
    Policy.require(context(), disk.poolDir(), Verb.STORAGE_SNAPSHOT);
    if (!spec.willStop() && Files.exists(activeFile(disk))) {
      LayerFiles.requireUnwritten(activeFile(disk));
    }
    LostLayers lost = LostLayers.of(context(), disk);
    if (!lost.includes(disk.disk().activeLayer())) {
      RevertDisk.requireNoComputeSnapshots(activeFile(disk), disk.address());
    }
    if (!lost.snapshots().isEmpty()) {
      warn(
          "%s of %s cannot be read, up to @%s; those that the source cannot restore are removed"
              .formatted(
                  Count.of(lost.snapshots().size(), "snapshot"),
                  disk.address(),
                  lost.snapshots().getLast()));
    }
    return true;
  }

  /// Repairs from the source what keeps newer local data from being read, and discards the layers
  /// that are still unreadable then.
  void salvage(ReplicaReader source) throws IOException {
    for (DiskAddress disk : targets().values()) {
      Ownership.ensureSubfolder(
          dependencies.replication().resolver().pool(Objects.requireNonNull(disk.pool())).folder());
    }
    for (DiskAddress disk : existing()) {
      if (operations().onDiskOfNobody(disk, this::needsRepair)) {
        repair(disk, source);
      }
      operations()
          .onDiskOfNobody(
              disk,
              found -> {
                LostLayers lost = LostLayers.of(context(), found);
                if (!lost.lost().isEmpty()) {
                  UnknownReaders.of(context(), found.poolDir()).requireNone(lost.lost());
                  lost.discard(context());
                }
                return true;
              });
    }
  }

  /// The disks without a snapshot. The restored one needs a parent in the same tree.
  List<DiskAddress> withoutSnapshots() {
    return existing().stream()
        .filter(disk -> operations().opening(disk, this::lacksSnapshots))
        .toList();
  }

  private boolean lacksSnapshots(ResolvedDisk disk) {
    return Files.exists(activeFile(disk))
        && context().read(tx -> tx.snapshots(disk.disk().id())).isEmpty();
  }

  private boolean needsRepair(ResolvedDisk disk) throws IOException {
    LostLayers lost = LostLayers.of(context(), disk);
    return lost.lost().isEmpty()
        ? !new KnownDamage(context()).in(disk.poolDir(), disk.disk().activeLayer()).isEmpty()
        : lost.hideIntactFiles();
  }

  private void repair(DiskAddress disk, ReplicaReader source) {
    ScrubSpec scope = ScrubSpec.of(Objects.requireNonNull(disk.pool())).withDisk(disk.disk());
    dependencies.integrity().scrub(scope);
    try (SourceBlocks blocks = new SourceBlocks(source)) {
      RepairResult result = dependencies.integrity().repair(scope, blocks);
      result.repaired().forEach(damage -> warn("repaired " + damage.file()));
      result.obstacles().forEach(this::warn);
    }
  }

  /// Verifies and repairs the local data that the restored state will share. A transfer verifies
  /// only its changes.
  ///
  /// @param tree has begun
  void verifyBases(TreeFetch tree, ReplicaReader source) throws IOException {
    Map<UUID, DiskAddress> copies = tree.copies();
    ReplicaInventory inventory = source.list();
    for (Restores.Disk disk : point.disks()) {
      ReplicaDisk replica = inventory.disk(disk.replica()).orElseThrow();
      List<UUID> candidates = new ArrayList<>(List.of(disk.snapshot()));
      replica.snapshot(disk.snapshot()).map(tree::ancestors).ifPresent(candidates::addAll);
      replica.snapshots().forEach(each -> candidates.add(each.id()));
      DiskAddress base =
          candidates.stream().map(copies::get).filter(Objects::nonNull).findFirst().orElse(null);
      if (base != null && RestoreFetch.damageOf(() -> tree.verify(base)) != null) {
        repair(base, source);
        tree.verify(base);
      }
    }
  }

  /// The saved files of a VM without a libvirt definition.
  ///
  /// @param copies see [TreeFetch#copies]
  List<VmFile> firmwareOf(Map<UUID, DiskAddress> copies) throws IOException {
    DiskAddress copy = copies.get(point.disks().getFirst().snapshot());
    if (copy == null) {
      return List.of();
    }
    SavedVmState state =
        new VmStates(context()).of(snapshotRow(operations().look(copy), copy).id()).orElse(null);
    return state == null ? List.of() : state.files();
  }

  private SnapshotRow snapshotRow(ResolvedDisk disk, DiskAddress snapshot) {
    return context()
        .read(tx -> tx.snapshot(disk.disk().id(), Resolver.snapshotName(snapshot)))
        .orElseThrow(() -> Resolver.noSnapshot(snapshot));
  }

  /// Takes a snapshot of one disk.
  void snapshot(DiskAddress disk, String name) {
    operations()
        .onDiskOfNobody(
            disk,
            found -> {
              dependencies.diskSnapshots().take(found, name, PendingRemark.NONE);
              return true;
            });
  }

  /// A name that neither the source nor these or the other disks have for a snapshot.
  String freeName(String prefix, Collection<DiskAddress> others) {
    Set<String> taken = new HashSet<>(point.snapshots());
    for (DiskAddress disk :
        Stream.concat(existing().stream(), others.stream().filter(this::exists)).toList()) {
      UUID id = operations().look(disk).disk().id();
      context().read(tx -> tx.snapshots(id)).forEach(row -> taken.add(row.name()));
    }
    return AutomaticNames.free(prefix, taken::contains);
  }

  /// Reverts a disk, and returns its new active layer.
  ///
  /// @param keepAs the name for its present state, if that has changes; null to discard them
  /// @param known false if the restore has created the disk
  Path revert(DiskAddress snapshot, @Nullable String keepAs, boolean known) throws IOException {
    ResolvedDisk before = operations().look(snapshot.diskOnly());
    boolean inheritsOwner = known && Files.exists(activeFile(before));
    operations()
        .onDiskOfNobody(
            snapshot,
            found -> {
              SnapshotRow row = snapshotRow(found, snapshot);
              boolean keep =
                  keepAs != null
                      && Files.exists(activeFile(found))
                      && !DiskChanges.isUnchanged(context(), found);
              dependencies
                  .replication()
                  .revert()
                  .revert(
                      found,
                      context().read(tx -> Layers.require(tx, row.layer())),
                      keep ? keepAs : null);
              return dependencies
                  .replication()
                  .reaper()
                  .collect(found.poolDir(), found.disk().family(), false);
            });
    Path active = activeFile(operations().look(snapshot.diskOnly()));
    if (!inheritsOwner) {
      Ownership.of(before.poolDir().folder()).giveOwnerTo(active);
    }
    return active;
  }
}

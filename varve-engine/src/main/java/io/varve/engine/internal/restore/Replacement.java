// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.integrity.KnownDamage;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.lifecycle.RestoreRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.Ownership;
import io.varve.engine.internal.pool.UnknownReaders;
import io.varve.engine.internal.replication.TreeFetch;
import io.varve.engine.internal.snapshot.storage.RevertDisk;
import io.varve.engine.internal.state.SavedVmState;
import io.varve.engine.internal.state.VmStates;
import io.varve.engine.internal.tree.AutomaticNames;
import io.varve.engine.internal.tree.DiskChanges;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Policy;
import io.varve.engine.internal.tree.ResolvedDisk;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.Count;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.policy.Verb;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The steps that a [VmRestore] adds if it replaces a registered VM. Each is idempotent.
///
/// The disks keep their ids, and with them their schedules, replicas and clones. The restored state
/// becomes another branch of each.
record Replacement(
    RestoreDependencies dependencies, Restores.Spec spec, ReplacedVm vm, RestorePoint point) {
  private static final String KEPT = "before-restore";

  /// Selects the snapshot, and finds the disk of each replica.
  static Replacement of(
      RestoreDependencies dependencies,
      Restores.Spec spec,
      RestoreOverlays overlays,
      ReplicaInventory inventory,
      @Nullable RestoreRow earlier)
      throws IOException {
    ReplacedVm vm = new ReplacedVm(dependencies, overlays);
    // An interrupted operation may have left the domain on a layer that has no row yet.
    vm.finishOperations();
    RestorePoint point =
        RestorePoint.select(
            inventory,
            spec,
            ReplicaVm.withId(inventory, spec, vm.id()),
            earlier == null ? null : earlier.snapshot());
    return new Replacement(
        dependencies,
        spec,
        vm,
        point.withDisks(
            vm.match(inventory, point.disks(), earlier == null ? List.of() : earlier.disks())));
  }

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

  boolean coversAllDisks() {
    return targets().values().containsAll(vm.disks());
  }

  /// A rescan drops a disk that has no files.
  private List<DiskAddress> existing() {
    return targets().values().stream().filter(this::exists).toList();
  }

  private boolean exists(DiskAddress disk) {
    return dependencies.replication().resolver().idOf(disk.toString()).isPresent();
  }

  private Path activeFile(ResolvedDisk disk) {
    return disk.poolDir().file(Layers.active(context(), disk.disk()));
  }

  /// Refuses what cannot succeed, and reports what is unreadable. Changes nothing.
  void check() throws IOException {
    vm.requireOff();
    vm.requireSupported(spec.mode());
    for (DiskAddress disk : existing()) {
      operations().previewing(disk, this::check);
    }
    vm.disks().stream()
        .filter(disk -> !targets().containsValue(disk))
        .forEach(disk ->
            warn("%s is not part of @%s, and stays as it is".formatted(disk, point.name())));
  }

  private boolean check(ResolvedDisk disk) throws IOException {
    Policy.require(context(), disk.poolDir(), Verb.STORAGE_SNAPSHOT);
    if (Files.exists(activeFile(disk))) {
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
    if (existing().stream().anyMatch(disk -> operations().opening(disk, this::lacksSnapshots))) {
      // The restored snapshot needs a parent in the same tree.
      keep();
    }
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

  /// @param files in the order of the disks
  void pointAt(List<Path> files, boolean overlays) throws IOException {
    Map<String, Path> byDevice = new HashMap<>();
    for (int i = 0; i < files.size(); i++) {
      byDevice.put(point.disks().get(i).device(), files.get(i));
    }
    if (overlays) {
      vm.enterOverlays(byDevice);
    } else {
      vm.pointAt(byDevice);
    }
  }

  /// Keeps what the VM has as a snapshot, and gives it the restored UEFI variables and TPM state.
  void keepAndInstall(List<VmFile> firmware) throws IOException {
    boolean whole = keep();
    context().step("restore", "firmware");
    vm.saveFirmware();
    vm.installFirmware(firmware, whole);
    context().step("restore", "installed");
  }

  /// Returns true if it took a snapshot of the whole VM.
  private boolean keep() throws IOException {
    // The copy may have taken hours.
    vm.requireOff();
    List<DiskAddress> readable =
        existing().stream()
            .filter(disk ->
                operations()
                    .opening(disk, found -> vm.had(found) && Files.exists(activeFile(found))))
            .toList();
    List<DiskAddress> unsaved =
        readable.stream().filter(disk -> !operations().opening(disk, this::isSaved)).toList();
    boolean whole = !unsaved.isEmpty() && readable.containsAll(vm.disks());
    String name = freeName();
    if (whole) {
      dependencies
          .services()
          .vms()
          .snapshot(spec.name(), name, VmSnapshotSpec.FORCED.withKind(SnapshotKindChoice.STORAGE));
      warn("the former state is kept as %s@%s".formatted(spec.name(), name));
    } else {
      for (DiskAddress disk : unsaved) {
        operations()
            .onDiskOfNobody(
                disk,
                found -> {
                  dependencies.diskSnapshots().take(found, name, PendingRemark.NONE);
                  return true;
                });
        warn("the former state is kept as " + disk.at(name));
      }
    }
    return whole;
  }

  /// True if the disk equals the restored snapshot, or one that an earlier attempt has kept.
  /// Retention may delete any other.
  private boolean isSaved(ResolvedDisk disk) throws IOException {
    for (SnapshotRow row : context().read(tx -> tx.snapshots(disk.disk().id()))) {
      if ((row.name().startsWith(KEPT) || row.name().equals(point.name()))
          && DiskChanges.equalsSnapshot(context(), disk, row)) {
        return true;
      }
    }
    return false;
  }

  private String freeName() {
    Set<String> taken = new HashSet<>(point.snapshots());
    for (DiskAddress disk : existing()) {
      UUID id = operations().look(disk).disk().id();
      context().read(tx -> tx.snapshots(id)).forEach(row -> taken.add(row.name()));
    }
    return AutomaticNames.free(KEPT, taken::contains);
  }

  /// Reverts a disk, and returns its new active layer.
  ///
  /// @param live the guest is on overlays, so the active layer has at most an unfinished copy of
  ///   its writes. Otherwise, it may have been started since its state was kept
  Path revert(DiskAddress snapshot, boolean live) throws IOException {
    String name = freeName();
    ResolvedDisk before = operations().look(snapshot.diskOnly());
    boolean inheritsOwner = Files.exists(activeFile(before)) && vm.had(before);
    operations()
        .onDiskOfNobody(
            snapshot,
            found -> {
              SnapshotRow row = snapshotRow(found, snapshot);
              boolean keep =
                  !live
                      && Files.exists(activeFile(found))
                      && !DiskChanges.isUnchanged(context(), found);
              dependencies
                  .replication()
                  .revert()
                  .revert(
                      found,
                      context().read(tx -> Layers.require(tx, row.layer())),
                      keep ? name : null);
              return dependencies
                  .replication()
                  .reaper()
                  .collect(found.poolDir(), found.disk().family(), false);
            });
    Path active = dependencies.services().disks().path(snapshot.diskOnly());
    if (!inheritsOwner) {
      Ownership.of(before.poolDir().folder()).giveOwnerTo(active);
    }
    return active;
  }
}

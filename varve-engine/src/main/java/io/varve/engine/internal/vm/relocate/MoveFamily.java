// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.disk.integrity.ChecksumTransfer;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.Intent;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.LocalIntents;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.RenameMarkers;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Moves a family to another pool, with the same ids (ADR 47).
///
/// 1. The target gets the frozen layers, the VM states and a copy of each active layer.
/// 2. Each disk switches: its VM, if it has one, and then by the deletion of its source active
///    layer. The first switch is the commit point.
/// 3. The target gets the rows. The source loses its files, and then its rows. If the intent says
///    so, the files become replicas instead; see [ReplicaConversion].
///
/// Both pools have an intent, so that neither uses the family before recovery. The source's does
/// the work, and the target's waits for it.
public final class MoveFamily extends StepListOperation<MoveFamily.Moved> {
  static final String NAME = "disk-move";

  /// @param from the id of the source pool
  /// @param to the id of the target pool
  /// @param disk the first one, which listings mark as unfinished
  /// @param vm likewise
  /// @param seed null unless [Replicas] stay; the other components are theirs
  record Moved(
      UUID from,
      UUID to,
      UUID disk,
      @Nullable String vm,
      List<Member> members,
      @Nullable UUID seed,
      @Nullable String replicaVm,
      @Nullable UUID replicaVmId,
      @Nullable List<UUID> replicaDisks,
      @Nullable String replicaRule) {
    @Nullable Replicas replicas() {
      return seed == null || replicaVm == null || replicaDisks == null
          ? null
          : new Replicas(seed, replicaVm, replicaVmId, replicaDisks, replicaRule);
    }
  }

  /// The replicas that stay in the source pool.
  ///
  /// @param seed for their IDs
  /// @param disks those of the VM, also in other families
  /// @param rule their schedule; null if the VM has none, and upkeep does not update them
  record Replicas(
      UUID seed, String vm, @Nullable UUID vmId, List<UUID> disks, @Nullable String rule) {}

  /// A disk of the family.
  ///
  /// @param layer its active layer
  /// @param vm whose definition names that layer, or null
  /// @param file the layer as that VM names it
  public record Member(
      UUID layer, @Nullable String vm, @Nullable String device, @Nullable Path file) {}

  private final VmConnector connector;
  private final VmProtection protection;

  public MoveFamily(
      Context context, Journal journal, VmConnector connector, VmProtection protection) {
    super(NAME, Moved.class, context, journal);
    this.connector = connector;
    this.protection = protection;
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  /// Moves it, under its lock in both pools.
  void move(
      PoolDirectory from,
      PoolDirectory to,
      DiskRow disk,
      List<Member> members,
      @Nullable Replicas replicas)
      throws IOException {
    String vm = members.stream().map(Member::vm).filter(Objects::nonNull).findFirst().orElse(null);
    UUID source = from.row().id();
    UUID target = to.row().id();
    Moved it =
        replicas == null
            ? new Moved(source, target, disk.id(), vm, members, null, null, null, null, null)
            : new Moved(
                source,
                target,
                disk.id(),
                vm,
                members,
                replicas.seed,
                replicas.vm,
                replicas.vmId,
                replicas.disks,
                replicas.rule);
    runAll(this, List.of(part(from, disk.family(), it), part(to, disk.family(), it)), _ -> {});
  }

  /// Recovers the interrupted moves to a pool. Returns true if there was one.
  ///
  /// @param poolDirs the pools to search for their intents
  public boolean recoverMovesTo(PoolDirectory to, List<PoolDirectory> poolDirs) throws IOException {
    boolean found = false;
    for (PoolDirectory poolDir : poolDirs) {
      for (IntentRow row : context.read(tx -> tx.intents(poolDir.row().id()))) {
        if (isMoveTo(row, to.row().id())) {
          try (PoolLocks.Held held = context.locks().tryExclusive(poolDir, row.family())) {
            if (held != null) {
              journal.recover(poolDir, row);
              found = true;
            }
          }
        }
      }
    }
    return found;
  }

  @Override
  public void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException {
    UUID family = intent.family();
    if (poolDir.row().id().equals(intent.args().id("from"))) {
      try (PoolLocks.Held _ = lock(poolDir(intent.args().id("to")), family)) {
        super.recover(poolDir, intent, crashed);
      }
      return;
    }
    PoolDirectory from = poolDir(intent.args().id("from"));
    for (IntentRow row : intents(from, family, poolDir.row().id())) {
      try (PoolLocks.Held _ = lock(from, family)) {
        journal.recover(from, row);
      }
    }
    forgetIntent(poolDir, family);
  }

  @Override
  protected void list(Steps steps, Moved it) throws IOException {
    if (steps.poolDir().row().id().equals(it.from)) {
      listInSource(steps, it);
    }
  }

  private void listInSource(Steps steps, Moved it) throws IOException {
    PoolDirectory to = poolDir(it.to);
    UUID family = steps.family();
    Fence target = Fence.of(to, family);
    FamilyRows rows = FamilyRows.read(context, steps.poolDir(), family);
    StateMove states = new StateMove(context, steps.poolDir(), target, rows.diskIds());
    List<ActiveLayerMove> active = new ArrayList<>();
    for (Member member : it.members) {
      active.add(new ActiveLayerMove(context, connector, steps.fence(), target, family, member));
      steps.closeLater(active.getLast());
    }
    steps.onRollback(null, () -> forgetIntent(to, family)).onRollback(null, states::undo);
    for (LayerRow layer : rows.frozen()) {
      steps
          .step("copy", () -> copy(steps.poolDir().file(layer), target, to.file(layer)))
          .onRollback(
              "undo", () -> deleteCopy(target, to.file(layer), steps.poolDir().file(layer)));
    }
    steps.step("states", states::copy).step(null, () -> Directories.flush(to.folder()));
    active.forEach(each -> steps.step("prepare", each::prepare).onRollback("undo", each::discard));
    steps.commitPoint(() -> hasAnyMoved(active));
    for (ActiveLayerMove each : active) {
      steps.step(null, each::prepare).step("switch", each::complete);
    }
    steps
        .step("arrive", () -> arrive(steps.poolDir(), target, rows))
        .step("vms", () -> recordVms(rows, to));
    Replicas replicas = it.replicas();
    ReplicaConversion conversion =
        replicas == null
            ? null
            : new ReplicaConversion(context, steps.fence(), rows, it.to, replicas);
    if (replicas != null) {
      steps.step("follow", () -> follow(replicas, rows, steps.poolDir(), to));
    }
    steps.step("unlink", states::complete);
    for (LayerRow layer : rows.frozen()) {
      if (conversion != null && conversion.keeps(layer)) {
        steps.step("replica", () -> conversion.convert(layer));
      } else {
        steps.step(
            "unlink", () -> deleteCopy(steps.fence(), steps.poolDir().file(layer), to.file(layer)));
      }
    }
    if (conversion != null) {
      steps.step("replica", conversion::createOverlays);
    }
    steps
        .step(null, () -> Directories.flush(steps.poolDir().folder()))
        .lost(rows.layers().stream().map(LayerRow::id).toList())
        .step("commit", () -> leave(steps, it, rows, conversion))
        .step(null, () -> forgetIntent(to, family));
  }

  /// Never deletes the last copy, whatever has happened to the pools since the intent was written.
  static void deleteCopy(Fence fence, Path file, Path other) throws IOException {
    if (Files.exists(other)) {
      LayerFiles.undo(fence, file);
    }
  }

  private static boolean hasAnyMoved(List<ActiveLayerMove> active) throws IOException {
    boolean moved = false;
    for (ActiveLayerMove each : active) {
      each.settle();
      moved |= each.hasMoved();
    }
    return moved;
  }

  private PoolDirectory poolDir(UUID pool) throws IOException {
    PoolDirectory poolDir =
        new PoolDirectory(
            context
                .read(tx -> tx.pool(pool))
                .orElseThrow(() ->
                    new BusyException(
                        ProblemCode.BUSY,
                        "a move of the disk was interrupted, and its other pool is not available",
                        "Register that pool again with varve pool rescan, and repeat the move.")));
    poolDir.requirePresent();
    return poolDir;
  }

  /// Does not wait, because another process may take the two locks in the other order.
  private PoolLocks.Held lock(PoolDirectory other, UUID family) throws IOException {
    PoolLocks.Held held =
        Fence.isHeld(other, family)
            ? PoolLocks.nothing()
            : context.locks().tryExclusive(other, family);
    if (held == null) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a move of the disk was interrupted, and pool '%s' is busy".formatted(other.row().name()),
          "Try again in a moment.");
    }
    return held;
  }

  /// The intents in one pool of a move to the pool `to`.
  private List<IntentRow> intents(PoolDirectory poolDir, UUID family, UUID to) {
    return context.read(tx -> tx.intents(poolDir.row().id(), family)).stream()
        .filter(row -> isMoveTo(row, to))
        .toList();
  }

  private static boolean isMoveTo(IntentRow row, UUID pool) {
    return row.verb().equals(NAME) && pool.equals(Args.decode(row.args()).id("to"));
  }

  private void forgetIntent(PoolDirectory target, UUID family) {
    for (IntentRow row : intents(target, family, target.row().id())) {
      context.write(tx -> tx.deleteIntent(row.id()));
      new LocalIntents(context.config().home()).forget(row.id());
    }
  }

  private void copy(Path source, Fence target, Path file) throws IOException {
    try (FileStorage from =
        FileStorage.open(source, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      LayerTransfer.bring(context, target, from, file, false);
    }
  }

  private void arrive(PoolDirectory from, Fence target, FamilyRows rows) throws IOException {
    for (UUID disk : rows.diskIds()) {
      String name = RenameMarkers.of(from, disk).orElse(null);
      if (name != null) {
        RenameMarkers.note(target, disk, name);
      }
    }
    ChecksumTransfer.run(context, from, target, rows.frozen());
    FamilyRows.only(context, target.poolDir())
        .write(tx -> rows.insert(tx, target.poolDir().row().id()));
  }

  /// A VM without a stored definition is known only by its recorded disks.
  private void recordVms(FamilyRows rows, PoolDirectory to) throws IOException {
    Map<UUID, String> moved = new HashMap<>();
    rows.disks().forEach(disk -> moved.put(disk.id(), to.row().name() + "/" + disk.name()));
    for (RegisteredVm vm : connector.catalog().all()) {
      List<RecordedDisk> disks = vm.recordedDisks();
      if (disks.stream().anyMatch(disk -> moved.containsKey(disk.id()))) {
        connector
            .catalog()
            .recordDisks(
                vm.name(),
                disks.stream().map(disk -> moved.getOrDefault(disk.id(), disk.address())).toList());
      }
    }
  }

  /// Makes the source pool a destination. The VM's first disk records that the replicas are
  /// incomplete, until a transfer has sent the VM states.
  private void follow(Replicas replicas, FamilyRows rows, PoolDirectory from, PoolDirectory to)
      throws IOException {
    String destination = from.row().name();
    if (replicas.rule != null) {
      protection.follow(replicas.vm, destination);
    }
    for (DiskRow disk : rows.disks()) {
      if (disk.id().equals(replicas.disks.getFirst())) {
        ReplicationRow row =
            ReplicationRow.empty(disk.id(), destination)
                .withName(disk.name())
                .withProblem("the replica lacks the VM's definition", null);
        FamilyRows.only(context, to)
            .write(tx -> ReplicationRow.ROWS.in(tx, to.row().id()).put(row));
      }
    }
  }

  private void leave(Steps steps, Moved it, FamilyRows rows, @Nullable ReplicaConversion conversion)
      throws IOException {
    Consumer<CatalogTx> replicas = conversion == null ? _ -> {} : conversion.prepareCommit();
    for (UUID disk : rows.diskIds()) {
      RenameMarkers.forget(steps.fence(), disk);
    }
    List<IntentRow> intents = intents(steps.poolDir(), steps.family(), it.to);
    FamilyRows.only(context, steps.poolDir())
        .write(tx -> {
          rows.delete(tx, it.from);
          replicas.accept(tx);
          intents.forEach(row -> tx.deleteIntent(row.id()));
        });
  }
}

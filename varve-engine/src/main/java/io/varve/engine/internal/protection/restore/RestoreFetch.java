// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Copies the selected state of a restore, and afterwards its history, over one connection. Damage
/// costs only the snapshots that read it.
final class RestoreFetch {
  /// Ancestors of this size delay no live restore noticeably.
  private static final long NEGLIGIBLE_BYTES = 32 << 20;

  private final Context context;
  private final TreeFetch tree;
  private final ReplicaReader source;
  private final Restores.Spec spec;
  private final RestorePoint point;
  private final RestoreLosses losses;
  private final ReplicaInventory inventory;

  RestoreFetch(
      Context context,
      TreeFetch tree,
      ReplicaReader source,
      Restores.Spec spec,
      RestorePoint point,
      RestoreLosses losses)
      throws IOException {
    this.context = context;
    this.tree = tree;
    this.source = source;
    this.spec = spec;
    this.point = point;
    this.losses = losses;
    if (sharesData(spec)) {
      tree.sharing();
    }
    this.inventory =
        tree.begin(
            point.disks().stream()
                .collect(Collectors.toMap(Restores.Disk::replica, Restores.Disk::name)));
  }

  /// A copy, such as that of a boot test, must prove that the source has all of its data.
  static boolean sharesData(Restores.Spec spec) {
    return (spec.target() == Restores.Target.NEW_DISKS || spec.replace())
        && spec.name().equals(spec.vm());
  }

  TreeFetch tree() {
    return tree;
  }

  /// Refuses a selected state that the replica has recorded as damaged. Reads no guest data.
  static void requireUndamaged(ReplicaReader source, RestorePoint point) {
    for (Restores.Disk disk : point.disks()) {
      try {
        source.changes(disk.replica(), null, disk.snapshot()).close();
      } catch (VarveException e) {
        throw DamagedReads.isDamage(e) ? refusal(disk.replica() + "@" + point.name(), e) : e;
      }
    }
  }

  static DamagedException refusal(String what, VarveException damage) {
    return new DamagedException(
        ProblemCode.CORRUPT_IMAGE,
        "%s is damaged in the source: %s".formatted(what, damage.reason()),
        "Repeat the command with --allow-damage to restore what is left. Or restore another"
            + " snapshot, after --abort if this restore has begun.",
        damage);
  }

  /// Copies the selected snapshots.
  ///
  /// @return the address of each copy, by its id at the source
  Map<UUID, DiskAddress> selected() throws IOException {
    disks();
    ReplicaState state = inventory.stateOf(point.disks().getFirst().snapshot()).orElse(null);
    if (state != null) {
      copyOrReport(state, false);
    }
    return tree.copies();
  }

  /// Like [#selected], without the VM's state.
  Map<UUID, DiskAddress> disks() throws IOException {
    for (ReplicaSnapshot next : tree.missing()) {
      if (point.disks().stream().noneMatch(disk -> disk.snapshot().equals(next.id()))) {
        continue;
      }
      for (ReplicaSnapshot ancestor : ancestorsToCopy(next)) {
        copyOrReport(ancestor);
      }
      VarveException damage = damageOf(() -> tree.copy(next));
      if (damage != null) {
        salvage(next, damage);
      }
    }
    return tree.copies();
  }

  /// Ancestors come first, which preserves the tree. If they would more than double the time for
  /// which a guest depends on the replica, they come later, and form a side branch.
  private List<ReplicaSnapshot> ancestorsToCopy(ReplicaSnapshot selected) {
    Set<UUID> ids = tree.ancestors(selected);
    List<ReplicaSnapshot> ancestors =
        tree.missingHistory().stream().filter(each -> ids.contains(each.id())).toList();
    if (spec.mode() != Restores.Mode.LIVE || ancestors.isEmpty()) {
      return ancestors;
    }
    long budget =
        2 * dataBytes(null, selected) + NEGLIGIBLE_BYTES - dataBytes(selected.parent(), selected);
    for (ReplicaSnapshot each : ancestors) {
      budget -= dataBytes(each.parent(), each);
      if (budget < 0) {
        return List.of();
      }
    }
    return ancestors;
  }

  /// Zero for damaged data, which its copy reports.
  private long dataBytes(@Nullable UUID base, ReplicaSnapshot snapshot) {
    try (SnapshotChanges changes = source.changes(tree.replicaOf(snapshot), base, snapshot.id())) {
      return changes.summary().dataBytes();
    } catch (VarveException e) {
      if (!DamagedReads.isDamage(e)) {
        throw e;
      }
      return 0;
    }
  }

  private void salvage(ReplicaSnapshot snapshot, VarveException damage) throws IOException {
    if (!spec.allowDamage()) {
      throw refusal(label(snapshot), damage);
    }
    try (SnapshotContent content = source.open(tree.replicaOf(snapshot), snapshot.id())) {
      SalvagedSnapshot salvaged = new SalvagedSnapshot(content, context.newId());
      tree.storeSalvaged(snapshot, salvaged);
      losses.damaged(snapshot.id(), salvaged.damaged());
    }
  }

  /// Copies all other snapshots and VM states. It does not touch the active layers, so the VM may
  /// be running.
  void history() throws IOException {
    for (ReplicaSnapshot next : tree.missingHistory()) {
      copyOrReport(next);
    }
    for (ReplicaState state : inventory.states()) {
      if (copyOrReport(state, false) && state.files().containsKey(ReplicaState.MEMORY)) {
        copyOrReport(state, true);
      }
    }
    for (Restores.Disk disk : point.disks()) {
      if (tree.isSalvaged(disk.snapshot()) && !losses.damaged().containsKey(disk.snapshot())) {
        // The attempt that found the ranges was interrupted before it could report them.
        try (SnapshotContent content = source.open(disk.replica(), disk.snapshot())) {
          losses.damaged(disk.snapshot(), new SalvagedSnapshot(content, context.newId()).scan());
        }
      }
    }
  }

  private void copyOrReport(ReplicaSnapshot snapshot) throws IOException {
    attempt(label(snapshot), () -> tree.copy(snapshot));
  }

  private boolean copyOrReport(ReplicaState state, boolean memory) throws IOException {
    return attempt(
        "the %s of %s@%s".formatted(memory ? "memory" : "VM state", state.vm(), state.name()),
        () ->
            tree.copyState(
                spec.name().equals(spec.vm()) ? state : state.inheritedBy(spec.name()), memory));
  }

  private boolean attempt(String item, Fence.Action copy) throws IOException {
    if (losses.isLost(item)) {
      return false;
    }
    VarveException damage = damageOf(copy);
    if (damage != null) {
      losses.lost(item);
    }
    return damage == null;
  }

  private String label(ReplicaSnapshot snapshot) {
    return tree.replicaOf(snapshot) + "@" + snapshot.name();
  }

  /// Returns null if the action succeeds, and throws any failure other than damage.
  static @Nullable VarveException damageOf(Fence.Action action) throws IOException {
    try {
      action.run();
      return null;
    } catch (IOException | VarveException e) {
      VarveException problem = Problems.of(e);
      if (!DamagedReads.isDamage(problem)) {
        throw e;
      }
      return problem;
    }
  }
}

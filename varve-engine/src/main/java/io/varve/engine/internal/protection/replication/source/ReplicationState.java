// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication.source;

import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.lifecycle.DeliveryRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaLossRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.RetainedRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.lifecycle.ThinnedRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.HiddenPools;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.Replicas;
import io.varve.engine.text.Names;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Reads and writes the sender's [ReplicationRow]s, and the marks of the snapshots that it sends.
public record ReplicationState(Context context) {

  /// The rows of a pool, without those of deleted disks.
  public List<ReplicationRow> all(PoolDirectory poolDir) {
    return context.read(tx -> ReplicationRow.ofPool(tx, poolDir.row().id()));
  }

  public Optional<ReplicationRow> find(ResolvedDisk disk, String to) {
    return context.read(tx -> table(tx, disk).get(ReplicationRow.key(disk.disk().id(), to)));
  }

  private static RowTable<ReplicationRow> table(CatalogTx tx, ResolvedDisk disk) {
    return ReplicationRow.ROWS.in(tx, disk.disk().pool());
  }

  public boolean exists(ResolvedDisk disk, String to) {
    return find(disk, to).isPresent();
  }

  public boolean isFollowed(ResolvedDisk disk, String to) {
    return find(disk, to).filter(ReplicationRow::followed).isPresent();
  }

  public @Nullable UUID base(ResolvedDisk disk, String to) {
    return find(disk, to).map(ReplicationRow::base).orElse(null);
  }

  /// The name under which the disk was last sent; null if it is not known.
  public @Nullable String replicaName(ResolvedDisk disk, String to) throws IOException {
    String name = find(disk, to).map(ReplicationRow::name).orElse("");
    if (Names.isValid(name)) {
      return name;
    }

    // Older versions recorded no name, but a frozen layer keeps the name that its disk had.
    UUID base = base(disk, to);
    for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.disk().id()))) {
      if (row.id().equals(base) && row.kind() == SnapshotKind.STORAGE) {
        LayerRow layer = context.read(tx -> Layers.require(tx, row.layer()));
        return LayerFiles.identity(disk.poolDir().file(layer))
            .map(VarveIdentity::diskName)
            .orElse(null);
      }
    }
    return null;
  }

  /// Records that the receiver has a snapshot.
  ///
  /// @param others the snapshots that it also has, except the ancestors of `base`
  /// @param current the replica has been moved to it
  /// @param reached the creation time of `base` if the update is not finished, otherwise null
  public void replicated(
      ResolvedDisk disk,
      String to,
      String name,
      UUID base,
      List<UUID> others,
      boolean current,
      @Nullable String problem,
      @Nullable Instant reached) {
    Instant now = Instant.ofEpochMilli(context.now());
    change(
        disk,
        to,
        true,
        row ->
            row.withName(name)
                .withPosition(
                    new ReplicationRow.Position(base, !current, others, updated(row, reached, now)))
                .withProblem(problem == null ? "" : problem, null));
  }

  /// Records that a repository has a direct backup now.
  public void backedUp(ResolvedDisk disk, String to, UUID snapshot, ReplicationRow.Direct backup) {
    ReplicationRow.Position position =
        new ReplicationRow.Position(
            snapshot, false, List.of(), Instant.ofEpochMilli(context.now()), backup);
    change(
        disk,
        to,
        true,
        row -> row.withName(disk.disk().name()).withPosition(position).withProblem("", null));
  }

  /// True if a backup is of the last run of the disk's schedule, or later.
  public boolean isCurrent(ResolvedDisk disk, Instant taken) {
    return context
        .read(tx -> ScheduleRunRow.last(tx, disk.disk()))
        .filter(taken::isBefore)
        .isEmpty();
  }

  /// An interrupted update counts only up to its last snapshot. Otherwise it would restart the time
  /// for which a destination may be away, however old that snapshot is.
  private static Instant updated(ReplicationRow row, @Nullable Instant reached, Instant now) {
    Instant before = row.position().time() != null ? row.position().time() : row.firstFailure();
    if (reached == null || before == null) {
      return now;
    }
    Instant latest = reached.isAfter(before) ? reached : before;
    return latest.isAfter(now) ? now : latest;
  }

  /// The snapshots that the receiver is known to have.
  public static Set<UUID> received(ReplicationRow row, SourceHistory history) {
    Set<UUID> ids = new HashSet<>(row.position().others());
    history.upTo(history.find(row.base())).forEach(view -> ids.add(view.id()));
    return ids;
  }

  /// The names of the snapshots on other branches than the current one that the receiver lacks.
  /// Those that were taken only to be replicated do not count.
  public List<String> omitted(ResolvedDisk disk, SourceHistory history, Set<UUID> received) {
    List<SnapshotView> omitted = new ArrayList<>(history.besides(history.current()));
    omitted.removeIf(view -> received.contains(view.id()));
    omitted.removeAll(temporary(disk, omitted));
    return omitted.stream().map(SnapshotView::name).toList();
  }

  public void renamed(ResolvedDisk disk, String to, String name) {
    change(disk, to, false, row -> row.withName(name));
  }

  /// @param followed record it even if the disk was never sent to this destination
  public void failed(
      ResolvedDisk disk, String to, String why, @Nullable ProblemCode code, boolean followed) {
    change(
        disk,
        to,
        followed,
        row ->
            row.withProblem(why, code)
                .withFailureAt(Instant.ofEpochMilli(context.now()))
                .withFollowed(followed || row.followed()));
  }

  void setFollowed(ResolvedDisk disk, String to, boolean followed) {
    change(disk, to, false, row -> row.withFollowed(followed));
  }

  private void change(
      ResolvedDisk disk, String to, boolean create, UnaryOperator<ReplicationRow> change) {
    UUID id = disk.disk().id();
    context.write(tx -> {
      Optional<ReplicationRow> stored = table(tx, disk).get(ReplicationRow.key(id, to));
      ReplicationRow changed = change.apply(stored.orElse(ReplicationRow.empty(id, to)));
      if (stored.map(row -> !row.equals(changed)).orElse(create)) {
        table(tx, disk).put(changed);
      }
    });
  }

  public void recordLoss(ResolvedDisk disk, String to, String description) {
    ReplicaLossRow row = new ReplicaLossRow(disk.disk().id(), to, description);
    context.write(tx -> ReplicaLossRow.ROWS.in(tx, disk.disk().pool()).put(row));
  }

  public void acceptLoss(ResolvedDisk disk, String to) {
    String key = ReplicationRow.key(disk.disk().id(), to);
    context.write(tx -> ReplicaLossRow.ROWS.in(tx, disk.disk().pool()).delete(key));
  }

  /// Without those of deleted disks and of hidden destinations.
  public List<Replicas.Loss> losses() {
    List<Replicas.Loss> losses = new ArrayList<>();
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      for (ReplicaLossRow row : context.read(tx -> ReplicaLossRow.ROWS.in(tx, pool.id()).list())) {
        context
            .read(tx -> tx.disk(row.disk()))
            .filter(disk ->
                disk.pool().equals(pool.id()) && !HiddenPools.hides(context, row.destination()))
            .map(disk -> new ResolvedDisk(new PoolDirectory(pool), disk).address())
            .ifPresent(
                disk -> losses.add(new Replicas.Loss(disk, row.destination(), row.description())));
      }
    }
    return losses;
  }

  public void forget(ResolvedDisk disk, String to) {
    context.write(tx -> {
      table(tx, disk).delete(ReplicationRow.key(disk.disk().id(), to));
      RetainedRow.of(tx, disk.disk()).stream()
          .filter(row -> row.destination().equals(to))
          .forEach(row -> RetainedRow.ROWS.in(tx, disk.disk().pool()).delete(row.key()));
      for (SnapshotRow row : tx.snapshots(disk.disk().id())) {
        DeliveryRow.ROWS.in(tx, disk.disk().pool()).delete(DeliveryRow.key(row.id(), to));
      }
    });
  }

  /// Updates the [DeliveryRow]s of the snapshots that the schedule of a VM manages.
  ///
  /// @param asked the snapshots of which it is known whether the destination has them
  /// @param present those that it has
  public void delivered(ResolvedDisk disk, String to, Set<UUID> asked, Set<UUID> present) {
    DiskRow row = disk.disk();
    Function<CatalogTx, List<DeliveryRow>> changes =
        tx ->
            asked.stream()
                .filter(id -> !RemarkRow.of(tx, row, id).mark().vm().isEmpty())
                .filter(id ->
                    present.contains(id)
                        != DeliveryRow.of(tx, row, id, to).filter(DeliveryRow::present).isPresent())
                .map(id -> new DeliveryRow(id, to, present.contains(id)))
                .toList();
    if (!context.read(changes::apply).isEmpty()) {
      context.write(tx -> {
        for (DeliveryRow each : changes.apply(tx)) {
          DeliveryRow.ROWS.in(tx, row.pool()).put(each);
          if (each.present()) {
            ThinnedRow.ROWS.in(tx, row.pool()).delete(each.snapshot());
          }
        }
      });
    }
  }

  /// True for a snapshot of a VM's schedule that has no [DeliveryRow].
  boolean isUndelivered(ResolvedDisk disk, String to, SnapshotView snapshot) {
    return context.read(tx ->
        !remark(tx, disk, snapshot).mark().vm().isEmpty()
            && DeliveryRow.of(tx, disk.disk(), snapshot.id(), to).isEmpty());
  }

  /// Those of `snapshots` that were taken only to be replicated.
  public List<SnapshotView> temporary(ResolvedDisk disk, List<SnapshotView> snapshots) {
    return context.read(tx ->
        snapshots.stream()
            .filter(
                view -> remark(tx, disk, view).isFrom(RemarkRow.Origin.REPLICATION, view.name()))
            .toList());
  }

  boolean isScheduled(ResolvedDisk disk, SnapshotView snapshot) {
    return context
        .read(tx -> remark(tx, disk, snapshot))
        .isFrom(RemarkRow.Origin.SCHEDULE, snapshot.name());
  }

  /// The timestamp that retention uses. For a snapshot that an older version received, `created` is
  /// the time of its arrival.
  public Instant taken(ResolvedDisk disk, SnapshotView snapshot) {
    Instant recorded = context.read(tx -> remark(tx, disk, snapshot)).mark().taken();
    return recorded == null ? snapshot.created() : recorded;
  }

  public String description(ResolvedDisk disk, SnapshotView snapshot) {
    return context.read(tx -> remark(tx, disk, snapshot)).description();
  }

  public Map<UUID, String> descriptions(ResolvedDisk disk, List<SnapshotView> snapshots) {
    return context.read(tx -> {
      Map<UUID, String> byId = new HashMap<>();
      snapshots.forEach(view -> byId.put(view.id(), remark(tx, disk, view).description()));
      return byId;
    });
  }

  public boolean sendsMemory(ResolvedDisk disk, String to) {
    return find(disk, to).map(ReplicationRow::memory).orElse(false);
  }

  public void setMemory(ResolvedDisk disk, String to, boolean memory) {
    change(disk, to, false, row -> row.withMemory(memory));
  }

  /// The snapshots that were sent at some time, even if the receiver has deleted them since.
  public Set<UUID> everSent(ResolvedDisk disk, String to, SourceHistory history) {
    return find(disk, to).map(row -> received(row, history)).orElse(Set.of());
  }

  /// True for a snapshot that no user took.
  public boolean isAutomatic(ResolvedDisk disk, SnapshotView snapshot) {
    return context.read(tx -> remark(tx, disk, snapshot)).isAutomatic(snapshot.name());
  }

  private static RemarkRow remark(CatalogTx tx, ResolvedDisk disk, SnapshotView snapshot) {
    return RemarkRow.of(tx, disk.disk(), snapshot.id());
  }
}

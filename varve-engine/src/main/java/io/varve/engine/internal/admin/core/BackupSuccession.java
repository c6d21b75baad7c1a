// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.lifecycle.FollowerRow;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.lifecycle.ReplicaLossRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.pool.Context;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Gives a disk what a pool records about the backups of its predecessor.
record BackupSuccession(Context context, DiskRow from, DiskRow to) {
  /// @param continued selects the destinations that the new disk is backed up to
  void run(Predicate<String> continued) {
    PredecessorRow.add(
        context,
        to,
        Stream.concat(Stream.of(from.id()), PredecessorRow.of(context, from).stream()).toList());
    GenerationRow.of(context, from)
        .ifPresent(row -> GenerationRow.raise(context, to, row.number(), row.copy()));
    List<ReplicationRow> rows =
        context.read(tx -> ReplicationRow.ofPool(tx, from.pool())).stream()
            .filter(row -> row.disk().equals(from.id()) && continued.test(row.destination()))
            .toList();
    rows.forEach(this::copy);
    // Without a record of its last backup, the next one is due at once.
    if (!rows.isEmpty()) {
      context
          .read(tx -> ScheduleRunRow.last(tx, from))
          .ifPresent(time ->
              context.write(tx ->
                  ScheduleRunRow.ROWS.in(tx, to.pool()).put(new ScheduleRunRow(to.id(), time))));
    }
  }

  private void copy(ReplicationRow row) {
    String destination = row.destination();
    ReplicationRow copy =
        new ReplicationRow(
            to.id(),
            destination,
            row.followed(),
            row.name(),
            withoutSnapshots(row.position()),
            row.problem(),
            false,
            row.code(),
            row.firstFailure());
    Optional<ReplicaLossRow> loss =
        context.read(tx ->
            ReplicaLossRow.ROWS
                .in(tx, from.pool())
                .get(ReplicationRow.key(from.id(), destination)));
    context.write(tx -> {
      ReplicationRow.ROWS.in(tx, to.pool()).put(copy);
      loss.ifPresent(it ->
          ReplicaLossRow.ROWS
              .in(tx, to.pool())
              .put(new ReplicaLossRow(to.id(), destination, it.description())));
    });
    FollowerRow.record(context, to, destination, row.followed());
  }

  /// The new disk lacks the snapshot of the last backup, so the position describes it.
  private ReplicationRow.Position withoutSnapshots(ReplicationRow.Position at) {
    ReplicationRow.Direct last =
        context.read(tx -> tx.snapshots(from.id())).stream()
            .filter(row -> row.id().equals(at.base()))
            .map(row ->
                new ReplicationRow.Direct(row.name(), Instant.ofEpochMilli(row.createdMillis())))
            .findFirst()
            .orElse(at.direct());
    // The snapshot's own ID would keep it held in a pool that both disks are in.
    return new ReplicationRow.Position(
        at.direct() != null ? at.base() : null, false, List.of(), at.time(), last);
  }
}

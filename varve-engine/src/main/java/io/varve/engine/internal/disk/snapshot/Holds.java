// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.HiddenPools;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.HoldView;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Snapshots that must not be deleted.
public final class Holds {
  /// The prefix of the holder's name if replicas are based on the snapshot.
  public static final String REPLICA = "copy to ";

  /// The prefix of the holder's name if live restores read the snapshot.
  static final String RESTORE = "live restore of ";

  private Holds() {}

  /// The hold on a snapshot. The layer's header counts too, because the log may have lost its last
  /// transactions.
  public static Optional<HoldRow> find(Context context, PoolDirectory poolDir, SnapshotRow row) {
    return context
        .read(tx -> tx.hold(row.id()))
        .or(() ->
            LayerFiles.isHeld(poolDir, row)
                ? Optional.of(
                    new HoldRow(
                        row.id(),
                        "",
                        "the hold is in its header, but missing from the metadata log",
                        context.now()))
                : Optional.empty());
  }

  static boolean isOfReplica(Context context, PoolDirectory poolDir, SnapshotRow row) {
    return find(context, poolDir, row)
        .filter(hold -> hold.holder().startsWith(REPLICA))
        .isPresent();
  }

  /// Refuses if a user or a replica holds one of them.
  public static void requireFree(Context context, ResolvedDisk disk, List<SnapshotRow> rows) {
    requireFree(context, disk, rows, disk.address());
  }

  /// @param owner the disk or the VM whose snapshot the fix releases
  public static void requireFree(
      Context context, ResolvedDisk disk, List<SnapshotRow> rows, String owner) {
    for (SnapshotRow row : rows) {
      HoldRow hold = find(context, disk.poolDir(), row).orElse(null);
      if (hold != null) {
        String snapshot = disk.address() + "@" + row.name();
        String release = "varve snapshot release " + ShellWord.of(owner + "@" + row.name());
        List<String> forget =
            hold.holder().startsWith(REPLICA)
                ? Problems.guard(() -> forgetCommands(context, disk.poolDir(), rows))
                : List.of();
        if (hold.holder().startsWith(RESTORE)) {
          throw held(
              snapshot,
              hold,
              "Resume or abort that restore on its host. If" + " it no longer exists: " + release);
        }
        throw held(
            snapshot,
            redact(context, hold),
            forget.isEmpty()
                ? "Release it first: " + release
                : "Stop sending the disk first (what was sent stays): "
                    + String.join("; ", forget));
      }
    }
  }

  /// Like [#requireFree], for a caller that ends the replication of this disk first.
  public static void requireFreeWithoutReplicas(
      Context context, ResolvedDisk disk, List<SnapshotRow> rows) {
    List<ReplicationRow> staying =
        context.read(tx -> ReplicationRow.ofPool(tx, disk.disk().pool())).stream()
            .filter(replica ->
                !replica.disk().equals(disk.disk().id())
                    || HiddenPools.hides(context, replica.destination()))
            .toList();
    Predicate<SnapshotRow> released =
        row ->
            isOfReplica(context, disk.poolDir(), row)
                && staying.stream().noneMatch(replica -> row.id().equals(replica.base()));
    requireFree(context, disk, rows.stream().filter(released.negate()).toList());
  }

  /// The commands that end every replication which is based on one of these snapshots.
  private static List<String> forgetCommands(
      Context context, PoolDirectory poolDir, List<SnapshotRow> rows) throws IOException {
    List<String> commands = new ArrayList<>();
    for (ReplicationRow replica :
        context.read(tx -> ReplicationRow.ofPool(tx, poolDir.row().id()))) {
      if (rows.stream().anyMatch(row -> row.id().equals(replica.base()))) {
        context
            .read(tx -> tx.disk(replica.disk()))
            .map(disk -> new ResolvedDisk(poolDir, disk).address())
            .ifPresent(disk ->
                commands.add(
                    HiddenPools.hides(context, replica.destination())
                        ? "ask an administrator"
                        : "varve replica forget "
                            + disk
                            + " "
                            + ShellWord.of(replica.destination())));
      }
    }
    return commands;
  }

  private static RefusedException held(String snapshot, HoldRow hold, String cure) {
    return new RefusedException(
        ProblemCode.HELD,
        "snapshot '%s' is held%s%s"
            .formatted(
                snapshot,
                hold.holder().isEmpty() ? "" : " by " + hold.holder(),
                hold.reason().isEmpty() ? "" : ": " + hold.reason()),
        cure);
  }

  public static HoldView view(Context context, String snapshot, HoldRow hold) {
    return new HoldView(
        snapshot,
        redact(context, hold).holder(),
        hold.reason(),
        Instant.ofEpochMilli(hold.sinceMillis()));
  }

  private static HoldRow redact(Context context, HoldRow hold) {
    if (!hold.holder().startsWith(REPLICA)) {
      return hold;
    }
    String holder =
        Stream.of(hold.holder().substring(REPLICA.length()).split(", ", -1))
            .map(to -> HiddenPools.hides(context, to) ? HiddenPools.PLACEHOLDER : to)
            .collect(Collectors.joining(", ", REPLICA, ""));
    return new HoldRow(hold.snapshot(), holder, hold.reason(), hold.sinceMillis());
  }
}

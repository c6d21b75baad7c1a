// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.row.RowType;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The generation that a replica follows, and the disks that it followed before.
///
/// @param host the name that the source's host gave; empty if unknown
/// @param formerSources disk ids, oldest first
/// @param formerBase the replica's state when its source last changed
/// @param formerNewest its newest snapshot then, which differs after an interrupted transfer
public record SuccessionRow(
    UUID disk,
    long generation,
    String host,
    List<UUID> formerSources,
    @Nullable UUID formerBase,
    @Nullable UUID formerNewest) {
  private static final int MAX_SOURCES = 64;

  private static final RowType<SuccessionRow> ROWS =
      RowType.<SuccessionRow>of(
              "succession",
              SuccessionRow::disk,
              (row, out) ->
                  out.id(row.disk)
                      .number(row.generation)
                      .text(row.host)
                      .texts(row.formerSources.stream().map(UUID::toString).toList())
                      .id(row.formerBase)
                      .id(row.formerNewest),
              in ->
                  new SuccessionRow(
                      in.id(),
                      in.number(),
                      StoredValues.printable(in.text()),
                      in.texts().stream().map(UUID::fromString).toList(),
                      in.idOrNull(),
                      in.idOrNull()))
          .ownedBy(SuccessionRow::disk);

  public static SuccessionRow of(CatalogTx tx, DiskRow replica) {
    return ROWS.in(tx, replica.pool())
        .get(replica.id())
        .orElse(new SuccessionRow(replica.id(), 0, "", List.of(), null, null));
  }

  /// The snapshots in a pool that the previous sources of its replicas need for a failback.
  public static Stream<UUID> failbackBases(CatalogTx tx, UUID pool) {
    return ROWS.in(tx, pool).list().stream()
        .flatMap(row ->
            Stream.concat(Stream.ofNullable(row.formerBase), Stream.ofNullable(row.formerNewest)));
  }

  /// Makes `source` the source of a replica.
  public static void follow(
      CatalogTx tx, DiskRow replica, SourceId source, long generation, String host) {
    SuccessionRow before = of(tx, replica);
    List<UUID> former = new ArrayList<>(before.formerSources);
    ReplicaRow stored = ReplicaRow.of(tx, replica).orElse(ReplicaRow.empty(replica.id()));
    SourceId old = stored.source();
    UUID base = before.formerBase;
    UUID newest = before.formerNewest;
    if (old != null && !old.isSameSender(source)) {
      former.add(old.disk());
      base = stored.base();
      newest =
          tx.snapshots(replica.id()).reversed().stream()
              .map(SnapshotRow::id)
              .findFirst()
              .orElse(null);
    }
    former.remove(source.disk());
    if (former.size() > MAX_SOURCES) {
      former.removeFirst();
    }
    ROWS.in(tx, replica.pool())
        .put(
            new SuccessionRow(
                replica.id(), Math.max(generation, before.generation), host, former, base, newest));
    ReplicaRow.update(
        tx,
        replica,
        row ->
            new ReplicaRow(
                row.disk(),
                source,
                row.base(),
                row.sender(),
                row.vm(),
                row.vmId(),
                row.settings()));
  }

  /// Describes the source's location, for messages.
  public static String describe(long generation, String host) {
    return "%s (generation %d)"
        .formatted(host.isEmpty() ? "another host" : "host '" + host + "'", generation);
  }
}

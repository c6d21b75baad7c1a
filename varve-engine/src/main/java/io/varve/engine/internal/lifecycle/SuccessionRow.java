// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.row.RowType;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// The generation that a replica follows, and the disks that it followed before.
///
/// @param host the name that the source's host gave; empty if unknown
/// @param formerSources disk ids, oldest first
public record SuccessionRow(UUID disk, long generation, String host, List<UUID> formerSources) {
  private static final int MAX_SOURCES = 64;

  private static final RowType<SuccessionRow> ROWS =
      RowType.<SuccessionRow>of(
              "succession",
              SuccessionRow::disk,
              (row, out) ->
                  out.id(row.disk)
                      .number(row.generation)
                      .text(row.host)
                      .texts(row.formerSources.stream().map(UUID::toString).toList()),
              in ->
                  new SuccessionRow(
                      in.id(),
                      in.number(),
                      StoredValues.printable(in.text()),
                      in.texts().stream().map(UUID::fromString).toList()))
          .ownedBy(SuccessionRow::disk);

  public static SuccessionRow of(CatalogTx tx, DiskRow replica) {
    return ROWS.in(tx, replica.pool())
        .get(replica.id())
        .orElse(new SuccessionRow(replica.id(), 0, "", List.of()));
  }

  /// Makes `source` the source of a replica.
  public static void follow(
      CatalogTx tx, DiskRow replica, SourceId source, long generation, String host) {
    SuccessionRow before = of(tx, replica);
    List<UUID> former = new ArrayList<>(before.formerSources);
    ReplicaRow.of(tx, replica)
        .map(ReplicaRow::source)
        .filter(old -> !old.isSameSender(source))
        .ifPresent(old -> former.add(old.disk()));
    former.remove(source.disk());
    if (former.size() > MAX_SOURCES) {
      former.removeFirst();
    }
    ROWS.in(tx, replica.pool())
        .put(
            new SuccessionRow(replica.id(), Math.max(generation, before.generation), host, former));
    ReplicaRow.update(
        tx,
        replica,
        row -> new ReplicaRow(row.disk(), source, row.base(), row.sender(), row.vm(), row.vmId()));
  }

  /// Describes the source's location, for messages.
  public static String describe(long generation, String host) {
    return "%s (generation %d)"
        .formatted(host.isEmpty() ? "another host" : "host '" + host + "'", generation);
  }
}

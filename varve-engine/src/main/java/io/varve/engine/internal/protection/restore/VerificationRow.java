// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.recovery.Verifications;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.UUID;

/// The latest boot test of a VM snapshot.
///
/// @param disk the VM's first disk
/// @param snapshot of that disk
record VerificationRow(
    UUID disk, UUID snapshot, String vm, long time, long millis, boolean passed, String detail) {
  static final RowType<VerificationRow> ROWS =
      RowType.<VerificationRow>of(
              "verification",
              VerificationRow::snapshot,
              (row, out) ->
                  out.id(row.disk)
                      .id(row.snapshot)
                      .text(row.vm)
                      .number(row.time)
                      .number(row.millis)
                      .flag(row.passed)
                      .text(row.detail),
              in ->
                  new VerificationRow(
                      in.id(),
                      in.id(),
                      StoredValues.printable(in.text()),
                      in.number(),
                      in.number(),
                      in.flag(),
                      StoredValues.printable(in.text())))
          .ownedBy(VerificationRow::snapshot);

  /// Empty while the snapshot is deleted.
  Optional<Verifications.Result> result(CatalogTx tx, PoolRow pool) {
    return tx.disk(disk)
        .flatMap(owner ->
            tx.snapshots(disk).stream()
                .filter(each -> each.id().equals(snapshot))
                .findFirst()
                .map(each ->
                    new Verifications.Result(
                        pool.name(),
                        pool.name() + "/" + owner.name(),
                        vm,
                        each.name(),
                        Instant.ofEpochMilli(time),
                        Duration.ofMillis(millis),
                        passed,
                        detail)));
  }
}

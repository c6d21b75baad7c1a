// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.internal.store.row.RowType;
import java.util.UUID;

/// Records at the sender that a destination has lost a disk's replica, until the user accepts that.
public record ReplicaLossRow(UUID disk, String destination, String description) {
  public static final RowType<ReplicaLossRow> ROWS =
      RowType.<ReplicaLossRow>of(
              "replica-loss",
              ReplicaLossRow::key,
              (row, out) -> out.id(row.disk).text(row.destination).text(row.description),
              in ->
                  new ReplicaLossRow(
                      in.id(),
                      StoredValues.printable(in.text()),
                      StoredValues.printable(in.text())))
          .ownedBy(ReplicaLossRow::disk);

  public String key() {
    return ReplicationRow.key(disk, destination);
  }
}

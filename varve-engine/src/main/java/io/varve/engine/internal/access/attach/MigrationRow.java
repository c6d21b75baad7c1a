// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.FieldWriter;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.shared.Migration;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The migration state that extends the [OwnerRow] of one disk; see [Migration]. It is valid only
/// while that row is moving and has this epoch, so other code that changes an owner can ignore it.
///
/// @param attachment the epoch of the source's attachment; null if QEMU opens the file
record MigrationRow(
    UUID disk,
    UUID ownerEpoch,
    UUID migration,
    Migration.Mode mode,
    @Nullable UUID attachment,
    @Nullable ClientProcess process,
    boolean arrived) {
  static final RowType<MigrationRow> ROWS =
      RowType.<MigrationRow>of(
              "migration", MigrationRow::disk, MigrationRow::encode, MigrationRow::decode)
          .ownedBy(MigrationRow::disk);

  /// The row of a disk that is migrating; empty for any other.
  static Optional<MigrationRow> current(CatalogTx tx, UUID pool, UUID disk) {
    return ROWS.in(tx, pool)
        .get(disk)
        .filter(row ->
            OwnerRow.ROWS
                .in(tx, pool)
                .get(disk)
                .filter(owner -> owner.target() != null && owner.epoch().equals(row.ownerEpoch))
                .isPresent());
  }

  MigrationRow withArrival() {
    return new MigrationRow(disk, ownerEpoch, migration, mode, attachment, process, true);
  }

  private void encode(FieldWriter out) {
    out.id(disk).id(ownerEpoch).id(migration).constant(mode).id(attachment);
    out.number(process == null ? 0 : process.pid()).number(process == null ? 0 : process.started());
    out.flag(arrived);
  }

  private static MigrationRow decode(FieldReader in) {
    return new MigrationRow(
        in.id(),
        in.id(),
        in.id(),
        in.constant(Migration.Mode.class),
        in.idOrNull(),
        known(new ClientProcess(in.number(), in.number())),
        in.flag());
  }

  private static @Nullable ClientProcess known(ClientProcess process) {
    return process.isKnown() ? process : null;
  }
}

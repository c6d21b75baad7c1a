// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.lifecycle;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.row.RowType;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Marks a disk as the mirror of a disk that a VM has elsewhere. Only a pull writes to it.
///
/// @param domain the UUID of the VM in its hypervisor
/// @param layer the active layer after the last pull; null while one is incomplete
/// @param token see [io.varve.engine.vm.VmBackup.Reading#token]; valid only while `layer` is active
///   and empty
public record MirrorRow(
    UUID disk, String domain, String device, @Nullable UUID layer, @Nullable String token) {
  public static final RowType<MirrorRow> ROWS =
      RowType.<MirrorRow>of(
              "mirror",
              MirrorRow::disk,
              (row, out) ->
                  out.id(row.disk).text(row.domain).text(row.device).id(row.layer).text(row.token),
              in ->
                  new MirrorRow(
                      in.id(),
                      in.text(),
                      StoredValues.printable(in.text()),
                      in.idOrNull(),
                      in.textOrNull()))
          .ownedBy(MirrorRow::disk);

  public static Optional<MirrorRow> of(Context context, DiskRow disk) {
    return context.read(tx -> ROWS.in(tx, disk.pool()).get(disk.id()));
  }

  public MirrorRow withPull(@Nullable UUID active, @Nullable String newToken) {
    return new MirrorRow(disk, domain, device, active, newToken);
  }

  /// Call before anything but a pull writes to a disk, or takes a snapshot of it.
  public static void requireNone(Context context, DiskRow disk) {
    if (of(context, disk).isPresent()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' is a read-only mirror, which only a snapshot of its VM updates"
              .formatted(disk.name()),
          "Use one of its snapshots, or a clone of one. List them: varve snapshot list "
              + disk.name());
    }
  }

  /// Call before the present contents of a disk are read.
  public static void requireComplete(Context context, DiskRow disk) {
    if (of(context, disk).filter(row -> row.layer == null).isPresent()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "mirror '%s' is incomplete: its last update is in progress or has failed"
              .formatted(disk.name()),
          "Use one of its snapshots. List them: varve snapshot list " + disk.name());
    }
  }
}

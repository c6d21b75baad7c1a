// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.recovery.Restores;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// An unfinished restore of a VM. Its disks may lack data, whatever their files look like.
///
/// @param snapshot the id at the source of the first disk's snapshot
/// @param disks their names in this pool; they need not exist yet
/// @param pausedGuest the restore has paused the guest to switch its disks
/// @param domain libvirt's name for the VM
/// @param historyOnly the VM is complete and may be in use; only other snapshots are missing
/// @param target unless it is new disks, `disks` are POOL/DISK, which an abort by an earlier
///   release does not delete
public record RestoreRow(
    String vm,
    UUID snapshot,
    List<String> disks,
    boolean pausedGuest,
    String domain,
    boolean historyOnly,
    Target target) {
  /// What is restored into. The names are stored.
  public enum Target {
    NEW_DISKS,
    /// A registered VM, which may still have its former state.
    EXISTING_VM,
    /// A registered VM that has the restored state, and may have written to it.
    REPLACED_VM,
    /// The images of a VM with mirrors, which may be partly written. The disks are its mirrors.
    ORIGINAL_IMAGES
  }

  public static final RowType<RestoreRow> ROWS =
      RowType.of(
          "restore",
          RestoreRow::vm,
          (row, out) ->
              out.text(row.vm)
                  .id(row.snapshot)
                  .flag(row.pausedGuest)
                  .texts(row.disks)
                  .text(row.domain)
                  .flag(row.historyOnly)
                  .text(row.target.name()),
          in -> {
            String vm = StoredValues.printable(in.text());
            UUID snapshot = in.id();
            boolean paused = in.flag();
            return new RestoreRow(
                vm,
                snapshot,
                in.texts(),
                paused,
                StoredValues.printable(Objects.requireNonNullElse(in.textOrNull(), vm)),
                Boolean.parseBoolean(in.textOrNull()),
                Target.valueOf(
                    Objects.requireNonNullElse(in.textOrNull(), Target.NEW_DISKS.name())));
          });

  public RestoreRow withPausedGuest(boolean paused) {
    return new RestoreRow(vm, snapshot, disks, paused, domain, historyOnly, target);
  }

  public RestoreRow withHistoryOnly() {
    return new RestoreRow(vm, snapshot, disks, pausedGuest, domain, true, target);
  }

  public RestoreRow withTarget(Target changed, List<String> names) {
    return new RestoreRow(vm, snapshot, names, pausedGuest, domain, historyOnly, changed);
  }

  public boolean replaces() {
    return target != Target.NEW_DISKS;
  }

  /// @throws RefusedException if a request would continue this restore as another kind
  public void requireContinuedBy(Restores.Target requested) {
    String began =
        switch (target) {
          case NEW_DISKS ->
              switch (requested) {
                case NEW_DISKS, ORIGINAL_IMAGES -> null;
                case EXISTING_DISKS -> "without --replace";
                case FAILBACK -> "without --failback";
              };
          case EXISTING_VM, REPLACED_VM ->
              requested == Restores.Target.EXISTING_DISKS ? null : "with --replace";
          case ORIGINAL_IMAGES ->
              requested == Restores.Target.ORIGINAL_IMAGES ? null : "with --to-original";
        };
    if (began != null) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "the unfinished restore of '%s' began %s".formatted(vm, began),
          "Continue it: varve vm restore --resume " + vm);
    }
  }

  /// Why a disk is incomplete; null if it is not being restored.
  public static @Nullable String problem(Context context, DiskRow disk) {
    return of(context, disk)
        .map(row -> "incomplete: VM '%s' is being restored".formatted(row.vm))
        .orElse(null);
  }

  /// @throws BusyException if the disk is being restored
  public static void requireComplete(Context context, DiskRow disk) {
    of(context, disk)
        .ifPresent(row -> {
          throw new BusyException(
              ProblemCode.BUSY,
              "disk '%s' is incomplete, because VM '%s' is being restored"
                  .formatted(disk.name(), row.vm),
              "Wait for the restore. If it was interrupted: varve vm restore --resume " + row.vm);
        });
  }

  /// @throws BusyException if a restore has claimed that disk name
  public static void requireUnclaimed(Context context, UUID pool, String disk) {
    of(context, pool, disk)
        .ifPresent(row -> {
          throw new BusyException(
              ProblemCode.BUSY,
              "the unfinished restore of VM '%s' needs the name '%s'".formatted(row.vm, disk),
              "Use another name, or discard the restore: varve vm restore --abort " + row.vm);
        });
  }

  private static Optional<RestoreRow> of(Context context, DiskRow disk) {
    return of(context, disk.pool(), disk.name());
  }

  private static Optional<RestoreRow> of(Context context, UUID pool, String disk) {
    return context.read(tx -> ROWS.in(tx, pool).list()).stream()
        .filter(row ->
            row.disks.contains(
                row.replaces()
                    ? context.read(tx -> tx.pool(pool)).orElseThrow().name() + "/" + disk
                    : disk))
        .findFirst();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeleteOutcome.How;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.DiskView;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Manages deleted disks and their snapshots during the undelete period. Their layers follow the
/// rules in [SnapshotTrash].
public record DeletedDisks(
    Context context,
    Journal journal,
    Resolver resolver,
    DiskViews diskViews,
    Reaper reaper,
    WithdrawDisk withdraw,
    RestoreDisk restore) {

  /// A deleted disk.
  ///
  /// @param top the row of its former active layer, which has the disk's name and ID
  /// @param snapshots the snapshots that were deleted with it
  private record Deleted(
      PoolDirectory poolDir, UUID family, DeletedRow top, List<DeletedRow> snapshots) {}

  /// True if the row represents a deleted disk rather than a snapshot.
  static boolean isDisk(LayerRow layer, DeletedRow row) {
    return row.snapshot().equals(layer.disk());
  }

  private List<Deleted> find(@Nullable String pool) {
    List<Deleted> found = new ArrayList<>();
    List<PoolRow> pools =
        pool == null ? context.respondingPools() : List.of(resolver.pool(pool).row());
    for (PoolRow row : pools) {
      found.addAll(context.read(tx -> find(tx, row)));
    }
    return found;
  }

  private static List<Deleted> find(CatalogTx tx, PoolRow pool) {
    List<DeletedRow> rows = tx.deletedSnapshots(pool.id());
    List<Deleted> found = new ArrayList<>();
    for (DeletedRow row : rows) {
      LayerRow layer = Layers.require(tx, row.layer());
      if (isDisk(layer, row)) {
        List<DeletedRow> snapshots =
            rows.stream()
                .filter(each -> each != row && each.untilMillis() == row.untilMillis())
                .filter(each -> Layers.require(tx, each.layer()).disk().equals(layer.disk()))
                .toList();
        found.add(new Deleted(new PoolDirectory(pool), layer.family(), row, snapshots));
      }
    }
    return found;
  }

  /// Lists the deleted disks of a pool, or of all pools if it is null.
  List<DeletedDiskView> list(@Nullable String pool) {
    return find(pool).stream()
        .map(each -> {
          long bytes = SnapshotTrash.allocated(each.poolDir, each.top.layer());
          for (DeletedRow row : each.snapshots) {
            bytes += SnapshotTrash.allocated(each.poolDir, row.layer());
          }
          return new DeletedDiskView(
              each.poolDir.row().name() + "/" + each.top.name(),
              Instant.ofEpochMilli(each.top.untilMillis()),
              each.snapshots.size(),
              bytes,
              each.top.snapshot());
        })
        .toList();
  }

  /// Deletes a disk with an undelete period, under the family's lock.
  DeleteOutcome delete(ResolvedDisk found, long grace) throws IOException {
    requireReturn(found);
    long until = context.now() + grace;
    withdraw.withdraw(found, until);
    Reaper.Collected collected = reaper.collect(found.poolDir(), found.disk().family(), false);
    return new DeleteOutcome(
        How.WAITING,
        collected.freedBytes(),
        0,
        0,
        0,
        true,
        collected.removed(),
        collected.jobs(),
        collected.notes(),
        Instant.ofEpochMilli(until));
  }

  /// @throws RefusedException if the pool does not support undelete
  static void requireReturn(ResolvedDisk found) {
    if (!found.poolDir().virtual()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "'"
              + found.address()
              + "' is on external storage, where a deleted disk cannot be recovered",
          "Keep its image instead (varve disk unregister), or delete it permanently (--grace"
              + " none).");
    }
  }

  /// Undeletes a disk. If several have the name, chooses the one that expires last.
  DiskView undelete(DiskAddress address, @Nullable String newName) throws IOException {
    return undelete(() -> require(address), address, newName);
  }

  /// Undeletes the disk with this id.
  public DiskView undelete(UUID disk, DiskAddress address, String name) throws IOException {
    return undelete(() -> withId(disk).orElseThrow(() -> notRecoverable(address)), address, name);
  }

  private Optional<Deleted> withId(UUID disk) {
    return find(null).stream().filter(each -> each.top.snapshot().equals(disk)).findFirst();
  }

  /// The ids of all deleted disks that can be undeleted.
  public Set<UUID> ids() {
    return find(null).stream().map(each -> each.top.snapshot()).collect(Collectors.toSet());
  }

  /// Ends the undelete period of a disk. Does nothing if it is not a deleted disk.
  public void discard(UUID disk) throws IOException {
    Deleted found = withId(disk).orElse(null);
    if (found != null) {
      try (PoolLocks.Held _ = context.locks().exclusive(found.poolDir, found.family)) {
        journal.recover(found.poolDir, found.family);
        if (there(found) == null) {
          reaper.endGraces(found.poolDir, found.family, (_, layer) -> layer.disk().equals(disk));
          reaper.collect(found.poolDir, found.family, false);
        }
      }
    }
  }

  private DiskView undelete(Supplier<Deleted> wanted, DiskAddress address, @Nullable String newName)
      throws IOException {
    Deleted first = wanted.get();
    PoolDirectory poolDir = first.poolDir;
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, first.family)) {
      journal.recover(poolDir, first.family);
      ResolvedDisk back = there(first);
      if (back != null) {
        return diskViews.of(back);
      }
      Deleted now = wanted.get();
      if (!now.top.equals(first.top) || !now.family.equals(first.family)) {
        throw new RefusedException(
            ProblemCode.CONFLICT, "'" + address + "' was modified concurrently", "Try again.");
      }
      String name = newName == null ? now.top.name() : newName;
      requireFree(poolDir, name);
      restore.restore(poolDir, now.family, now.top, now.snapshots, name);
    }
    return diskViews.of(resolver.again(first.top.snapshot(), address));
  }

  /// The disk, if the recovery of an interrupted undelete has already restored it.
  private @Nullable ResolvedDisk there(Deleted disk) {
    return context
        .read(tx -> tx.disk(disk.top.snapshot()))
        .map(row -> new ResolvedDisk(disk.poolDir, row))
        .orElse(null);
  }

  private void requireFree(PoolDirectory poolDir, String name) {
    if (context.read(tx -> tx.disk(poolDir.row().id(), name)).isPresent()) {
      throw new AlreadyExistsException(
          ProblemCode.DISK_EXISTS,
          "there is a disk '" + poolDir.row().name() + "/" + name + "' already",
          "Recover it under another name (--as NEW-NAME).");
    }
  }

  private Deleted require(DiskAddress address) {
    List<Deleted> named =
        find(address.pool()).stream()
            .filter(each -> each.top.name().equals(address.disk()))
            .toList();
    if (named.stream().map(each -> each.poolDir.row().id()).distinct().count() > 1) {
      throw new InvalidRequestException(
          ProblemCode.AMBIGUOUS_DISK,
          "disks named '" + address.disk() + "' were deleted in several pools",
          "Specify the pool: POOL/" + address.disk() + ".");
    }
    return named.stream()
        .max(Comparator.comparingLong(each -> each.top.untilMillis()))
        .orElseThrow(() -> notRecoverable(address));
  }

  private static NotFoundException notRecoverable(DiskAddress address) {
    return new NotFoundException(
        ProblemCode.DISK_NOT_FOUND,
        "no deleted disk '" + address.diskOnly() + "' is recoverable",
        "List recoverable disks: varve disk list --deleted");
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;

/// Resolves addresses to pools, disks and snapshots.
public record Resolver(Context context) {

  public PoolDirectory pool(String name) {
    return context
        .read(tx -> tx.pool(name))
        .map(PoolDirectory::new)
        .orElseThrow(() -> noPool(name));
  }

  public static NotFoundException noPool(String name) {
    return new NotFoundException(
        ProblemCode.POOL_NOT_FOUND,
        "there is no pool '" + name + "'",
        "List the pools: varve pool list. Create one: varve pool create NAME DIR. To add an"
            + " existing pool directory: varve pool rescan DIR.");
  }

  /// A short name that matches a disk and its replicas means the original. It does not pass to a
  /// replica when the original is deleted or renamed, because a start script would then boot that.
  public ResolvedDisk disk(DiskAddress address) {
    String pool = address.pool();
    List<ResolvedDisk> named =
        pool == null
            ? context.read(tx -> disksNamed(tx, address))
            : List.of(diskIn(pool(pool), address));
    List<ResolvedDisk> originals = named.size() > 1 ? Originals.of(context, named) : named;
    if (originals.size() == 1) {
      ResolvedDisk found = originals.getFirst();
      String former = address.pool() == null ? Originals.formerPool(context, found) : null;
      if (former == null) {
        return found;
      }
      if (named.size() == 1) {
        throw new NotFoundException(
            ProblemCode.DISK_NOT_FOUND,
            "pool %s no longer has a disk '%s'; %s is only its replica"
                .formatted(former, address.disk(), found.address()),
            "Write %s if you mean the replica, or list the disks: varve disk list %s"
                .formatted(found.address(), former));
      }
    }
    throw new InvalidRequestException(
        ProblemCode.AMBIGUOUS_DISK,
        "a disk '" + address.disk() + "' is in " + named.size() + " pools",
        "Specify one: "
            + named.stream().map(ResolvedDisk::address).collect(Collectors.joining(" or "))
            + ".");
  }

  /// The ID of the disk with this address, if there is one.
  public Optional<UUID> idOf(String address) {
    try {
      return Optional.of(disk(DiskAddress.parse(address)).disk().id());
    } catch (NotFoundException _) {
      return Optional.empty();
    }
  }

  private ResolvedDisk diskIn(PoolDirectory poolDir, DiskAddress address) {
    UUID pool = poolDir.row().id();
    return context
        .rows()
        .find(pool, tx -> tx.disk(pool, address.disk()))
        .map(disk -> new ResolvedDisk(poolDir, disk))
        .orElseThrow(() -> noDisk(address));
  }

  /// The disks of that name in all pools; at least one.
  private static List<ResolvedDisk> disksNamed(CatalogTx tx, DiskAddress address) {
    List<DiskRow> named = tx.disksNamed(address.disk());
    if (named.isEmpty()) {
      throw noDisk(address);
    }
    return named.stream()
        .map(disk -> new ResolvedDisk(new PoolDirectory(poolOf(tx, disk)), disk))
        .toList();
  }

  private static PoolRow poolOf(CatalogTx tx, DiskRow disk) {
    return tx.pool(disk.pool()).orElseThrow(() -> noPool(disk.pool().toString()));
  }

  /// Rereads a disk after locking and journal recovery.
  public ResolvedDisk again(UUID disk, DiskAddress address) {
    return context.read(tx -> {
      DiskRow row = tx.disk(disk).orElseThrow(() -> noDisk(address));
      return new ResolvedDisk(new PoolDirectory(poolOf(tx, row)), row);
    });
  }

  private static NotFoundException noDisk(DiskAddress address) {
    return new NotFoundException(
        ProblemCode.DISK_NOT_FOUND,
        "there is no disk '" + address.diskOnly() + "'",
        "List the disks: varve disk list (--deleted shows recoverable ones). If its files are in a"
            + " pool: varve pool rescan POOL.");
  }

  public static NotFoundException noSnapshot(DiskAddress address) {
    return new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        "there is no snapshot '" + address + "'",
        "List its snapshots: varve snapshot list " + address.diskOnly() + ".");
  }

  /// The row of the snapshot that the address names. Reads only the metadata, and does not check
  /// that it is a storage snapshot.
  public SnapshotRow storageSnapshot(DiskRow disk, DiskAddress address) {
    String name = snapshotName(address);
    return context
        .rows()
        .find(disk.pool(), tx -> tx.snapshot(disk.id(), name))
        .orElseThrow(() -> noSnapshot(address));
  }

  public static String snapshotName(DiskAddress address) {
    String name = address.snapshot();
    if (name == null) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_ADDRESS,
          "'" + address + "' names a disk, expected a snapshot",
          "Use disk@snapshot.");
    }
    return name;
  }
}

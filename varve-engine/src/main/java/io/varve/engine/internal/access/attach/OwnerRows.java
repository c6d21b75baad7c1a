// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.serve.Attachment;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.DiskOwner.State;
import io.varve.engine.shared.Host;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Derives the owners of disks from owner rows and attachments, and changes them. See [Owners].
public record OwnerRows(Context context, AttachmentRows attachments) {

  public Host self() {
    return new Host(attachments.host().id(), attachments.host().name());
  }

  public boolean isSelf(Host host) {
    return host.id().equals(attachments.host().id());
  }

  /// The owner of a disk; empty if no host owns it or it does not exist.
  public Optional<DiskOwner> of(CatalogTx tx, UUID pool, UUID disk) {
    return owner(
        tx,
        disk,
        OwnerRow.ROWS.in(tx, pool).get(disk).orElse(null),
        attachments.live(tx, pool, disk));
  }

  public Optional<DiskOwner> of(ResolvedDisk disk) {
    return context.read(tx -> of(tx, disk.poolDir().row().id(), disk.disk().id()));
  }

  /// The owner of a disk in a shared pool, if it is another host.
  public Optional<DiskOwner> otherHost(ResolvedDisk disk) {
    return isShared(disk.poolDir())
        ? of(disk).filter(owner -> !isSelf(owner.host()))
        : Optional.empty();
  }

  public boolean isShared(PoolDirectory poolDir) {
    return ClusterRow.isShared(context, poolDir);
  }

  /// The owners of a pool's disks.
  public List<DiskOwner> all(CatalogTx tx, UUID pool) {
    Map<UUID, OwnerRow> rows = new HashMap<>();
    OwnerRow.ROWS.in(tx, pool).list().forEach(row -> rows.put(row.disk(), row));
    Map<UUID, Attachment> live = new HashMap<>();
    attachments.all(tx, pool).stream()
        .filter(row -> !row.isRevoked() && !attachments.isStale(row))
        .forEach(row -> live.put(row.disk(), row));
    return Stream.concat(rows.keySet().stream(), live.keySet().stream())
        .distinct()
        .flatMap(disk -> owner(tx, disk, rows.get(disk), live.get(disk)).stream())
        .sorted(Comparator.comparing(owner -> owner.address().toString()))
        .toList();
  }

  private Optional<DiskOwner> owner(
      CatalogTx tx, UUID id, @Nullable OwnerRow stored, @Nullable Attachment live) {
    OwnerRow row = live == null ? stored : withAttachment(stored, live);
    DiskRow disk = row == null ? null : tx.disk(id).orElse(null);
    if (row == null || disk == null) {
      return Optional.empty();
    }
    DiskAddress address = DiskAddress.disk(tx.pool(disk.pool()).orElseThrow().name(), disk.name());
    return Optional.of(
        new DiskOwner(
            disk.pool(),
            id,
            address,
            row.host(),
            row.epoch(),
            row.state(),
            row.target(),
            row.vm(),
            live != null));
  }

  /// An attachment is exclusive, so it takes precedence over the row of a VM that is off.
  private OwnerRow withAttachment(@Nullable OwnerRow stored, Attachment live) {
    if (stored != null && stored.state() != State.STOPPED) {
      return stored;
    }
    Host host =
        attachments.isLocal(live) ? self() : new Host(live.owner().host(), live.owner().hostName());
    return new OwnerRow(
        live.disk(), host, live.epoch(), State.OPEN, null, stored == null ? null : stored.vm());
  }

  /// @throws BusyException if another host owns the disk exclusively
  public void requireNoOtherHost(CatalogTx tx, UUID pool, UUID disk) {
    of(tx, pool, disk).ifPresent(this::requireNoOtherHost);
  }

  private void requireNoOtherHost(DiskOwner owner) {
    if (owner.isExclusive() && !isSelf(owner.host())) {
      throw AttachmentErrors.otherHost(owner);
    }
  }

  /// @throws BusyException if another host owns the disk, or QEMU is taking its file to another
  public void requireChangeable(ResolvedDisk disk) {
    of(disk)
        .ifPresent(owner -> {
          requireNoOtherHost(owner);
          requireFileNotMoving(owner);
        });
  }

  /// The destination of a migration opens the backing chain that the source had at its start.
  ///
  /// @throws BusyException if QEMU is taking a file of this family to another host
  public void requireNoFileMoving(UUID pool, UUID family) {
    context
        .read(tx ->
            OwnerRow.ROWS.in(tx, pool).list().stream()
                .filter(row -> row.state() == State.MOVING)
                .filter(
                    row -> tx.disk(row.disk()).filter(d -> d.family().equals(family)).isPresent())
                .flatMap(row -> of(tx, pool, row.disk()).stream())
                .toList())
        .forEach(OwnerRows::requireFileNotMoving);
  }

  private static void requireFileNotMoving(DiskOwner owner) {
    if (owner.state() == State.MOVING && !owner.served()) {
      throw AttachmentErrors.moving(owner);
    }
  }

  /// See [Owners#claim].
  public List<DiskOwner> claim(List<ResolvedDisk> disks, @Nullable String vm) {
    // Not locked in advance, because a server repeats its claims.
    return context.read(tx ->
        disks.stream()
            .map(disk -> claim(tx, disk.poolDir().row().id(), disk.disk().id(), vm, null))
            .toList());
  }

  /// @param target of a migration that begins; null to claim only
  DiskOwner claim(CatalogTx tx, UUID pool, UUID disk, @Nullable String vm, @Nullable Host target) {
    DiskOwner now = of(tx, pool, disk).filter(DiskOwner::isExclusive).orElse(null);
    if (now == null) {
      State state = target == null ? State.OPEN : State.MOVING;
      return put(tx, pool, new OwnerRow(disk, self(), context.newId(), state, target, vm));
    }
    requireNoOtherHost(now);
    Host moving = now.target();
    if (target != null && moving != null && !moving.id().equals(target.id())) {
      throw AttachmentErrors.moving(now);
    }
    return put(
        tx,
        pool,
        new OwnerRow(
            disk,
            self(),
            now.epoch(),
            target == null ? now.state() : State.MOVING,
            target == null ? moving : target,
            vm == null ? now.vm() : vm));
  }

  /// Records that a disk's VM is registered here and is off, unless the disk has an owner row.
  public void recordStopped(UUID pool, UUID disk, String vm) {
    context.write(tx -> {
      if (tx.disk(disk).isPresent() && OwnerRow.ROWS.in(tx, pool).get(disk).isEmpty()) {
        put(tx, pool, new OwnerRow(disk, self(), context.newId(), State.STOPPED, null, vm));
      }
    });
  }

  /// Like [#recordStopped], but replaces the row of another host on which the VM was off.
  public void recordArrived(UUID pool, UUID disk, String vm) {
    context.write(tx -> {
      if (tx.disk(disk).isPresent()
          && OwnerRow.ROWS
              .in(tx, pool)
              .get(disk)
              .filter(row -> row.state() != State.STOPPED || row.host().id().equals(self().id()))
              .isEmpty()) {
        put(tx, pool, new OwnerRow(disk, self(), context.newId(), State.STOPPED, null, vm));
      }
    });
  }

  private DiskOwner put(CatalogTx tx, UUID pool, OwnerRow row) {
    OwnerRow.ROWS.in(tx, pool).put(row);
    return of(tx, pool, row.disk())
        .orElseThrow(() -> new BusyException(ProblemCode.CONFLICT, "the disk was deleted", ""));
  }

  /// Marks a disk whose VM is starting, until the result is closed. Its VM is still off then, but
  /// its claim must stay.
  public PoolLocks.Held starting(ResolvedDisk disk) throws IOException {
    return context.locks().reading(disk.poolDir(), startMark(disk));
  }

  public boolean isStarting(ResolvedDisk disk) throws IOException {
    return context.locks().isTaken(disk.poolDir(), startMark(disk));
  }

  /// Not the disk's id, which may also be that of its family.
  private static UUID startMark(ResolvedDisk disk) {
    return UUID.nameUUIDFromBytes(("start " + disk.disk().id()).getBytes(StandardCharsets.UTF_8));
  }

  /// Records that the VM is off, unless the disk's owner has changed in any way since it was read.
  public void stop(DiskOwner seen) {
    ifUnchanged(
        seen,
        tx ->
            put(
                tx,
                seen.pool(),
                new OwnerRow(
                    seen.disk(), seen.host(), seen.epoch(), State.STOPPED, null, seen.vm())));
  }

  /// Deletes the row, unless the disk's owner has changed in any way since it was read.
  public void releaseUnchanged(DiskOwner seen) {
    ifUnchanged(seen, tx -> OwnerRow.ROWS.in(tx, seen.pool()).delete(seen.disk()));
  }

  private void ifUnchanged(DiskOwner seen, Consumer<CatalogTx> change) {
    context.write(tx -> {
      if (of(tx, seen.pool(), seen.disk()).filter(seen::equals).isPresent()) {
        change.accept(tx);
      }
    });
  }

  /// Deletes the owner row. An attachment stays, and then decides the owner.
  ///
  /// @throws BusyException if the epoch has changed
  void release(DiskOwner expected) {
    context.write(tx -> {
      if (of(tx, expected.pool(), expected.disk())
          .filter(now -> now.epoch().equals(expected.epoch()))
          .isEmpty()) {
        throw AttachmentErrors.ownerChanged(expected);
      }
      OwnerRow.ROWS.in(tx, expected.pool()).delete(expected.disk());
    });
  }

  /// Deletes the owner rows of a pool.
  ///
  /// @throws BusyException if another host owns one of its disks exclusively
  public void deleteAll(CatalogTx tx, UUID pool) {
    for (DiskOwner owner : all(tx, pool)) {
      requireNoOtherHost(owner);
      OwnerRow.ROWS.in(tx, pool).delete(owner.disk());
    }
  }

  /// Deletes the owner row of a disk that has moved to a pool which is not shared.
  public static void forget(CatalogTx tx, UUID pool, UUID disk) {
    OwnerRow.ROWS.in(tx, pool).delete(disk);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.AttachmentState;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The transactions of [io.varve.engine.shared.Migrations].
public final class MigrationRows {
  private final Context context;
  private final AttachmentRows attachments;
  private final OwnerRows owners;

  public MigrationRows(Context context, AttachmentRows attachments) {
    this.context = context;
    this.attachments = attachments;
    this.owners = new OwnerRows(context, attachments);
  }

  public List<Migration> list() {
    Map<UUID, Migration> byId = new TreeMap<>();
    context.read(this::byDisk).forEach(part -> byId.merge(part.id(), part, MigrationRows::join));
    return List.copyOf(byId.values());
  }

  private List<Migration> byDisk(CatalogTx tx) {
    return tx.pools().stream()
        .flatMap(pool ->
            MigrationRow.ROWS.in(tx, pool.id()).list().stream()
                .flatMap(row -> of(tx, pool.id(), row.disk()).stream()))
        .toList();
  }

  private static Migration join(Migration one, Migration other) {
    return new Migration(
        one.id(),
        one.vm(),
        one.source(),
        one.target(),
        one.mode(),
        one.process(),
        one.arrived() || other.arrived(),
        Stream.concat(one.disks().stream(), other.disks().stream())
            .sorted(Comparator.comparing(disk -> disk.address().toString()))
            .toList());
  }

  /// The migration of a disk, with only that disk.
  public Optional<Migration> of(CatalogTx tx, UUID pool, UUID disk) {
    return MigrationRow.current(tx, pool, disk)
        .flatMap(row ->
            owners.of(tx, pool, disk).map(owner -> view(row, owner, isIntact(tx, pool, row))));
  }

  private static Migration view(MigrationRow row, DiskOwner owner, boolean intact) {
    return new Migration(
        row.migration(),
        owner.vm(),
        owner.host(),
        Objects.requireNonNull(owner.target()),
        row.mode(),
        row.process(),
        row.arrived(),
        List.of(
            new Migration.Disk(
                owner.pool(), owner.disk(), owner.address(), row.attachment() != null, intact)));
  }

  private boolean isIntact(CatalogTx tx, UUID pool, MigrationRow row) {
    Attachment live = attachments.live(tx, pool, row.disk());
    return row.attachment() == null || (live != null && live.epoch().equals(row.attachment()));
  }

  /// Returns the ID of the new migration. The caller holds the locks of the disks' families.
  public UUID begin(
      List<ResolvedDisk> disks,
      @Nullable String vm,
      Host target,
      Migration.Mode mode,
      @Nullable ClientProcess process) {
    UUID id = context.newId();
    context.write(tx -> {
      for (ResolvedDisk disk : disks) {
        UUID pool = disk.poolDir().row().id();
        Attachment live = attachments.live(tx, pool, disk.disk().id());
        requireMovable(tx, disk, live);
        DiskOwner owner = owners.claim(tx, pool, disk.disk().id(), vm, target);
        UUID attachment = live == null ? null : live.epoch();
        MigrationRow.ROWS
            .in(tx, pool)
            .put(
                new MigrationRow(
                    owner.disk(), owner.epoch(), id, mode, attachment, process, false));
      }
    });
    return id;
  }

  private void requireMovable(CatalogTx tx, ResolvedDisk disk, @Nullable Attachment live) {
    UUID pool = disk.poolDir().row().id();
    if (!disk.poolDir().virtual() || ClusterRow.of(tx, pool).isEmpty()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' is in a pool that other hosts do not share".formatted(disk.address()),
          "Move it to a shared pool, or share its pool; see varve pool --help.");
    }
    Optional<Migration> earlier = of(tx, pool, disk.disk().id());
    if (earlier.isPresent()) {
      throw busy(earlier.get(), "is already migrating to");
    }
    if (live != null && live.reset() != null) {
      throw new BusyException(
          ProblemCode.BUSY, "disk '" + disk.address() + "' is being reverted", "Try again later.");
    }
  }

  private static BusyException busy(Migration migration, String what) {
    return new BusyException(
        ProblemCode.BUSY,
        "%s %s host '%s'".formatted(migration.subject(), what, migration.target().name()),
        migration.howToEnd());
  }

  private interface Change {
    void apply(CatalogTx tx, Migration.Disk disk, MigrationRow row);
  }

  /// Changes the rows that still belong to the migration. Returns false if there are none.
  private boolean change(Migration migration, Change change) {
    return context
        .rows()
        .change(tx -> {
          boolean found = false;
          for (Migration.Disk disk : migration.disks()) {
            MigrationRow row = MigrationRow.current(tx, disk.pool(), disk.id()).orElse(null);
            if (row != null && row.migration().equals(migration.id())) {
              change.apply(tx, disk, row);
              found = true;
            }
          }
          return found;
        });
  }

  private static void requireFound(Migration migration, boolean found) {
    if (!found) {
      throw new BusyException(
          ProblemCode.CONFLICT, "the migration of " + migration.subject() + " has ended", "");
    }
  }

  public void markArrived(Migration migration) {
    requireFound(
        migration,
        change(
            migration,
            (tx, disk, row) -> MigrationRow.ROWS.in(tx, disk.pool()).put(row.withArrival())));
  }

  public Attachment.Owner self(String server) {
    LocalHost host = attachments.host();
    return new Attachment.Owner(host.id(), host.name(), host.bootId(), server);
  }

  /// The served disks are closed, and the caller holds the locks of their families.
  public void handOver(Migration migration, Attachment.Owner receiver, Set<ClientProcess> clients) {
    requireFound(
        migration,
        change(
            migration,
            (tx, disk, row) -> {
              if (!row.arrived()) {
                throw busy(migration, "has not arrived on");
              }
              if (!isIntact(tx, disk.pool(), row)) {
                throw interrupted(migration, disk);
              }
              Attachment old = row.attachment() == null ? null : revoke(tx, disk);
              if (old != null) {
                AttachmentRows.in(tx, disk.pool())
                    .put(successor(old, migration.targetEpoch(disk.id()), receiver, clients));
              }
              end(tx, migration, disk, migration.target(), context.newId());
            }));
  }

  private static RefusedException interrupted(Migration migration, Migration.Disk disk) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "host '%s' lost disk '%s' during the migration, so acknowledged writes may be missing"
            .formatted(migration.source().name(), disk.address()),
        migration.vm() == null
            ? "Stop its VM, then run: varve detach " + disk.address() + " --force"
            : "Stop the VM, and start it again after: varve vm migrate %s --abort --force"
                .formatted(migration.vm()));
  }

  private static Attachment successor(
      Attachment old, UUID epoch, Attachment.Owner receiver, Set<ClientProcess> clients) {
    return new Attachment(
        epoch,
        old.pool(),
        old.disk(),
        old.export(),
        receiver,
        old.protocol(),
        AttachmentState.AWAITING_RECONNECT,
        clients.isEmpty() ? Set.of(ClientProcess.UNKNOWN) : clients,
        null,
        Attachment.Content.UNCHANGED);
  }

  /// Keeps the source's processes from the disk for as long as they exist. The relay is among the
  /// unknown clients, and would keep the row for ever.
  private @Nullable Attachment revoke(CatalogTx tx, Migration.Disk disk) {
    Attachment live = attachments.live(tx, disk.pool(), disk.id());
    if (live != null) {
      Set<ClientProcess> known = new HashSet<>(live.clients());
      known.remove(ClientProcess.UNKNOWN);
      AttachmentRows.in(tx, disk.pool())
          .put(live.withClients(known, false).withContent(Attachment.Content.CHANGED).revoked());
    }
    return live;
  }

  /// Without a VM, the attachment alone decides the owner.
  private static void end(
      CatalogTx tx, Migration migration, Migration.Disk disk, Host owner, UUID epoch) {
    MigrationRow.ROWS.in(tx, disk.pool()).delete(disk.id());
    RowTable<OwnerRow> table = OwnerRow.ROWS.in(tx, disk.pool());
    if (migration.vm() == null) {
      table.delete(disk.id());
    } else {
      table.put(new OwnerRow(disk.id(), owner, epoch, DiskOwner.State.OPEN, null, migration.vm()));
    }
  }

  public void abort(Migration migration, boolean force) {
    change(
        migration,
        (tx, disk, row) -> {
          if ((row.arrived() || migration.arrived()) && !force) {
            throw busy(migration, "has already arrived on");
          }
          if (row.arrived() || migration.arrived()) {
            revoke(tx, disk);
          }
          end(tx, migration, disk, migration.source(), row.ownerEpoch());
        });
  }
}

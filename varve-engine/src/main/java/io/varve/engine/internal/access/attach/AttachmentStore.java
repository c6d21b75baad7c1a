// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PendingWrites;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.shared.DiskOwner;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Applies the transitions of [AttachmentState] to the rows.
///
/// A new attachment is written under the family's lock, before its layer is opened. Operations
/// check the rows under the same lock, so neither can overtake the other.
public final class AttachmentStore {
  private static final Duration POLL = Duration.ofMillis(50);

  private final Context context;
  private final AttachmentRows rows;
  private final Resolver resolver;
  private final OwnerRows owners;

  public AttachmentStore(Context context, AttachmentRows rows, Resolver resolver) {
    this.context = context;
    this.rows = rows;
    this.resolver = resolver;
    this.owners = new OwnerRows(context, rows);
  }

  /// The result of [#claim].
  ///
  /// @param created false if an earlier run of the server left the row
  public record Claimed(Attachment attachment, boolean created) {}

  /// Attaches a disk to a server, or continues the server's attachment. The caller holds the
  /// family's lock.
  ///
  /// @throws BusyException if another server has the disk, or its guest must be reset first
  public Claimed claim(ResolvedDisk disk, DiskHost.Claim claim) {
    UUID pool = disk.poolDir().row().id();
    return context
        .rows()
        .change(tx -> {
          Attachment previous = rows.live(tx, pool, disk.disk().id());
          if (previous != null) {
            requireOwn(previous, claim.server());
            return new Claimed(previous, false);
          }
          ClientProcess client = claim.client();
          if (client == null) {
            throw new BusyException(
                ProblemCode.CONFLICT, "disk '" + disk.address() + "' is no longer attached", "");
          }
          Attachment created =
              rows.create(disk, claim.server(), claim.protocol(), Set.of())
                  .withClients(Set.of(client), false);
          insert(tx, created);
          return new Claimed(created, true);
        });
  }

  private void requireOwn(Attachment row, String server) {
    if (!rows.isLocal(row)) {
      throw AttachmentErrors.otherHost(row);
    }
    if (!row.owner().server().equals(server)) {
      throw AttachmentErrors.otherServer(row);
    }
    if (row.needsReset()) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "disk '" + row.export() + "' is being reverted",
          "Try again later.");
    }
  }

  /// The header mark is about the latest revocation only, so earlier ones lose their claim to it.
  private void insert(CatalogTx tx, Attachment created) {
    owners.requireNoOtherHost(tx, created.pool(), created.disk());
    RowTable<Attachment> table = AttachmentRows.in(tx, created.pool());
    for (Attachment old : rows.ofDisk(tx, created.pool(), created.disk())) {
      if (old.content() == Attachment.Content.UNCHANGED) {
        table.put(old.withContent(Attachment.Content.CHANGED));
      }
    }
    table.put(created);
  }

  /// See [Attachments#update].
  public List<Attachment> update(List<Attachment> attachments, UnaryOperator<Attachment> change) {
    return context
        .rows()
        .change(tx -> {
          List<Attachment> changed = new ArrayList<>();
          for (Attachment each : attachments) {
            RowTable<Attachment> table = AttachmentRows.in(tx, each.pool());
            Attachment now = table.get(each.epoch()).orElse(null);
            if (now != null && !now.isRevoked()) {
              changed.add(change.apply(now));
              table.put(changed.getLast());
            }
          }
          return changed;
        });
  }

  /// See [Attachments#restore].
  public boolean restore(Attachment attachment) {
    return context
        .rows()
        .change(tx -> {
          Attachment now =
              AttachmentRows.in(tx, attachment.pool()).get(attachment.epoch()).orElse(null);
          if (now != null) {
            return !now.isRevoked();
          }
          if (rows.live(tx, attachment.pool(), attachment.disk()) != null
              || owners
                  .of(tx, attachment.pool(), attachment.disk())
                  .filter(owner -> owner.isExclusive() && !owners.isSelf(owner.host()))
                  .isPresent()) {
            return false;
          }
          insert(tx, attachment);
          return true;
        });
  }

  /// See [Attachments#release].
  public void release(Attachment attachment) {
    context.write(tx -> {
      RowTable<Attachment> table = AttachmentRows.in(tx, attachment.pool());
      table
          .get(attachment.epoch())
          .filter(now -> !now.isRevoked() && now.reset() == null)
          .filter(now -> MigrationRow.current(tx, now.pool(), now.disk()).isEmpty())
          .ifPresent(now -> table.delete(now.epoch()));
    });
  }

  /// See [Attachments#seal].
  public void seal(Attachment awaited) throws IOException {
    ResolvedDisk disk = resolver.again(awaited.disk(), awaited.export());
    try (PoolLocks.Held lock = context.locks().tryExclusive(disk.poolDir(), disk.disk().family())) {
      // An operation that has the lock is about to replace the active layer.
      if (lock != null) {
        AwaitedLayerRow.seal(context, resolver.again(awaited.disk(), awaited.export()));
      }
    }
  }

  /// See [Attachments#forget].
  public void forget(Attachment revoked, Set<ClientProcess> processes) {
    context.write(tx -> {
      RowTable<Attachment> table = AttachmentRows.in(tx, revoked.pool());
      table
          .get(revoked.epoch())
          .filter(Attachment::isRevoked)
          .ifPresent(now -> {
            Set<ClientProcess> left = new HashSet<>(now.clients());
            left.removeAll(processes);
            if (left.isEmpty() && now.content() != Attachment.Content.TAKEN_OVER) {
              table.delete(now.epoch());
            } else {
              table.put(now.withClients(left, false));
            }
          });
    });
  }

  /// See [Attachments#acknowledgeTakeover].
  public void acknowledgeTakeover(Attachment taken) throws IOException {
    RedoLogs.local().forgetLostWrites(taken.disk());
    context.write(tx -> {
      RowTable<Attachment> table = AttachmentRows.in(tx, taken.pool());
      table
          .get(taken.epoch())
          .ifPresent(now -> table.put(now.withContent(Attachment.Content.WRITES_LOST)));
    });
  }

  /// See [Attachments#deleteStale].
  public void deleteStale() throws IOException {
    for (Attachment row : context.read(tx -> rows.all(tx, null))) {
      if (rows.isStale(row) && (row.isRevoked() || detachStaleLogs(row))) {
        context.write(tx -> AttachmentRows.in(tx, row.pool()).delete(row.epoch()));
      }
    }
  }

  /// Only this host knows that a layer's redo log ended with a reboot; others would refuse the
  /// layer. Returns false while it is locked, as by this host's former CephFS session.
  private boolean detachStaleLogs(Attachment stale) throws IOException {
    if (context.read(tx -> tx.disk(stale.disk())).isEmpty()) {
      return true;
    }
    ResolvedDisk disk = resolver.again(stale.disk(), stale.export());
    try (PoolLocks.Held lock = context.locks().tryExclusive(disk.poolDir(), disk.disk().family())) {
      if (lock == null) {
        return false;
      }
      if (rows.live(disk) == null) {
        for (Path layer : writtenLayers(resolver.again(stale.disk(), stale.export()))) {
          PendingWrites.replay(layer, LockMode.FILLER);
        }
      }
      return true;
    } catch (ImageInUseException _) {
      return false;
    }
  }

  /// See [Attachments#moveServer].
  public void moveServer(String from, String to) {
    for (Attachment row : rows.local(null)) {
      if (row.owner().server().equals(from)) {
        update(List.of(row), now -> now.withServer(to));
      }
    }
  }

  /// See [Attachments#revoke]. Interrupted operations are not recovered first, because one may be
  /// waiting for just this.
  public @Nullable Attachment revoke(ResolvedDisk disk) throws IOException {
    Attachment revoked;
    try (PoolLocks.Held lock = tryLock(disk)) {
      revoked = revokeRow(disk);
      if (lock != null && !ImageUse.of(activeFile(disk)).written()) {
        return finishWithoutServer(disk, revoked);
      }
    }
    if (revoked != null) {
      awaitClosed(disk, revoked);
    }
    return revoked;
  }

  /// The lock's holder may be the very host that hangs. The disk then counts as changed.
  private PoolLocks.@Nullable Held tryLock(ResolvedDisk disk) throws IOException {
    try {
      return context.locks().exclusive(disk.poolDir(), disk.disk().family());
    } catch (BusyException _) {
      return null;
    }
  }

  /// Performs the cleanup that a running server does when it closes a revoked disk.
  ///
  /// @param revoked null if an earlier call has revoked it
  private @Nullable Attachment finishWithoutServer(ResolvedDisk disk, @Nullable Attachment revoked)
      throws IOException {
    boolean lost = false;
    for (Path layer : writtenLayers(disk)) {
      lost |= PendingWrites.discard(layer);
    }
    if (!lost) {
      if (revoked != null) {
        mark(disk);
      }
      return revoked;
    }
    context.config().progress().warning("discarded the unflushed writes of " + disk.address());
    UUID pool = disk.poolDir().row().id();
    List<Attachment> all = context.read(tx -> rows.ofDisk(tx, pool, disk.disk().id()));
    context.write(tx ->
        all.stream()
            .filter(Attachment::isRevoked)
            .forEach(row ->
                AttachmentRows.in(tx, pool).put(row.withContent(Attachment.Content.WRITES_LOST))));
    return revoked != null || all.isEmpty() ? revoked : all.getFirst();
  }

  /// The active layer, and the next one of an interrupted snapshot.
  List<Path> writtenLayers(ResolvedDisk found) {
    Stream<Path> next =
        context.read(tx -> tx.intents(found.poolDir().row().id(), found.disk().family())).stream()
            .map(intent -> Args.decode(intent.args()))
            .filter(args -> found.disk().id().toString().equals(args.textOrNull("disk")))
            .flatMap(args -> Stream.ofNullable(args.idOrNull("next")))
            .map(layer -> found.poolDir().file(PoolDirectory.fileName(layer)));
    return Stream.concat(Stream.of(activeFile(found)), next).filter(Files::exists).toList();
  }

  private @Nullable Attachment revokeRow(ResolvedDisk disk) {
    owners.of(disk).filter(DiskOwner::isExclusive).ifPresent(owners::release);
    Attachment live = rows.live(disk);
    return live == null
        ? null
        : update(List.of(live), Attachment::revoked).stream().findFirst().orElse(null);
  }

  private void awaitClosed(ResolvedDisk disk, Attachment revoked) throws IOException {
    long attempts = context.config().lockWait().dividedBy(POLL);
    while (ImageUse.of(activeFile(disk)).written() && rows.live(disk) == null) {
      if (attempts-- <= 0) {
        throw AttachmentErrors.stillOpen(revoked);
      }
      Waits.pause(context.config(), POLL);
    }
  }

  /// See [Attachments#closeRevoked].
  public void closeRevoked(Attachment revoked, Runnable close) throws IOException {
    boolean closed = false;
    try {
      if (context
          .read(tx -> AttachmentRows.in(tx, revoked.pool()).get(revoked.epoch()))
          .filter(Attachment::hasLostWrites)
          .isPresent()) {
        return;
      }
      ResolvedDisk disk = resolver.again(revoked.disk(), revoked.export());
      try (PoolLocks.Held _ = context.locks().exclusive(disk.poolDir(), disk.disk().family())) {
        // Unless the layer is still locked, the disk may have changed since it was closed.
        boolean open = ImageUse.of(activeFile(disk)).written();
        closed = true;
        close.run();
        if (open) {
          mark(disk);
        }
      }
    } finally {
      if (!closed) {
        close.run();
      }
    }
  }

  private void mark(ResolvedDisk disk) throws IOException {
    try {
      AutoclearBit.UNWRITTEN.set(activeFile(disk));
    } catch (ImageInUseException _) {
      // Another program has the disk now, so it rightly counts as changed.
    }
  }

  private Path activeFile(ResolvedDisk disk) {
    ResolvedDisk now = resolver.again(disk.disk().id(), DiskAddress.parse(disk.address()));
    return now.poolDir().file(Layers.active(context, now.disk()));
  }

  /// See [Attachments#isUnchanged].
  public boolean isUnchanged(Attachment revoked) throws IOException {
    Attachment now =
        context.read(tx -> AttachmentRows.in(tx, revoked.pool()).get(revoked.epoch())).orElse(null);
    return now != null
        && now.content() == Attachment.Content.UNCHANGED
        && context.read(tx -> tx.disk(now.disk())).isPresent()
        && AutoclearBit.UNWRITTEN.isSet(activeFile(resolver.again(now.disk(), now.export())));
  }

  /// See [Attachments#reinstate]. The caller holds the family's exclusive lock.
  public boolean reinstate(ResolvedDisk disk, Attachment revoked, String server)
      throws IOException {
    if (!isUnchanged(revoked)) {
      return false;
    }
    Attachment next = rows.create(disk, server, revoked.protocol(), revoked.clients());
    context.write(tx -> {
      AttachmentRows.in(tx, revoked.pool()).delete(revoked.epoch());
      insert(tx, next);
    });
    return true;
  }
}

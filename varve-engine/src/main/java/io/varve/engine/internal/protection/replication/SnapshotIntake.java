// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.diff.ReceiveSnapshot;
import io.varve.engine.internal.disk.integrity.IncomingChecksums;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.policy.Verb;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.text.Names;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Stores [SnapshotChanges] as a new snapshot in a virtual pool. Creates the disk if necessary, but
/// does not move an existing one.
final class SnapshotIntake {
  /// The maximum time by which a peer's clock may be ahead. A later timestamp is replaced with the
  /// current time, because clones would inherit it.
  private static final Duration CLOCK_SKEW = Duration.ofDays(1);

  /// A partial transfer that nothing has resumed for this long is deleted.
  private static final Duration PARTIAL_LIFETIME = Duration.ofDays(30);

  private final ReplicationDependencies dependencies;
  private final Context context;
  private final PoolDirectory poolDir;
  private final Progress progress;

  /// @param disk its name in the pool
  /// @param parent the snapshot that it is stored on; null for none
  /// @param origin its id at the source
  record Incoming(
      String disk,
      @Nullable SnapshotRow parent,
      UUID origin,
      String name,
      Instant created,
      PendingRemark remark) {}

  SnapshotIntake(ReplicationDependencies dependencies, PoolDirectory poolDir, Progress progress) {
    this.progress = progress;
    this.dependencies = dependencies;
    this.context = dependencies.context();
    this.poolDir = poolDir;
  }

  /// Checks that the pool can receive snapshots, and recovers interrupted transfers.
  void prepare() throws IOException {
    if (!poolDir.virtual()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '" + poolDir.row().name() + "' is external storage, which cannot receive replicas",
          "Create a pool on virtual storage for them: varve pool create backup DIR.");
    }
    poolDir.requirePresent();
    dependencies.journal().recoverUnborn(poolDir);
    expirePartialTransfers();
  }

  /// Deletes every old file, which includes the partial diff streams of earlier releases.
  private void expirePartialTransfers() throws IOException {
    Path folder = poolDir.root().resolve(PoolDirectory.RECEIVING);
    if (!Files.isDirectory(folder)) {
      return;
    }
    try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
      for (Path file : files) {
        if (hasExpired(file)) {
          context.locks().withAnyFence(poolDir, fence -> fence.delete(file));
        }
      }
    }
  }

  private boolean hasExpired(Path file) throws IOException {
    try {
      long age = context.now() - Files.getLastModifiedTime(file).toMillis();
      return age > PARTIAL_LIFETIME.toMillis();
    } catch (NoSuchFileException _) {
      // A parallel transfer has renamed or deleted its file since the listing.
      return false;
    }
  }

  /// Locks the transfer of a snapshot or a VM state.
  static PoolLocks.Held lock(Context context, PoolDirectory poolDir, UUID id) throws IOException {
    PoolLocks.Held held = context.locks().tryJob(poolDir, id);
    if (held == null) {
      throw new BusyException(
          ProblemCode.BUSY,
          "another connection is sending the same snapshot",
          "Retry when it has finished. A connection that hangs times out after some minutes.");
    }
    return held;
  }

  /// A peer's time, or now if it is implausible.
  static Instant plausible(Context context, Instant time) {
    Instant now = Instant.ofEpochMilli(context.now());
    return time.isAfter(Instant.EPOCH) && time.isBefore(now.plus(CLOCK_SKEW)) ? time : now;
  }

  /// Changes without a base hide all content of the parent.
  DiskAddress store(Incoming incoming, SnapshotChanges changes) throws IOException {
    return store(incoming, changes, incoming.parent == null);
  }

  DiskAddress store(Incoming incoming, SnapshotChanges changes, boolean createDisk)
      throws IOException {
    context.rows().requireWritable(poolDir);
    Policy.require(context, poolDir, Verb.STORAGE_SNAPSHOT);
    DiskAddress address =
        new DiskAddress(poolDir.row().name(), Names.check("disk", incoming.disk), null);
    SnapshotRow parent = incoming.parent;
    DiskRow disk = createDisk ? null : dependencies.resolver().disk(address).disk();
    try (PoolLocks.Held lock = lock(context, poolDir, incoming.origin);
        Sources.Opened base = parent == null ? null : open(parent)) {
      SnapshotChanges.Summary summary = changes.summary();
      if (summary.baseSize() != 0 && (base == null || base.chain().size() != summary.baseSize())) {
        throw new RefusedException(
            ProblemCode.NOT_THE_BASE,
            "the base of '%s' has another size than at the source".formatted(address),
            "Delete that snapshot of the copy, and try again.");
      }
      LayerRow below =
          parent == null ? null : context.read(tx -> Layers.require(tx, parent.layer()));
      String key =
          List.of(
                  disk == null ? incoming.disk : disk.id() + disk.name(),
                  below == null ? "" : below.id(),
                  incoming.name,
                  incoming.created.toEpochMilli(),
                  summary)
              .toString();
      PartialLayer partial = new PartialLayer(context, poolDir, lock.fence(), incoming.origin, key);
      PartialLayer.Checkpoint ids = partial.checkpoint();
      requireSpace(changes, ids.dataBytes());
      ReceiveSnapshot.Plan plan =
          new ReceiveSnapshot.Plan(
              poolDir,
              disk == null ? newDisk(incoming.disk, summary.size(), ids) : disk,
              below,
              ids.layer(),
              ids.snapshot(),
              Names.check("snapshot", incoming.name),
              incoming.origin,
              base == null
                  ? Overlays.shape(poolDir, summary.size())
                  : Overlays.shape(
                      poolDir, ((Qcow2Layer) base.chain().top()).info(), summary.size()),
              incoming.remark,
              plausible(context, incoming.created),
              createDisk);
      IncomingChecksums checksums =
          new IncomingChecksums(
              context,
              poolDir,
              below == null ? null : below.id(),
              address.at(incoming.name).toString());
      Path filled =
          partial.fill(
              plan.header(context.now()),
              base == null ? List.of() : base.chain().layers(),
              base != null && summary.baseSize() == 0,
              changes,
              checksums,
              progress);
      dependencies.receive().receiveFilled(plan, filled, tx -> requireFree(tx, plan));
      checksums.store(ids.layer(), ids.snapshot(), incoming.origin);
      partial.forget();
    }
    return address.at(incoming.name);
  }

  /// @param received the part of the data that an earlier attempt has stored
  private void requireSpace(SnapshotChanges changes, long received) {
    FreeSpaceGuard space = FreeSpaceGuard.in(context, poolDir.folder());
    long total = changes.summary().dataBytes();
    long needed = total - received;
    if (needed > space.usable()) {
      needed = (long) ((double) needed * changes.estimateStoredBytes() / total);
    }
    space.require("the replica", Math.max(1, needed));
  }

  /// An open snapshot keeps merges away from the layers that the new one is backed by.
  private Sources.Opened open(SnapshotRow snapshot) {
    DiskAddress address = Replica.addressOf(context, poolDir, snapshot);
    return dependencies
        .operations()
        .opening(
            address,
            found -> dependencies.sources().open(found, address, false, UnaryOperator.identity()));
  }

  private DiskRow newDisk(String name, long size, PartialLayer.Checkpoint ids) {
    return new DiskRow(
        ids.disk(),
        poolDir.row().id(),
        ids.disk(),
        name,
        size,
        ids.active(),
        null,
        context.now(),
        0);
  }

  private void requireFree(CatalogTx tx, ReceiveSnapshot.Plan plan) {
    DiskRow disk = plan.disk();
    if (plan.newDisk() && tx.disk(disk.pool(), disk.name()).isPresent()) {
      throw FreeNames.diskExists(poolDir, disk.name());
    }
    if (tx.snapshot(disk.id(), plan.name()).isPresent()) {
      throw new AlreadyExistsException(
          ProblemCode.SNAPSHOT_EXISTS,
          "a snapshot '%s@%s' was created during the transfer".formatted(disk.name(), plan.name()),
          "Try again.");
    }
  }
}

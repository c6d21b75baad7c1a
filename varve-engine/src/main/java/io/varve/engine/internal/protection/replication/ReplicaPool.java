// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A receiving pool as one sender may use it. Every request finds its disks here.
///
/// @param only the one disk that may be received; null for any
/// @param sender the name from the ssh key's command; null if it has none
record ReplicaPool(
    ReplicationDependencies parts,
    EngineServices services,
    PoolDirectory poolDir,
    @Nullable String only,
    @Nullable String sender) {
  DiskAddress address(String name) {
    if (only != null && !only.equals(name)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "only disk '" + only + "' may be received, not '" + name + "'",
          "Ask the receiver's administrator to allow it.");
    }
    return new DiskAddress(poolDir.row().name(), name, null);
  }

  /// Null if there is no such disk.
  ///
  /// @throws RefusedException if the disk is not a replica of this sender
  @Nullable Replica find(String name, @Nullable SourceId source) {
    Replica replica = Replica.find(parts, address(name));
    return replica == null ? null : replica.admit(sender, source);
  }

  Replica require(String name, @Nullable SourceId source) {
    return Replica.require(parts, address(name)).admit(sender, source);
  }

  /// The replica that a new snapshot goes to; null if that snapshot creates it. The replica of a
  /// fast clone is created here, as a clone of its original's replica.
  ///
  /// @param cloned the original's snapshot as `DISK@SNAPSHOT`, or empty
  @Nullable Replica target(
      String name, @Nullable SourceId source, @Nullable UUID base, String cloned) {
    Replica replica = find(name, source);
    if (replica != null || base == null) {
      return replica;
    }
    if (!cloned.isEmpty()) {
      Replica original = require(DiskAddress.parseSnapshot(cloned).disk(), source);
      services.clones().fast(original.addressOf(original.snapshot(base)), name);
      DiskRow clone = parts.resolver().disk(address(name)).disk();
      // The clone shows the original's data, so only those who may read that may read it.
      ReplicaRow like = original.row();
      String owner = like == null ? null : like.sender();
      parts
          .context()
          .write(
              tx -> ReplicaRow.update(tx, clone, row -> row.withSource(source).withSender(owner)));
    }
    return require(name, source);
  }

  /// Returns the attributes that commit together with a received snapshot.
  ///
  /// @param replica null if the snapshot creates it
  /// @param automatic when it was taken, if retention may delete it
  PendingRemark remark(
      @Nullable Replica replica,
      @Nullable SourceId source,
      String description,
      @Nullable Instant automatic) {
    return PendingRemark.copied(
            description, automatic == null ? null : retentionTime(replica, automatic))
        .received(source, replica == null ? sender : null);
  }

  /// The sender's time of a snapshot, limited to the range from the replica's newest scheduled
  /// snapshot to now. Otherwise a sender could fill the retention periods and displace history.
  private Instant retentionTime(@Nullable Replica replica, Instant claimed) {
    Context context = parts.context();
    Instant now = Instant.ofEpochMilli(context.now());
    if (claimed.isAfter(now) || claimed.isBefore(Instant.EPOCH)) {
      return now;
    }
    List<Instant> earlier = new ArrayList<>();
    for (RemarkRow row : context.read(tx -> RemarkRow.ROWS.in(tx, poolDir.row().id()).list())) {
      Instant other =
          replica != null && row.disk().equals(replica.disk().id()) ? row.mark().taken() : null;
      // A time in the future was recorded while a clock was wrong.
      if (other != null && !other.isAfter(now)) {
        earlier.add(other);
      }
    }
    // A sender whose clock is behind would displace the newest snapshot with each transfer.
    if (!earlier.isEmpty() && claimed.isBefore(Collections.min(earlier).minus(Timestamps.JUMP))) {
      return now;
    }
    earlier.add(claimed);
    return Collections.max(earlier);
  }

  /// Records the snapshot that the source is on, and moves the replica there.
  ///
  /// @param host the name that the sender gives. It may read a replica that it has just created
  /// @return false if the replica has local changes and stays as it is
  boolean moveHead(Replica replica, SnapshotRow target, SourceId source, String host) {
    // A clone shows the data of its original, which may be that of another host.
    boolean created =
        sender == null
            && replica.rowOrEmpty().base() == null
            && replica.received().values().stream().allMatch(replica::owns);
    parts
        .context()
        .write(tx -> {
          Succession.requireSource(tx, replica, source);
          ReplicaRow.update(
              tx,
              replica.disk(),
              row ->
                  (created ? row.withCreator(host) : row).withSource(source).withBase(target.id()));
        });
    return replica.moveTo(target);
  }
}

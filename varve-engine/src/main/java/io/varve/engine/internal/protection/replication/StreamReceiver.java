// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.disk.diff.ApplyStream;
import io.varve.engine.internal.disk.integrity.ChainChecksums;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.model.ApplyOutcome;
import io.varve.engine.model.ApplySpec;
import io.varve.image.diff.internal.DiffHeader;
import io.varve.image.diff.internal.DiffReader;
import io.varve.image.diff.internal.DiffStreamException;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Instant;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Answers `part` and `take`, with which senders without [WireProtocol#TREES] transfer a snapshot
/// as a diff stream. The stream is stored first, because they resume by the digest of its bytes.
final class StreamReceiver implements AutoCloseable {
  private final ReplicaPool pool;
  private final ReplicationDependencies dependencies;
  private final PartialStreams inbox;
  private final WireProtocol wire;

  /// The snapshot whose stream this connection may append to.
  private @Nullable UUID locked;

  private PoolLocks.Held lock = PoolLocks.nothing();

  StreamReceiver(ReplicaPool pool, WireProtocol wire) {
    this.pool = pool;
    this.dependencies = pool.parts();
    this.inbox = new PartialStreams(dependencies.context(), pool.poolDir());
    this.wire = wire;
  }

  /// Reports how much of a stream has arrived, and locks it for this connection.
  void part(Words line) throws IOException {
    UUID snapshot = line.id(1);
    UUID base = line.idOrNull(2);
    close();
    lock = SnapshotIntake.lock(dependencies.context(), pool.poolDir(), snapshot);
    locked = snapshot;
    long length = inbox.length(snapshot, base);
    wire.line("part", length, length == 0 ? WireProtocol.NONE : inbox.digest(snapshot, base));
  }

  void take(Words line) throws IOException {
    // The stream follows without waiting for an answer.
    wire.setOutOfStep(true);
    pool.address(line.raw(1));
    UUID snapshot = line.id(2);
    UUID base = line.idOrNull(3);
    if (!snapshot.equals(locked)) {
      throw line.invalid();
    }
    long from = line.number(4, inbox.length(snapshot, base));
    try (OutputStream part = inbox.open(lock.fence(), snapshot, base, from)) {
      wire.copyPieces(part);
    }
    wire.setOutOfStep(false);
    try {
      String stored = store(line, snapshot, base);
      inbox.delete(lock.fence(), snapshot, base);
      wire.line("done", stored);
    } catch (VarveException e) {
      if (e.code() == ProblemCode.DAMAGED_STREAM || e instanceof RefusedException) {
        // A retry would not succeed with this stream.
        inbox.delete(lock.fence(), snapshot, base);
      }
      throw e;
    }
  }

  /// Turns a complete stream into a snapshot, and returns its address.
  private String store(Words line, UUID snapshot, @Nullable UUID base) throws IOException {
    requireMatchingHeader(snapshot, base);
    String name = line.raw(1);
    Replica replica = pool.target(name, null, base, line.has(8) ? line.raw(8) : "");
    if (replica != null && !replica.received().containsKey(snapshot)) {
      if (base == null) {
        throw replica.unrelated();
      }
      replica.snapshot(base);
    }
    Instant time = Objects.requireNonNullElse(StoredValues.instant(line.raw(6)), Instant.MAX);
    PendingRemark remark =
        pool.remark(replica, null, "", line.raw(5).equals("scheduled") ? time : null);
    ApplySpec spec =
        ApplySpec.USUAL.withStay(true).withSnapshot(Replica.freeName(replica, line.raw(7)));
    ApplyOutcome outcome;
    try (InputStream in = read(snapshot, base)) {
      Instant created = SnapshotIntake.plausible(dependencies.context(), time);
      outcome =
          new ApplyStream(dependencies.streams(), pool.address(name), spec, remark, created)
              .run(in);
    }
    if (!outcome.already()) {
      // These senders have no `head` request.
      Replica now = pool.require(name, null);
      new ChainChecksums(dependencies.context(), pool.poolDir())
          .complete(now.snapshot(snapshot).layer());
      pool.moveHead(now, now.snapshot(snapshot), null);
    }
    return outcome.snapshot();
  }

  private InputStream read(UUID snapshot, @Nullable UUID base) throws IOException {
    return new BufferedInputStream(inbox.read(snapshot, base), WireProtocol.PIECE);
  }

  /// Permissions are checked for the ids in the request, so the stream must have the same.
  private void requireMatchingHeader(UUID snapshot, @Nullable UUID base) throws IOException {
    try (InputStream in = read(snapshot, base)) {
      DiffHeader header = new DiffReader(in).header();
      if (!snapshot.equals(header.toId())
          || !Objects.equals(base, header.fromId())
          || header.hasBase() != (base != null)) {
        throw new DiffStreamException("the stream does not match its request");
      }
    } catch (DiffStreamException e) {
      throw ApplyStream.damaged(e);
    }
  }

  @Override
  public void close() throws IOException {
    PoolLocks.Held held = lock;
    lock = PoolLocks.nothing();
    locked = null;
    held.close();
  }
}

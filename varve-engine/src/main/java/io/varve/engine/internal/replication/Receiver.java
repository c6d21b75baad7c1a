// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Names;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.EngineComponents;
import io.varve.engine.internal.EngineServices;
import io.varve.engine.internal.diff.ApplyStream;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.lifecycle.RemarkRow;
import io.varve.engine.internal.lifecycle.ReplicaRow;
import io.varve.engine.internal.lifecycle.SourceId;
import io.varve.engine.internal.lifecycle.StoredValues;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.model.ApplyOutcome;
import io.varve.engine.model.ApplySpec;
import io.varve.image.diff.DiffHeader;
import io.varve.image.diff.DiffReader;
import io.varve.image.diff.DiffStreamException;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The receiver's end of the copy protocol. It adds disks and snapshots to one pool and moves
/// replicas between their snapshots. No request deletes or overwrites a snapshot, or changes a disk
/// that is not the sender's [Replica].
final class Receiver {
  private final EngineComponents parts;
  private final Context context;
  private final EngineServices services;
  private final PoolSite site;
  private final @Nullable String only;
  private final PartialStreams inbox;
  private final WireProtocol wire;

  /// The snapshot whose stream this connection may append to.
  private @Nullable UUID locked;

  private PoolLocks.Held lock = PoolLocks.nothing();

  /// @param only the one disk that may be received, null for any
  private Receiver(
      EngineComponents parts,
      EngineServices services,
      PoolSite site,
      @Nullable String only,
      WireProtocol wire) {
    this.parts = parts;
    this.context = parts.context();
    this.services = services;
    this.site = site;
    this.only = only;
    this.inbox = new PartialStreams(context, site);
    this.wire = wire;
  }

  /// Serves requests until the sender closes the connection.
  private void run() throws IOException {
    try {
      serve();
    } catch (EOFException e) {
      throw new StoreException(
          ProblemCode.IO_ERROR,
          "the sender disconnected in the middle of a snapshot",
          "The partial transfer is kept, and the next attempt resumes it.",
          e);
    } finally {
      lock.close();
    }
  }

  private void serve() throws IOException {
    inbox.sweep();
    wire.line(WireProtocol.HELLO, WireProtocol.VERSION, WireProtocol.CLONES, WireProtocol.FOLLOWS);
    wire.flush();
    while (true) {
      List<String> line;
      try {
        line = wire.line();
      } catch (EOFException _) {
        return;
      }
      switch (line.getFirst()) {
        case "have" -> answer(() -> have(disk(word(line, 1)), source(line, 2)));
        case "part" -> answer(() -> part(id(line, 1), idOrNull(line, 2)));
        case "take" -> take(line);
        case "head" -> answer(() -> head(disk(word(line, 1)), id(line, 2), source(line, 3)));
        case "rename" -> answer(() -> rename(line));
        case "bye" -> {
          return;
        }
        default -> throw WireProtocol.unexpected(String.join(" ", line));
      }
      wire.flush();
    }
  }

  private interface Answer {
    void give() throws IOException;
  }

  private void answer(Answer answer) throws IOException {
    try {
      answer.give();
    } catch (IOException | RuntimeException e) {
      refuse(Problems.of(e));
    }
  }

  private void refuse(VarveException why) throws IOException {
    wire.line("refused", why.code(), why.reason(), why.cure());
  }

  private DiskAddress disk(String name) {
    if (only != null && !only.equals(name)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "only disk '" + only + "' may be received, not '" + name + "'",
          "Ask the receiver's administrator to allow it.");
    }
    return new DiskAddress(site.row().name(), name, null);
  }

  /// Lists the snapshots that a replica has received.
  private void have(DiskAddress address, @Nullable SourceId sender) throws IOException {
    Replica replica = Replica.find(parts, address, sender);
    if (replica == null) {
      wire.line("end", "new");
      return;
    }
    for (Map.Entry<UUID, SnapshotRow> each : replica.received().entrySet()) {
      wire.line("copy", each.getKey(), each.getValue().name());
    }
    SourceId source = replica.source();
    if (sender == null || source == null) {
      wire.line("end", "old");
    } else {
      wire.line("end", "old", source.disk());
    }
  }

  /// Reports how much of a stream has arrived, and locks it for this connection.
  private void part(UUID snapshot, @Nullable UUID base) throws IOException {
    lock.close();
    PoolLocks.Held taken = context.locks().tryJob(site, snapshot);
    locked = taken == null ? null : snapshot;
    if (taken == null) {
      throw new BusyException(
          ProblemCode.BUSY,
          "another connection is sending the same snapshot",
          "Retry when it has finished. A connection that hangs times out after some minutes.");
    }
    lock = taken;
    long length = inbox.length(snapshot, base);
    wire.line("part", length, length == 0 ? WireProtocol.NONE : inbox.digest(snapshot, base));
  }

  private void head(DiskAddress address, UUID snapshot, @Nullable SourceId sender)
      throws IOException {
    Replica replica = Replica.require(parts, address, sender);
    SnapshotRow target = replica.snapshot(snapshot);
    boolean moved = replica.moveTo(target, sender);
    wire.line("head", moved ? "moved" : "stays", replica.addressOf(target));
  }

  private void rename(List<String> line) throws IOException {
    DiskAddress from = disk(word(line, 1));
    DiskAddress to = disk(word(line, 2));
    SourceId sender = source(line, 3);
    if (sender == null) {
      throw WireProtocol.unexpected(String.join(" ", line));
    }
    Replica.require(parts, from, sender).requireUnchanged();
    wire.line("done", services.disks().rename(from, to.disk()).address());
  }

  /// A `take` request.
  ///
  /// @param cloned the snapshot here that a new replica is cloned from, or empty
  /// @param sender null for an older sender
  private record Take(
      DiskAddress target,
      UUID snapshot,
      @Nullable UUID base,
      boolean scheduled,
      String time,
      String name,
      String cloned,
      @Nullable SourceId sender) {}

  private void take(List<String> line) throws IOException {
    Take take =
        new Take(
            disk(word(line, 1)),
            id(line, 2),
            idOrNull(line, 3),
            word(line, 5).equals("scheduled"),
            word(line, 6),
            word(line, 7),
            line.size() > 8 ? word(line, 8) : "",
            source(line, 9));
    long from = number(line, 4);
    if (!take.snapshot.equals(locked)
        || from < 0
        || from > inbox.length(take.snapshot, take.base)) {
      throw WireProtocol.unexpected(String.join(" ", line));
    }
    try (OutputStream part = inbox.open(lock.fence(), take.snapshot, take.base, from)) {
      wire.copyPieces(part);
    } catch (EOFException e) {
      throw e;
    } catch (IOException | VarveException e) {
      // The sender is still writing. It reads this when its write fails.
      VarveException why = Problems.of(e);
      refuse(why);
      wire.flush();
      throw why;
    }
    answer(() -> {
      try {
        ApplyOutcome outcome = store(take);
        inbox.delete(lock.fence(), take.snapshot, take.base);
        wire.line("done", outcome.snapshot());
      } catch (VarveException e) {
        if (e.code() == ProblemCode.DAMAGED_STREAM || e instanceof RefusedException) {
          // A retry would not succeed with this stream.
          inbox.delete(lock.fence(), take.snapshot, take.base);
        }
        throw e;
      }
    });
  }

  /// Turns a complete stream into a snapshot.
  private ApplyOutcome store(Take take) throws IOException {
    requireMatchingHeader(take);
    Replica replica = Replica.find(parts, take.target, take.sender);
    if (replica == null && take.base != null) {
      if (!take.cloned.isEmpty()) {
        makeClone(take, take.base);
      }
      replica = Replica.require(parts, take.target, take.sender);
    }
    SnapshotRow branchPoint = null;
    if (replica != null && !replica.received().containsKey(take.snapshot)) {
      if (take.base == null) {
        branchPoint = replica.branchPoint(take.sender);
      } else {
        replica.snapshot(take.base);
      }
    }
    // QEMU allows snapshot names that Varve does not.
    String name = Names.isValid(take.name) ? take.name : "snapshot";
    ApplySpec spec =
        ApplySpec.USUAL
            .withStay(true)
            .withSnapshot(replica == null ? name : replica.freeName(name));
    PendingRemark remark =
        PendingRemark.received(take.sender, take.scheduled ? time(take, replica) : null);
    ApplyOutcome outcome;
    try (InputStream in = read(take)) {
      outcome = new ApplyStream(parts, take.target, spec, branchPoint, remark).run(in);
    }
    if (!outcome.already() && take.sender == null) {
      // An older sender has no `head` request.
      Replica now = Replica.require(parts, take.target, null);
      now.moveTo(now.snapshot(take.snapshot), null);
    }
    return outcome;
  }

  private InputStream read(Take take) throws IOException {
    return new BufferedInputStream(inbox.read(take.snapshot, take.base), WireProtocol.PIECE);
  }

  /// Permissions are checked for the ids in the request, so the stream must have the same.
  private void requireMatchingHeader(Take take) throws IOException {
    try (InputStream in = read(take)) {
      DiffHeader header = new DiffReader(in).header();
      if (!take.snapshot.equals(header.toId())
          || !Objects.equals(take.base, header.fromId())
          || header.hasBase() != (take.base != null)) {
        throw new DiffStreamException("the stream does not match its request");
      }
    } catch (DiffStreamException e) {
      throw ApplyStream.damaged(e);
    }
  }

  /// Creates the replica of a fast clone as a clone of its original's replica.
  private void makeClone(Take take, UUID base) throws IOException {
    DiskAddress original = disk(DiskAddress.parseSnapshot(take.cloned).disk());
    Replica replica = Replica.require(parts, original, take.sender);
    SnapshotRow row = replica.snapshot(base);
    services.clones().fast(replica.addressOf(row), take.target.disk());
    DiskRow clone = parts.resolver().disk(take.target).disk();
    context.write(tx -> ReplicaRow.update(tx, clone, take.sender, null));
  }

  /// The sender's time of a snapshot, limited to the range from the replica's newest scheduled
  /// snapshot to now. Otherwise a sender could fill the retention periods and displace history.
  private Instant time(Take take, @Nullable Replica replica) {
    Instant now = Instant.ofEpochMilli(context.now());
    Instant time = StoredValues.instant(take.time);
    if (time == null || time.isAfter(now) || time.isBefore(Instant.EPOCH)) {
      return now;
    }
    if (replica == null) {
      return time;
    }

    UUID disk = parts.resolver().disk(take.target).disk().id();
    for (RemarkRow row : context.read(tx -> RemarkRow.ROWS.in(tx, site.row().id()).list())) {
      Instant other = row.disk().equals(disk) ? row.mark().taken() : null;
      // A time in the future was recorded while a clock was wrong.
      if (other != null && other.isAfter(time) && !other.isAfter(now)) {
        time = other;
      }
    }
    return time;
  }

  private static @Nullable SourceId source(List<String> line, int at) {
    try {
      return at < line.size() ? SourceId.parse(line.get(at)) : null;
    } catch (IllegalArgumentException _) {
      throw WireProtocol.unexpected(String.join(" ", line));
    }
  }

  private static String word(List<String> line, int at) {
    if (at >= line.size()) {
      throw WireProtocol.unexpected(String.join(" ", line));
    }
    return line.get(at);
  }

  private static @Nullable UUID idOrNull(List<String> line, int at) {
    return word(line, at).equals(WireProtocol.NONE) ? null : id(line, at);
  }

  private static UUID id(List<String> line, int at) {
    UUID id = StoredValues.uuid(word(line, at));
    if (id == null) {
      throw WireProtocol.unexpected(String.join(" ", line));
    }
    return id;
  }

  private static long number(List<String> line, int at) {
    try {
      return Long.parseUnsignedLong(word(line, at));
    } catch (NumberFormatException _) {
      throw WireProtocol.unexpected(String.join(" ", line));
    }
  }

  /// Receives into a pool.
  static void serve(
      EngineComponents parts,
      EngineServices services,
      PoolSite site,
      @Nullable String only,
      InputStream in,
      OutputStream out) {
    Problems.guard(() -> {
      if (!site.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + site.row().name() + "' is external storage, which cannot receive replicas",
            "Create a pool on virtual storage for them: varve pool create backup DIR.");
      }
      site.requirePresent();
      new Receiver(parts, services, site, only, new WireProtocol(in, out)).run();
      return true;
    });
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.EngineComponents;
import io.varve.engine.internal.EngineServices;
import io.varve.engine.internal.lifecycle.SourceId;
import io.varve.engine.internal.lifecycle.StoredValues;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The sender's end of the copy protocol: one method for each request.
final class Sender implements Copies.Connection {
  /// The stream's own digest proves what arrived. A digest of the result would read the whole disk.
  private static final DiffSpec STREAM = DiffSpec.USUAL.withResultDigest(false);

  private final EngineComponents parts;
  private final EngineServices services;
  private final Schedules schedules;
  private final WireProtocol wire;
  private final List<String> features;

  private Sender(
      EngineComponents parts,
      EngineServices services,
      Schedules schedules,
      WireProtocol wire,
      List<String> features) {
    this.parts = parts;
    this.services = services;
    this.schedules = schedules;
    this.wire = wire;
    this.features = features;
  }

  static Sender open(
      EngineComponents parts, EngineServices services, Schedules schedules, WireProtocol wire)
      throws IOException {
    List<String> hello = wire.line(WireProtocol.HELLO, 2);
    if (!hello.get(1).equals(WireProtocol.VERSION)) {
      throw new RefusedException(
          ProblemCode.DAMAGED_STREAM,
          "the receiver uses copy protocol %s, and this Varve uses %s"
              .formatted(WireProtocol.plain(hello.get(1)), WireProtocol.VERSION),
          "Install the same Varve version on both hosts.");
    }
    return new Sender(parts, services, schedules, wire, hello);
  }

  /// True if the receiver denies this sender a name: its key is limited to another disk, or the
  /// disk of that name is not its replica.
  static boolean isDenial(RefusedException e) {
    return e.code() == ProblemCode.NOT_ALLOWED_HERE || e.code() == ProblemCode.DISK_EXISTS;
  }

  boolean supports(String feature) {
    return features.contains(feature);
  }

  @Override
  public CopyOutcome send(DiskAddress disk, String as, String to, boolean snapshot) {
    Copies.Snapshotting policy =
        snapshot ? Copies.Snapshotting.IF_CHANGED : Copies.Snapshotting.NEVER;
    return new ReplicationRun(parts, services, schedules, List.of(), policy)
        .sendOne(this, disk, as, to);
  }

  /// Runs requests. If the connection breaks, the error is the receiver's last refusal, if any.
  <T> T guard(Problems.Body<T> requests) {
    try {
      return Problems.guard(requests);
    } catch (VarveException e) {
      if (!wire.isBroken()) {
        throw e;
      }
      try {
        answer();
      } catch (IOException noRefusal) {
        e.addSuppressed(noRefusal);
      }
      throw new StoreException(
          ProblemCode.IO_ERROR,
          "the connection broke",
          "Send again; the transfer resumes where it stopped.",
          e);
    }
  }

  /// What the receiver has under one name.
  ///
  /// @param snapshots their names on the receiver by their ids here, in the order of their arrival
  /// @param source the disk that the receiver recorded as the replica's source, if any
  record Listing(boolean exists, SequencedMap<UUID, String> snapshots, @Nullable UUID source) {
    static final Listing NONE = new Listing(false, new LinkedHashMap<>(), null);

    boolean has(@Nullable UUID snapshot) {
      return snapshots.containsKey(snapshot);
    }

    @Nullable UUID newest() {
      return snapshots.isEmpty() ? null : snapshots.lastEntry().getKey();
    }
  }

  Listing have(String name, SourceId source) throws IOException {
    request("have", name, source);
    SequencedMap<UUID, String> snapshots = new LinkedHashMap<>();
    while (true) {
      List<String> line = answer();
      switch (line.getFirst()) {
        case "copy" ->
            snapshots.put(
                WireProtocol.second(line, UUID::fromString), WireProtocol.plain(line.getLast()));
        case "end" -> {
          UUID recorded = line.size() > 2 ? StoredValues.uuid(line.get(2)) : null;
          return new Listing(line.contains("old"), snapshots, recorded);
        }
        default -> throw WireProtocol.unexpected(String.join(" ", line));
      }
    }
  }

  /// Needs [WireProtocol#FOLLOWS].
  void rename(String from, String to, SourceId source) throws IOException {
    request("rename", from, to, source);
    answer("done", 2);
  }

  /// The answer to [#head].
  ///
  /// @param snapshot its address on the receiver
  /// @param moved false if the replica has local changes and was left as it is
  record Head(String snapshot, boolean moved) {}

  /// Moves a replica to one of its snapshots. Needs [WireProtocol#FOLLOWS].
  Head head(String name, UUID snapshot, SourceId source) throws IOException {
    request("head", name, snapshot, source);
    List<String> line = answer("head", 3);
    return new Head(WireProtocol.plain(line.get(2)), line.get(1).equals("moved"));
  }

  /// The snapshot that a stream starts from.
  ///
  /// @param cloned the snapshot on the receiver that the replica is cloned from first, or empty
  record Base(UUID id, DiskAddress address, String cloned) {
    static Base of(SnapshotView view) {
      return new Base(view.id(), SourceHistory.address(view), "");
    }
  }

  /// One snapshot to send.
  ///
  /// @param base null to send the whole disk
  /// @param taken the time that the receiver's retention goes by
  /// @param automatic the receiver's retention may delete it
  record Step(
      String replica,
      SourceId source,
      @Nullable Base base,
      SnapshotView next,
      Instant taken,
      boolean automatic) {
    private Object baseId() {
      return base == null ? WireProtocol.NONE : base.id;
    }
  }

  /// @param snapshot its address on the receiver
  record Sent(String snapshot, long sentBytes, long resumedBytes) {}

  Sent take(Step step) throws IOException {
    request("part", step.next.id(), step.baseId());
    List<String> part = answer("part", 3);
    long known = WireProtocol.second(part, Long::valueOf);
    long sent;
    try {
      sent = stream(step, known, part.get(2));
    } catch (ResumingOutputStream.OtherStream _) {
      known = 0;
      sent = stream(step, 0, "");
    }
    return new Sent(WireProtocol.plain(answer("done", 2).getLast()), sent, known);
  }

  private long stream(Step step, long known, String digest) throws IOException {
    Base base = step.base;
    ResumingOutputStream out =
        new ResumingOutputStream(
            known,
            digest,
            () -> {
              wire.line(
                  "take",
                  step.replica,
                  step.next.id(),
                  step.baseId(),
                  known,
                  step.automatic ? "scheduled" : "kept",
                  step.taken,
                  step.next.name(),
                  base == null ? "" : base.cloned,
                  step.source);
              return wire.pieces();
            });
    try {
      services
          .diffs()
          .send(base == null ? null : base.address, SourceHistory.address(step.next), STREAM, out);
    } catch (VarveException e) {
      if (e.getCause() instanceof ResumingOutputStream.OtherStream other) {
        throw other;
      }
      if (out.isStarted() && !wire.isBroken()) {
        // End the stream and skip its refusal, so that other disks can use the connection.
        wire.pieces().close();
        wire.line();
      }
      throw e;
    }
    out.close();
    return out.sent();
  }

  private void request(Object... words) throws IOException {
    wire.line(words);
    wire.flush();
  }

  private List<String> answer(String first, int words) throws IOException {
    List<String> line = answer();
    if (!line.getFirst().equals(first) || line.size() < words) {
      throw WireProtocol.unexpected(String.join(" ", line));
    }
    return line;
  }

  /// @throws RefusedException for every refusal, with the receiver's problem code
  private List<String> answer() throws IOException {
    List<String> line = wire.line();
    if (line.getFirst().equals("refused") && line.size() == 4) {
      ProblemCode code = ProblemCode.IO_ERROR;
      for (ProblemCode each : ProblemCode.values()) {
        code = each.name().equals(line.get(1)) ? each : code;
      }
      throw new RefusedException(
          code,
          "on the receiver: " + WireProtocol.plain(line.get(2)),
          WireProtocol.plain(line.get(3)));
    }
    return line;
  }

  @Override
  public void close() {
    try {
      request("bye");
    } catch (IOException _) {
      // Every request has had its answer, so nothing depends on this one.
    }
  }
}

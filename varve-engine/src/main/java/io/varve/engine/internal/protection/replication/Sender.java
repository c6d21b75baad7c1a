// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import java.io.IOException;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The sender's end of the copy protocol: one method for each request.
final class Sender implements Copies.Connection {
  /// Bounds the memory that a receiver's listing can take.
  private static final int MAX_SNAPSHOTS = 1_000_000;

  private final ReplicationDependencies dependencies;
  private final DiskSend diskSend;
  private final WireProtocol wire;
  private final @Nullable LocalReceiver local;

  /// Replicates one disk over a connection.
  interface DiskSend {
    CopyOutcome run(
        Sender sender, DiskAddress disk, String as, String to, Copies.Snapshotting policy);
  }

  private Sender(
      ReplicationDependencies dependencies,
      DiskSend diskSend,
      WireProtocol wire,
      @Nullable LocalReceiver local) {
    this.local = local;
    this.dependencies = dependencies;
    this.diskSend = diskSend;
    this.wire = wire;
  }

  /// @param local the receiver, if it runs in this process
  static Sender open(
      ReplicationDependencies dependencies,
      DiskSend diskSend,
      WireProtocol wire,
      @Nullable LocalReceiver local)
      throws IOException {
    Words hello = wire.words();
    if (hello.keyword().equals(ReadServer.HELLO)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "this ssh key may only read the replicas",
          "Select the key whose command is 'varve disk receive', with VARVE_SSH or ~/.ssh/config.");
    }
    wire.requireSupported(hello.expect(WireProtocol.HELLO));
    return new Sender(dependencies, diskSend, wire, local);
  }

  /// True if the receiver denies this sender a name: its key is limited to another disk, or the
  /// disk of that name is not its replica.
  static boolean isDenial(RefusedException e) {
    return e.code() == ProblemCode.NOT_ALLOWED_HERE || e.code() == ProblemCode.DISK_EXISTS;
  }

  @Override
  public CopyOutcome send(DiskAddress disk, String as, String to, boolean snapshot) {
    Copies.Snapshotting policy =
        snapshot ? Copies.Snapshotting.IF_CHANGED : Copies.Snapshotting.NEVER;
    return diskSend.run(this, disk, as, to, policy);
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
        wire.answer();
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

  /// A snapshot on the receiver.
  ///
  /// @param id its ID on the receiver
  /// @param stateDisks the number of disks in its VM state there; 0 if it has none
  /// @param memory that state includes the guest's memory
  record Entry(UUID id, String name, String description, long stateDisks, boolean memory) {
    Entry with(String newName, String newDescription) {
      return new Entry(id, newName, newDescription, stateDisks, memory);
    }
  }

  /// The receiver's listing of one replica.
  ///
  /// @param snapshots by [Entry#id], oldest first
  /// @param source the disk that the receiver recorded as the replica's source, if any
  /// @param vm the id of that disk's VM, if the receiver has recorded one
  record Listing(
      boolean exists,
      SequencedMap<UUID, Entry> snapshots,
      @Nullable UUID source,
      @Nullable UUID vm) {
    static final Listing NONE = new Listing(false, new LinkedHashMap<>(), null, null);

    boolean has(@Nullable UUID snapshot) {
      return snapshots.containsKey(snapshot);
    }

    @Nullable UUID newest() {
      return snapshots.isEmpty() ? null : snapshots.lastEntry().getKey();
    }
  }

  /// @param source null to add a side branch
  Listing have(String name, @Nullable SourceId source) throws IOException {
    wire.request("have", name, source);
    SequencedMap<UUID, Entry> snapshots = new LinkedHashMap<>();
    Words line = wire.answer();
    for (; !line.keyword().equals("end"); line = wire.answer()) {
      UUID id = line.expect("copy").id(1);
      if (snapshots.size() == MAX_SNAPSHOTS) {
        throw line.invalid();
      }
      snapshots.put(id, new Entry(id, line.text(2), line.text(3), line.number(4), line.flag(5)));
    }
    return line.raw(1).equals("old")
        ? new Listing(true, snapshots, line.idOrNull(2), line.idOrNull(3))
        : new Listing(false, snapshots, null, null);
  }

  void rename(String from, String to, SourceId source) throws IOException {
    wire.request("rename", from, source, to);
    wire.answer().expect("done");
  }

  /// Makes `source` the source of a replica that has one of these snapshots.
  void claim(String name, SourceId source, SourceGeneration generation, List<UUID> snapshots)
      throws IOException {
    Stream<Object> words =
        Stream.of("succeed", name, source, generation.number(), generation.host());
    wire.request(Stream.concat(words, snapshots.stream()).toArray());
    wire.answer().expect("done");
  }

  /// The answer to [#locate].
  ///
  /// @param generation that of the successor, if there is one
  /// @param host of the successor, or empty
  /// @param replica the name of a replica of the disk, of its original or of its successor; or null
  record Standing(boolean superseded, long generation, String host, @Nullable String replica) {}

  /// Asks whether a disk has a successor.
  ///
  /// @param recorded false if the disk was restored without a generation
  Standing locate(
      String name,
      SourceId source,
      SourceGeneration generation,
      boolean recorded,
      List<UUID> snapshots)
      throws IOException {
    Stream<Object> words =
        Stream.of(
            "locate",
            name,
            source,
            recorded ? generation.number() : WireProtocol.NONE,
            Objects.toString(generation.vm(), WireProtocol.NONE));
    wire.request(Stream.concat(words, snapshots.stream()).toArray());
    Words line = wire.answer();
    long number = line.number(1, Succession.MAX_GENERATION);
    return line.keyword().equals("current")
        ? new Standing(false, number, "", line.textOrNull(2))
        : new Standing(true, number, line.expect("superseded").text(2), line.textOrNull(3));
  }

  /// Returns the snapshot's name on the receiver, which may not have followed.
  String label(String name, SourceId source, Entry wanted, boolean automatic) throws IOException {
    wire.request("label", name, source, wanted.id, wanted.name, wanted.description, automatic);
    return wire.answer().expect("done").text(1);
  }

  void state(ReplicaState offer, StateIntake.FileSource files) throws IOException {
    StateOffers.write(wire, offer);
    wire.flush();
    for (Words line = wire.answer(); !line.keyword().equals("done"); line = wire.answer()) {
      String name = line.expect("want").raw(1);
      if (!offer.files().containsKey(name)) {
        throw line.invalid();
      }
      requireSent(RangeFrames.send(wire, sink -> files.copy(name, RangeFrames.asStream(sink))));
    }
  }

  void settings(String name, SourceId source, String text) throws IOException {
    wire.line("settings", name, source);
    wire.sendText(text);
    wire.answer().expect("done");
  }

  private long requireSent(RangeFrames.Sent sent) throws IOException {
    VarveException failure = sent.failure();
    if (failure != null) {
      // The receiver repeats the failure. Skip that, so that other disks can use the connection.
      wire.words();
      throw failure;
    }
    return sent.dataBytes();
  }

  /// The answer to [#head].
  ///
  /// @param snapshot its address on the receiver
  /// @param moved false if the replica has local changes and was left as it is
  /// @param damaged the receiver has recorded that this snapshot, or its VM state, is damaged
  record Head(String snapshot, boolean moved, boolean damaged) {}

  /// Moves a replica to one of its snapshots.
  ///
  /// @param vm the name of the disk's VM, or empty
  Head head(String name, UUID snapshot, SourceId source, String vm, SourceGeneration generation)
      throws IOException {
    wire.request(
        "head",
        name,
        source,
        snapshot,
        vm,
        generation.vm(),
        generation.number(),
        generation.host());
    Words line = wire.answer().expect("head");
    return new Head(line.text(2), line.raw(1).equals("moved"), line.flag(3));
  }

  /// The snapshot that a transfer starts from.
  ///
  /// @param id its ID on the receiver
  /// @param cloned the snapshot on the receiver that the replica is cloned from first, or empty
  record Base(UUID id, DiskAddress address, String cloned) {}

  /// One snapshot to send.
  ///
  /// @param base null to send the whole disk
  /// @param taken when it was first taken
  /// @param automatic the receiver's retention may delete it
  record Step(
      String replica,
      @Nullable SourceId source,
      @Nullable Base base,
      SnapshotView next,
      Instant taken,
      boolean automatic,
      String description) {
    @Nullable UUID baseId() {
      return base == null ? null : base.id;
    }
  }

  /// @param snapshot its address on the receiver
  record Sent(String snapshot, long sentBytes, long resumedBytes) {}

  Sent put(Step step) throws IOException {
    Base base = step.base;
    DiskAddress snapshot = SourceHistory.address(step.next);
    // No guest has a mirror's data in the page cache, or will need it there.
    boolean mirror =
        MirrorRow.of(dependencies.context(), dependencies.resolver().disk(snapshot).disk())
            .isPresent();
    try (LocalChanges changes =
        LocalChanges.open(
            mirror ? dependencies.uncached() : dependencies,
            base == null ? null : base.address,
            snapshot,
            true,
            dependencies.context().progress("send"))) {
      wire.line(
          "put",
          step.replica,
          step.source,
          step.next.id(),
          step.baseId(),
          base == null ? "" : base.cloned,
          step.next.name(),
          step.next.created().toEpochMilli(),
          step.automatic,
          step.description,
          step.taken.toEpochMilli());
      if (local != null) {
        return handOver(local.handoff(), changes);
      }
      RemoteChanges.offer(wire, changes.summary());
      Words line = wire.answer();
      long sent = 0;
      if (!line.keyword().equals("done")) {
        sent = requireSent(RemoteChanges.send(wire, line, changes));
        line = wire.answer().expect("done");
      }
      return new Sent(line.text(1), sent, changes.summary().dataBytes() - sent);
    }
  }

  private Sent handOver(Handoff handoff, SnapshotChanges changes) throws IOException {
    handoff.offer(changes);
    wire.flush();
    try {
      String stored = wire.answer().expect("done").text(1);
      return new Sent(
          stored, handoff.dataBytes(), changes.summary().dataBytes() - handoff.dataBytes());
    } catch (RefusedException e) {
      throw Objects.requireNonNullElse(handoff.failure(), e);
    }
  }

  @Override
  public void close() {
    try (local) {
      wire.request("bye");
    } catch (IOException _) {
      // Every request has had its answer, so nothing depends on this one.
    }
  }
}

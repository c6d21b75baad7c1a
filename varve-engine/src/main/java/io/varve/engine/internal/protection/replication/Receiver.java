// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.StateFileChecksums;
import io.varve.engine.internal.store.lifecycle.FormerNamesRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolSupervisor;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.Replicas;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.text.Names;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The receiver's end of the copy protocol. It adds disks, snapshots and VM states to one pool, and
/// moves replicas between their snapshots. No request reads, deletes or overwrites their content,
/// or changes a disk that is not the sender's [Replica].
final class Receiver {
  private final ReplicaPool pool;
  private final ReplicationDependencies dependencies;
  private final Context context;
  private final PoolDirectory poolDir;
  private final SnapshotIntake intake;
  private final WireProtocol wire;
  private final StateIndex stateIndex;
  private final Succession succession;
  private final @Nullable Handoff handoff;
  private boolean located;

  private Receiver(ReplicaPool pool, WireProtocol wire, @Nullable Handoff handoff) {
    this.handoff = handoff;
    this.pool = pool;
    this.dependencies = pool.parts();
    this.context = dependencies.context();
    this.poolDir = pool.poolDir();
    // The sender shows the progress.
    this.intake = new SnapshotIntake(dependencies, poolDir, (_, _) -> {});
    this.stateIndex = new StateIndex(StateFolder.of(context, poolDir)::all);
    this.wire = wire;
    this.succession = new Succession(pool, wire);
  }

  /// Serves requests until the sender closes the connection, or the pool's file system hangs.
  ///
  /// @param handoff null unless the sender runs in this process
  static void serve(ReplicaPool pool, InputStream in, OutputStream out, @Nullable Handoff handoff)
      throws IOException {
    try {
      new PoolSupervisor(pool.parts().context())
          .run(
              List.of(pool.poolDir()),
              () -> {
                new Receiver(pool, new WireProtocol(in, out, "the sender"), handoff).run();
                return true;
              });
    } catch (StoreException e) {
      if (e.code() == ProblemCode.NOT_RESPONDING) {
        // The abandoned worker owns the first protocol object.
        WireProtocol last = new WireProtocol(in, out, "the sender");
        try (Closeable _ = last::flush) {
          last.refuse(e);
          throw e;
        }
      }
      throw e;
    }
  }

  private void run() throws IOException {
    ClusterRow.requireQuorum(context, poolDir);
    intake.prepare();
    wire.greet(WireProtocol.HELLO, "clones", "trees", "generations", "checksums", "settings");
    for (Words line = next(); line != null; line = next()) {
      located |= line.keyword().equals("locate");
      answer(handler(line), line);
    }
  }

  /// Null at the end of the conversation.
  private @Nullable Words next() throws IOException {
    try {
      Words line = wire.words();
      return line.keyword().equals("bye") ? null : line;
    } catch (EOFException _) {
      return null;
    }
  }

  private interface Handler {
    void answer(Words line) throws IOException;
  }

  private Handler handler(Words line) {
    return switch (line.keyword()) {
      case "have" -> this::have;
      case "put" -> this::put;
      case "state" -> this::state;
      case "label" -> this::label;
      case "head" -> this::head;
      case "settings" -> this::settings;
      case "rename" -> this::rename;
      case "locate" -> succession::locate;
      case "succeed" -> succession::succeed;
      default -> throw line.invalid();
    };
  }

  private void answer(Handler handler, Words line) throws IOException {
    try {
      // A connection may outlast the quorum. The rest of a refused request is not read.
      wire.setOutOfStep(true);
      ClusterRow.requireQuorum(context, poolDir);
      wire.setOutOfStep(false);
      handler.answer(line);
    } catch (IOException | RuntimeException e) {
      if (wire.isBroken()) {
        throw new StoreException(
            ProblemCode.IO_ERROR,
            "the sender disconnected in the middle of a snapshot",
            "The partial transfer is kept, and the next attempt resumes it.",
            e);
      }
      VarveException why = Problems.of(e);
      wire.refuse(why);
      if (wire.isOutOfStep()) {
        // The sender is still writing. It reads the refusal when its write fails.
        wire.flush();
        throw why;
      }
    }
    wire.flush();
  }

  private static SourceId source(Words line, int at) {
    return line.parse(at, SourceId::parse);
  }

  /// Null for a superseded source, which only adds a side branch.
  private static @Nullable SourceId sourceOrNull(Words line) {
    return line.raw(2).equals(WireProtocol.NONE) ? null : source(line, 2);
  }

  /// Lists the snapshots that a replica has received.
  private void have(Words line) throws IOException {
    if (!located) {
      // A sender announces no version, but only an outdated one begins with this request.
      throw wire.outdatedPeer();
    }
    Replica replica = pool.find(line.raw(1), sourceOrNull(line));
    if (replica == null) {
      wire.line("end", "new");
      return;
    }
    Map<UUID, String> descriptions =
        context.read(tx ->
            replica.received().values().stream()
                .collect(Collectors.toMap(SnapshotRow::id, row -> remark(tx, row).description())));
    Map<UUID, SavedVmState> states =
        stateIndex.of(replica.received().values().stream().map(SnapshotRow::id).toList());
    for (Map.Entry<UUID, SnapshotRow> each : replica.received().entrySet()) {
      SnapshotRow row = each.getValue();
      SavedVmState state = states.get(row.id());
      wire.line(
          "copy",
          each.getKey(),
          row.name(),
          descriptions.get(row.id()),
          state == null ? 0 : state.record().disks().size(),
          state != null && state.memory() != null);
    }
    SourceId recorded = replica.source();
    wire.line("end", "old", recorded == null ? null : recorded.disk(), replica.rowOrEmpty().vmId());
  }

  private RemarkRow remark(CatalogTx tx, SnapshotRow row) {
    return RemarkRow.ROWS
        .in(tx, poolDir.row().id())
        .get(row.id())
        .orElse(RemarkRow.empty(row.id(), row.disk()));
  }

  /// `put NAME SOURCE ID BASE CLONED SNAPSHOT CREATED AUTOMATIC DESCRIPTION TAKEN`
  private void put(Words line) throws IOException {
    SnapshotChanges changes = handoff == null ? new RemoteChanges(wire, wire.words()) : handoff;
    SourceId source = sourceOrNull(line);
    UUID id = line.id(3);
    UUID base = line.idOrNull(4);
    Instant created = line.time(7);
    String description = line.description(9);
    if ((base == null) != (changes.summary().baseSize() == 0)) {
      throw line.invalid();
    }
    Replica replica =
        source == null
            ? pool.require(line.raw(1), null)
            : pool.target(line.raw(1), source, base, line.raw(5));
    if (replica != null && replica.received().containsKey(id)) {
      wire.line("done", replica.addressOf(replica.snapshot(id)));
      return;
    }
    if (replica != null && base == null && (source == null || replica.source() == null)) {
      // Only the recorded source may start a branch with a whole disk.
      throw replica.unrelated();
    }
    // A side branch must not compete with the current one for the periods of retention.
    Instant automatic = line.flag(8) && source != null ? line.time(10) : null;
    SnapshotIntake.Incoming incoming =
        new SnapshotIntake.Incoming(
            line.raw(1),
            replica == null ? null : base == null ? replica.newest() : replica.snapshot(base),
            id,
            Replica.freeName(replica, line.raw(6)),
            created,
            pool.remark(replica, source, description, automatic));
    wire.line("done", intake.store(incoming, changes));
  }

  /// Asks for the files of a state that are not stored yet.
  private void state(Words line) throws IOException {
    wire.setOutOfStep(true);
    ReplicaState offer = StateOffers.read(wire, line);
    wire.setOutOfStep(false);
    List<SnapshotRow> members = new ArrayList<>();
    for (ReplicaState.Member member : offer.disks()) {
      members.add(ownSnapshot(pool.require(member.disk(), null), member.snapshot()));
    }
    new StateIntake(context, poolDir)
        .store(
            offer,
            members,
            true,
            (name, out) -> {
              wire.request("want", name);
              RangeFrames.receiveAll(wire, 0, offer.files().getOrDefault(name, 0L), out);
            });
    wire.line("done");
  }

  /// The snapshots that back a clone belong to another replica.
  private static SnapshotRow ownSnapshot(Replica replica, UUID origin) {
    SnapshotRow row = replica.snapshot(origin);
    if (!replica.owns(row)) {
      throw replica.foreign("is only a clone of snapshot " + origin);
    }
    return row;
  }

  /// `label NAME SOURCE ID SNAPSHOT DESCRIPTION AUTOMATIC`. A snapshot keeps its name if the new
  /// one is taken, or if it was renamed here. A renamed snapshot is no longer subject to retention.
  private void label(Words line) throws IOException {
    Replica replica = pool.require(line.raw(1), source(line, 2));
    SnapshotRow row = replica.snapshot(line.id(3));
    String wanted = line.raw(4);
    String description = line.description(5);
    boolean rename =
        replica.owns(row)
            && Names.isValid(wanted)
            && !replica.hasName(wanted)
            && context.read(tx -> remark(tx, row)).mark().name().equals(row.name())
            && keepName(row.id(), row.name());
    if (rename) {
      pool.services().snapshots().rename(replica.addressOf(row), wanted);
    }
    if (replica.owns(row)) {
      context.write(tx -> {
        RemarkRow now = remark(tx, row).withDescription(description);
        RemarkRow.Mark mark = now.mark();
        // A collision gave it a number, so getting its own name back changes nothing else.
        boolean numbered = row.name().matches(Pattern.quote(wanted) + "-\\d+");
        RemarkRow.Origin origin = numbered && line.flag(6) ? mark.origin() : RemarkRow.Origin.USER;
        (rename
                ? now.withMark(
                    new RemarkRow.Mark(origin, wanted, mark.taken(), mark.sequence(), mark.vm()))
                : now)
            .store(tx, poolDir.row().id());
      });
    }
    wire.line("done", rename ? wanted : row.name());
  }

  private boolean keepName(UUID owner, String name) {
    return FormerNamesRow.add(context, poolDir.row().id(), owner, name);
  }

  /// A VM state records its VM's name. A replica without one has only this label.
  private void assign(Replica replica, @Nullable String vm, @Nullable UUID vmId)
      throws IOException {
    UUID disk = replica.disk().id();
    String before = replica.rowOrEmpty().vm();
    if (before == null
        || before.equals(vm)
        || StateFolder.of(context, poolDir).all().stream()
            .filter(state -> state.record().vm().equals(before))
            .flatMap(state -> state.record().disks().stream())
            .anyMatch(member -> member.disk().equals(disk))
        || keepName(disk, before)) {
      context.write(tx -> ReplicaRow.update(tx, replica.disk(), row -> row.withVm(vm, vmId)));
    }
  }

  /// `head NAME SOURCE ID VM VM_ID GENERATION HOST`
  private void head(Words line) throws IOException {
    SourceId source = source(line, 2);
    Replica replica = pool.require(line.raw(1), source);
    SnapshotRow target = replica.snapshot(line.id(3));
    String vm = line.raw(4).isEmpty() ? null : line.name(4);
    succession.confirm(replica, source, line);
    assign(replica, vm, line.idOrNull(5));
    boolean moved = pool.moveHead(replica, target, source, Succession.host(line, 7));
    requireLayers(replica, target);
    if (vm != null) {
      requireStateFiles(replica, target);
    }
    wire.line(
        "head",
        moved ? "moved" : "stays",
        replica.addressOf(target),
        new KnownDamage(context).affects(poolDir, target));
  }

  /// A listing opens the files of snapshots, but not those of deleted ones that still back them.
  private void requireLayers(Replica replica, SnapshotRow target) {
    for (Path file : chain(target)) {
      // A merge may have removed the layer meanwhile.
      if (Files.notExists(file) && chain(target).contains(file)) {
        throw new DamagedException(
            ProblemCode.LAYER_MISSING,
            "%s needs the missing file %s".formatted(replica.addressOf(target), file),
            "Restore that file, or rename the replica on the receiver and send again.");
      }
    }
  }

  private List<Path> chain(SnapshotRow top) {
    return context
        .read(tx -> tx.layer(top.layer()).map(layer -> Layers.chain(tx, layer)).orElse(List.of()))
        .stream()
        .map(poolDir::file)
        .toList();
  }

  private void requireStateFiles(Replica replica, SnapshotRow target) throws IOException {
    for (SavedVmState state : stateIndex.of(List.of(target.id())).values()) {
      List<String> missing = new StateFileChecksums(context, poolDir).missing(state);
      if (!missing.isEmpty()) {
        throw new DamagedException(
            ProblemCode.FILE_NOT_FOUND,
            "the VM state of %s has lost these files: %s"
                .formatted(replica.addressOf(target), String.join(", ", missing)),
            "Take a new snapshot of the VM, and send again.");
      }
    }
  }

  /// `settings NAME SOURCE`, and the text
  private void settings(Words line) throws IOException {
    String text = wire.receiveText(Replicas.Settings.MAX_BYTES);
    SourceId source = source(line, 2);
    Replica replica = pool.require(line.raw(1), source);
    if (!text.equals(replica.rowOrEmpty().settings())) {
      context.write(tx -> {
        Succession.requireSource(tx, replica, source);
        ReplicaRow.update(tx, replica.disk(), row -> row.withSettings(text));
      });
    }
    wire.line("done");
  }

  /// `rename NAME SOURCE NEW`
  private void rename(Words line) throws IOException {
    DiskAddress to = pool.address(line.raw(3));
    Replica replica = pool.require(line.raw(1), source(line, 2));
    replica.requireUnchanged();
    if (!keepName(replica.disk().id(), line.raw(1))) {
      throw replica.foreign("has had too many names");
    }
    wire.line(
        "done", pool.services().disks().rename(pool.address(line.raw(1)), to.disk()).address());
  }
}

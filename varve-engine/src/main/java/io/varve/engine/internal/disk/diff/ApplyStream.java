// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ApplyOutcome;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.policy.Verb;
import io.varve.engine.text.Names;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffApplier;
import io.varve.image.diff.internal.DiffHeader;
import io.varve.image.diff.internal.DiffReader;
import io.varve.image.diff.internal.DiffStreamException;
import io.varve.image.diff.internal.DiskDigest;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Applies one stream to one disk: finds the base, stores the result as a snapshot, and moves the
/// disk to it. Each step is idempotent, so an interrupted run is resumed by repeating it.
final class ApplyStream {
  private final StreamDependencies deps;
  private final DiskAddress target;
  private final ApplySpec spec;

  ApplyStream(StreamDependencies deps, DiskAddress target, ApplySpec spec) {
    this.deps = deps;
    this.target = target;
    this.spec = spec;
  }

  ApplyOutcome run(InputStream in) throws IOException {
    try {
      return apply(new DiffReader(in));
    } catch (DiffStreamException e) {
      throw damaged(e);
    }
  }

  private static DamagedException damaged(DiffStreamException e) {
    return new DamagedException(
        ProblemCode.DAMAGED_STREAM,
        String.valueOf(e.getMessage()),
        "Send it again; the target is unchanged.",
        e);
  }

  private ApplyOutcome apply(DiffReader stream) throws IOException {
    DiffHeader header = stream.header();
    UUID origin = header.toId();
    if (origin == null) {
      throw new DiffStreamException("the stream has no id for its result");
    }
    ResolvedDisk found = find(header);
    if (found == null) {
      return makeDisk(stream, origin);
    }
    if (!spec.stay() || !found.poolDir().virtual()) {
      deps.definitions().requireNotSaved(List.of(found));
    }
    if (!found.poolDir().virtual()) {
      return applyInside(stream, origin);
    }
    SnapshotRow there = new CopyOfSnapshot(deps.context(), found).find(origin);
    if (there != null) {
      readToEnd(stream);
      return outcome(found, there.name(), true, resume(there), stream, false);
    }
    Policy.require(deps.context(), found.poolDir(), Verb.STORAGE_SNAPSHOT);
    requireBase(header, found);
    return receive(stream, origin, found);
  }

  private static void requireBase(DiffHeader header, ResolvedDisk found) {
    if (!header.hasBase()) {
      throw new AlreadyExistsException(
          ProblemCode.DISK_EXISTS,
          "the stream contains a whole disk, but disk '" + found.address() + "' exists already",
          "Name a disk that does not exist, or delete this one first.");
    }
  }

  /// Drains a stream that is not needed, so that the sender does not fail.
  private static void readToEnd(DiffReader stream) throws IOException {
    boolean more = true;
    while (more) {
      more = stream.next(NOWHERE);
    }
  }

  private ApplyOutcome applyInside(DiffReader stream, UUID origin) {
    ApplyInside inside = new ApplyInside(deps, spec, stream, origin);
    return deps.operations()
        .onDisk(
            target,
            found -> {
              try {
                return applyInside(inside, stream, found);
              } catch (DiffStreamException e) {
                throw damaged(e);
              }
            });
  }

  private ApplyOutcome applyInside(ApplyInside inside, DiffReader stream, ResolvedDisk found)
      throws IOException {
    deps.operations().requireNoGuest(List.of(found));
    InternalSnapshot there = inside.there(found);
    if (there != null) {
      readToEnd(stream);
      return outcome(found, there.name(), true, inside.resume(found, there), stream, false);
    }
    requireBase(stream.header(), found);
    String name = snapshotName(stream.header());
    boolean moved = inside.change(found, name);
    return outcome(found, name, false, moved, stream, stream.result() != null);
  }

  private static final DiffReader.Receiver NOWHERE =
      new DiffReader.Receiver() {
        @Override
        public void data(long start, ByteBuffer bytes) {}

        @Override
        public void zero(long start, long length) {}
      };

  /// The target; null if it must be created.
  private @Nullable ResolvedDisk find(DiffHeader header) throws IOException {
    try {
      // Recover interrupted operations first. One may already have received this stream.
      String pool = target.pool();
      deps.journal()
          .recoverUnborn(
              pool == null ? deps.resolver().disk(target).poolDir() : deps.resolver().pool(pool));
      return deps.operations().onDisk(target, found -> found);
    } catch (NotFoundException e) {
      if (header.hasBase() || e.code() != ProblemCode.DISK_NOT_FOUND) {
        throw header.hasBase() && e.code() == ProblemCode.DISK_NOT_FOUND
            ? new NotFoundException(
                ProblemCode.DISK_NOT_FOUND,
                e.reason(),
                "The stream contains only the changes since '"
                    + header.disk()
                    + "@"
                    + header.fromName()
                    + "'. Apply a --full stream of that snapshot first.")
            : e;
      }
      return null;
    }
  }

  private ApplyOutcome receive(DiffReader stream, UUID origin, ResolvedDisk before)
      throws IOException {
    DiffHeader header = stream.header();
    String name = snapshotName(header);
    SnapshotRow base = new StreamBase(deps, before, header, spec.trustBase()).find();
    // Reread the disk, because finding the base may have taken a snapshot of it.
    ResolvedDisk found = deps.resolver().again(before.disk().id(), target);
    boolean move = !spec.stay();
    if (move) {
      requireMovable(found, base);
    }
    deps.context().write(tx -> requireFree(tx, found, name));
    String owner = deps.context().read(tx -> Layers.requireDisk(tx, base.disk())).name();
    DiskAddress baseAddress = new DiskAddress(found.poolDir().row().name(), owner, base.name());
    try (Sources.Opened opened =
        deps.operations()
            .opening(
                baseAddress,
                again ->
                    deps.sources().open(again, baseAddress, false, UnaryOperator.identity()))) {
      requireSize(opened.chain().size(), header);
      LayerRow layer = deps.context().read(tx -> Layers.require(tx, base.layer()));
      ReceiveSnapshot.Plan plan =
          new ReceiveSnapshot.Plan(
              found.poolDir(),
              found.disk(),
              layer,
              deps.context().newId(),
              deps.context().newId(),
              name,
              origin,
              Overlays.shape(
                  found.poolDir(), ((Qcow2Layer) opened.chain().top()).info(), header.toSize()));
      deps.receive()
          .receive(
              plan,
              opened,
              chain -> fill(deps.context(), found.poolDir().folder(), stream, chain),
              tx -> requireFree(tx, found, name));
    }
    boolean moved = move && moveTo(found, name, base);
    return outcome(found, name, false, moved, stream, stream.result() != null);
  }

  private ApplyOutcome makeDisk(DiffReader stream, UUID origin) throws IOException {
    DiffHeader header = stream.header();
    Context context = deps.context();
    PoolDirectory poolDir = deps.resolver().pool(poolName());
    String name = snapshotName(header);
    if (!poolDir.virtual()) {
      ResolvedDisk made = ApplyInside.make(deps, poolDir, target.disk(), name, stream, origin);
      return outcome(made, name, false, true, stream, stream.result() != null);
    }
    Policy.require(context, poolDir, Verb.STORAGE_SNAPSHOT);
    UUID disk = context.newId();
    UUID pool = poolDir.row().id();
    DiskRow row =
        new DiskRow(
            disk,
            pool,
            disk,
            Names.check("disk", target.disk()),
            header.toSize(),
            context.newId(),
            null,
            context.now(),
            0);
    ReceiveSnapshot.Plan plan =
        new ReceiveSnapshot.Plan(
            poolDir,
            row,
            null,
            context.newId(),
            context.newId(),
            name,
            origin,
            Overlays.shape(poolDir, header.toSize()));
    deps.receive()
        .receive(
            plan,
            null,
            chain -> fill(deps.context(), poolDir.folder(), stream, chain),
            tx -> {
              if (tx.disk(pool, row.name()).isPresent()) {
                throw FreeNames.diskExists(poolDir, row.name());
              }
            });
    ResolvedDisk made = new ResolvedDisk(poolDir, row);
    return outcome(made, name, false, true, stream, stream.result() != null);
  }

  private String poolName() {
    String pool = target.pool();
    if (pool == null) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_ADDRESS,
          "'" + target + "' is a new disk and needs a pool",
          "Write POOL/" + target.disk() + ".");
    }
    return pool;
  }

  private String snapshotName(DiffHeader header) {
    String wanted = spec.snapshot() != null ? spec.snapshot() : header.toName();
    if (wanted.isEmpty()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_NAME,
          "the stream contains no snapshot name",
          "Name the new snapshot (--as NAME).");
    }
    return Names.check("snapshot", wanted);
  }

  private static void requireFree(CatalogTx tx, ResolvedDisk found, String name) {
    if (tx.snapshot(found.disk().id(), name).isPresent()) {
      throw nameTaken(found, name);
    }
  }

  static AlreadyExistsException nameTaken(ResolvedDisk found, String name) {
    return new AlreadyExistsException(
        ProblemCode.SNAPSHOT_EXISTS,
        "a snapshot '" + found.address() + "@" + name + "' exists already, with other content",
        "Choose another name for the new snapshot (--as NAME).");
  }

  static void requireSize(long base, DiffHeader header) {
    if (base != header.fromSize()) {
      throw new RefusedException(
          ProblemCode.NOT_THE_BASE,
          "the base has %d bytes here, but %d at the source".formatted(base, header.fromSize()),
          "It is a different snapshot; name the right one (--base SNAP).");
    }
  }

  /// Writes the stream to a chain, and verifies the sender's checksum if there is one.
  static void fill(Context context, Path folder, DiffReader stream, Chain chain)
      throws IOException {
    DiffApplier.apply(
        stream, chain, FreeSpaceGuard.watched(context, folder, context.progress("apply")));
    byte[] expected = stream.result();
    if (expected == null) {
      return;
    }
    byte[] found = DiskDigest.of(chain, context.progress("checksum"));
    if (!DiskDigest.same(expected, found)) {
      throw new DamagedException(
          ProblemCode.NOT_THE_BASE,
          "the result does not match the source: its checksum differs, so the base here is a"
              + " different snapshot or was modified",
          "The target is unchanged. Send the whole disk (--full), or find the right base.");
    }
  }

  private void requireMovable(ResolvedDisk found, SnapshotRow base) throws IOException {
    if (spec.keepAs() != null || spec.discard() || isUnchangedSince(found, base)) {
      return;
    }
    throw movedOn(found, base.name());
  }

  static RefusedException movedOn(ResolvedDisk found, String base) {
    return new RefusedException(
        ProblemCode.NOT_THE_BASE,
        "disk '"
            + found.address()
            + "' is in use or differs from its snapshot '"
            + base
            + "', the base of the stream",
        "Keep its changes (--keep-as NAME), discard them (--discard), or only add the snapshot"
            + " (--stay).");
  }

  /// True if the disk is unchanged since the snapshot.
  private boolean isUnchangedSince(ResolvedDisk found, SnapshotRow snapshot) throws IOException {
    return DiskChanges.equalsSnapshot(deps.context(), found, snapshot);
  }

  /// Reverts the disk to the received snapshot, after rechecking it for changes under the lock.
  private boolean moveTo(ResolvedDisk before, String name, SnapshotRow base) {
    return deps.operations()
        .onDisk(
            target,
            found -> {
              requireMovable(found, base);
              SnapshotRow to =
                  deps.context()
                      .read(tx -> tx.snapshot(before.disk().id(), name))
                      .orElseThrow(() -> Resolver.noSnapshot(target.diskOnly().at(name)));
              revert(found, to);
              return true;
            });
  }

  private void revert(ResolvedDisk found, SnapshotRow to) throws IOException {
    deps.operations().requireNoGuest(List.of(found));
    LayerRow layer = deps.context().read(tx -> Layers.require(tx, to.layer()));
    deps.revert().revert(found, layer, spec.keepAs());
    deps.reaper().collect(found.poolDir(), found.disk().family(), false);
  }

  /// Resumes a run that was interrupted between storing and moving. A disk that has changed since
  /// is not moved.
  private boolean resume(SnapshotRow there) {
    if (spec.stay()) {
      return false;
    }
    return deps.operations()
        .onDisk(
            target,
            found -> {
              if (isUnchangedSince(found, there)) {
                return true;
              }
              UUID parent = deps.context().read(tx -> Layers.require(tx, there.layer())).parent();
              SnapshotRow base =
                  parent == null
                      ? null
                      : deps.context().read(tx -> tx.snapshotOfLayer(parent)).orElse(null);
              if (base == null || !isUnchangedSince(found, base)) {
                return false;
              }
              revert(found, there);
              return true;
            });
  }

  private static ApplyOutcome outcome(
      ResolvedDisk found,
      String name,
      boolean already,
      boolean moved,
      DiffReader stream,
      boolean verified) {
    return new ApplyOutcome(
        found.address() + "@" + name, already, moved, verified, stream.totals());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.integrity.AcceptedChange;
import io.varve.engine.internal.disk.integrity.CopyVerifier;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.diff.internal.DiffOp;
import io.varve.image.qcow2.InternalSnapshot;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Two states of a disk, open for reading.
///
/// @param from the older one, or null for an empty disk
/// @param sides the layers of each above their common base
public record DiffSource(@Nullable State from, State to, DiffOp.Sides sides)
    implements AutoCloseable {

  /// One open state.
  ///
  /// @param address its full address
  /// @param layers its chain, top first
  /// @param id the snapshot's ID, or null for a disk's current state
  /// @param createdMillis the snapshot's time, or 0 for a disk
  public record State(
      Sources.Opened opened,
      ResolvedDisk found,
      String address,
      List<UUID> layers,
      @Nullable UUID id,
      long createdMillis) {
    public long size() {
      return opened.chain().size();
    }

    /// This state, reported as the disk rather than as its temporary snapshot.
    private State asDisk() {
      return new State(opened, found, found.address(), layers, null, 0);
    }
  }

  /// Opens both states. Image locks keep their contents unchanged until they are closed.
  public static DiffSource open(
      Context context,
      OperationRunner operations,
      Sources sources,
      @Nullable DiskAddress fromAddress,
      DiskAddress toAddress) {
    State to = state(context, operations, sources, toAddress);
    State from = null;
    try {
      from = fromAddress == null ? null : state(context, operations, sources, fromAddress);
      State newer = to;
      State older = from;
      return Problems.guard(() ->
          new DiffSource(
              older,
              newer,
              older == null
                  ? DiffOp.Sides.whole(newer.opened.chain())
                  : sides(older, newer).withForced(accepted(context, older))));
    } catch (RuntimeException e) {
      closeAfter(to, e);
      if (from != null) {
        closeAfter(from, e);
      }
      throw e;
    }
  }

  /// Reports the sides that are temporary snapshots as their disks.
  public DiffSource asDisks(boolean fromIsDisk, boolean toIsDisk) {
    return new DiffSource(
        from != null && fromIsDisk ? from.asDisk() : from, toIsDisk ? to.asDisk() : to, sides);
  }

  /// @throws io.varve.engine.DamagedException if the difference includes data that is known to be
  ///   damaged
  public void requireUndamaged(Context context) throws IOException {
    UUID base = from == null ? null : from.layers.getFirst();
    new KnownDamage(context).requireNone(to.found.poolDir(), to.layers.getFirst(), base);
  }

  /// Compares the data of the difference with its checksums.
  void verify(Context context) throws IOException {
    RangeSet.Builder ranges = new RangeSet.Builder();
    DiffOp.ranges(sides, (start, length, _) -> ranges.add(start, start + length));
    List<UUID> base = from == null ? List.of() : from.layers;
    List<UUID> unshared =
        Stream.concat(to.layers.stream(), base.stream())
            .filter(layer -> to.layers.contains(layer) != base.contains(layer))
            .toList();
    UUID top =
        to.layers.stream().skip(to.opened.compute() == null ? 0 : 1).findFirst().orElse(null);
    try (CopyVerifier verifier = new CopyVerifier(context, to.found.poolDir(), top)) {
      verifier.verifyChanges(ranges.build(), unshared);
    }
  }

  /// Refuses a state that another program has changed, because the difference would lack that. A
  /// pool that this process can only read is not verified.
  void requireUnmodified(Context context) throws IOException {
    for (State state : from == null ? List.of(to) : List.of(from, to)) {
      PoolDirectory poolDir = state.found.poolDir();
      if (poolDir.virtual()
          && context.rows().hostRefusal(poolDir) == null
          && Files.isWritable(poolDir.root())) {
        new OutsideChanges(context, poolDir).requireNone(state.layers.getFirst());
      }
    }
  }

  private static void closeAfter(State state, RuntimeException e) {
    try {
      state.opened.close();
    } catch (IOException again) {
      e.addSuppressed(again);
    }
  }

  private static State state(
      Context context, OperationRunner operations, Sources sources, DiskAddress address) {
    return operations.opening(
        address,
        found -> {
          Sources.Opened opened = sources.open(found, address, false, UnaryOperator.identity());
          try {
            return describe(context, found, address, opened);
          } catch (RuntimeException e) {
            opened.close();
            throw e;
          }
        });
  }

  private static State describe(
      Context context, ResolvedDisk found, DiskAddress address, Sources.Opened opened) {
    String name = address.snapshot();
    LayerRow top = null;
    UUID id = null;
    long created = 0;
    InternalSnapshot inside = opened.compute();
    if (inside != null) {
      id = ComputeSnapshots.idOf(found.disk(), inside);
      created = inside.takenAt().toEpochMilli();
    } else if (name != null) {
      Optional<SnapshotRow> row = context.read(tx -> tx.snapshot(found.disk().id(), name));
      SnapshotRow snapshot =
          row.filter(r -> r.kind() == SnapshotKind.STORAGE)
              .orElseThrow(() -> Resolver.noSnapshot(address));
      top = context.read(tx -> Layers.require(tx, snapshot.layer()));
      id = snapshot.id();
      created = snapshot.createdMillis();
    }
    if (top == null) {
      top = Layers.active(context, found.disk());
    }
    String full = found.address() + (name == null ? "" : "@" + name);
    return new State(opened, found, full, chain(context, top), id, created);
  }

  private static List<UUID> chain(Context context, LayerRow top) {
    return context.read(tx -> {
      List<UUID> chain = new ArrayList<>();
      LayerRow layer = top;
      while (layer != null && chain.size() < Layers.MAX_DEPTH) {
        chain.add(layer.id());
        UUID parent = layer.parent();
        layer = parent == null ? null : tx.layer(parent).orElse(null);
      }
      return chain;
    });
  }

  /// The ranges in which other copies of a snapshot may differ from it.
  private static List<DiffOp.Range> accepted(Context context, State base) {
    RangeSet ranges =
        Optional.ofNullable(base.id)
            .flatMap(id -> AcceptedChange.of(context, base.found.poolDir(), id))
            .map(AcceptedChange::ranges)
            .orElse(RangeSet.NONE);
    return IntStream.range(0, ranges.count())
        .mapToObj(i -> new DiffOp.Range(ranges.start(i), ranges.end(i)))
        .toList();
  }

  private static DiffOp.Sides sides(State from, State to) {
    requireOneTree(from, to);
    boolean oneFile = from.layers.getFirst().equals(to.layers.getFirst());
    int fromAbove = 0;
    int toAbove = 0;
    if (oneFile) {
      // Compute snapshots in one file have separate indexes, so both must be compared.
      boolean same = from.opened.compute() == null && to.opened.compute() == null;
      fromAbove = same ? 0 : 1;
      toAbove = same ? 0 : 1;
    } else {
      while (!from.layers.contains(to.layers.get(toAbove))) {
        toAbove++;
      }
      fromAbove = from.layers.indexOf(to.layers.get(toAbove));
    }
    return new DiffOp.Sides(from.opened.chain(), fromAbove, to.opened.chain(), toAbove, oneFile);
  }

  private static void requireOneTree(State from, State to) {
    if (!from.layers.contains(to.layers.getLast()) && !to.layers.contains(from.layers.getLast())) {
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST,
          "'"
              + from.address
              + "' and '"
              + to.address
              + "' share no layer: they belong to different trees",
          "Name two states of one disk, or of a disk and its clone. A snapshot is DISK@SNAP. To"
              + " send all of '"
              + to.address
              + "', leave the first one out (--full).");
    }
  }

  @Override
  public void close() throws IOException {
    try {
      to.opened.close();
    } finally {
      if (from != null) {
        from.opened.close();
      }
    }
  }
}

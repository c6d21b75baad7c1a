// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.NodeRole;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.OtherReaders;
import io.varve.image.storage.internal.Directories;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/// Replaces a layer's file by a new one that shows what the checksums describe. The old file stays
/// until one rename replaces it, so an interruption changes nothing, and is then set aside.
///
/// An unreadable file makes all later snapshots unreadable. So it is replaced even if blocks are
/// lost, provided that only snapshots read them. They remain recorded as damaged.
///
/// No other program may have the layer open: it would keep reading the old file, unseen by merges.
final class LayerRebuild {
  private final Context context;
  private final PoolDirectory poolDir;
  private final Family family;
  private final LayerRow layer;
  private final LayerReader reader;
  private final GoodBlocks good;
  private final Path file;

  LayerRebuild(
      Context context,
      PoolDirectory poolDir,
      Family family,
      LayerRow layer,
      LayerReader reader,
      GoodBlocks good) {
    this.context = context;
    this.poolDir = poolDir;
    this.family = family;
    this.layer = layer;
    this.reader = reader;
    this.good = good;
    this.file = poolDir.file(layer);
  }

  /// The caller has locked the layer.
  void run(RangeSet damaged, Pace pace) throws IOException {
    requireUnread();
    RangeSet scope = new BlockScan(reader, good.files(), layer, pace).scope();
    FreeSpaceGuard.in(context, poolDir.folder()).require("the repair", file.toFile().length());
    Qcow2CreateOptions options = Overlays.shape(poolDir, good.size()).withIdentity(identity());
    UUID parent = layer.parent();
    Qcow2CreateOptions backed =
        parent == null
            ? options
            : options.withBacking(Overlays.reference(PoolDirectory.fileName(parent)));
    context
        .locks()
        .withAnyFence(
            poolDir,
            fence -> {
              RangeSet lost;
              try (FileStorage storage = fence.createStaged(file, LockMode.NONE)) {
                Ownership.of(model()).giveTo(storage.path());
                FileCopy.inheritAttributes(model(), storage);
                storage.ignoreFlushes();
                Qcow2Create.create(storage, backed);
                try (Qcow2Layer target =
                    Qcow2Layer.open(ForwardingStorage.handleOn(storage), LayerFiles.readWrite())) {
                  lost = fill(target, scope, damaged, pace);
                }
              }
              requireNoDiskReads(lost);
              LayerFiles.flush(fence.staged(file));
              LayerFiles.freeze(fence.staged(file));
              publish(fence, !lost.isEmpty());
            });
  }

  /// A file that the same VMs can read.
  private Path model() {
    return Stream.concat(Stream.of(layer), family.layers().stream())
        .map(poolDir::file)
        .filter(Files::exists)
        .findFirst()
        .orElse(poolDir.root().resolve(PoolFile.FILE_NAME));
  }

  /// Returns the blocks that no source has.
  private RangeSet fill(Qcow2Layer target, RangeSet scope, RangeSet damaged, Pace pace)
      throws IOException {
    ByteBuffer block = ByteBuffer.allocate(Blocks.SIZE);
    RangeSet.Builder lost = new RangeSet.Builder();
    for (int i = 0; i < scope.count(); i++) {
      long limit = Math.min(scope.end(i), good.size());
      for (long at = scope.start(i), end; at < limit; at = end) {
        ChecksumFiles.Expected expected = good.files().expected(layer.id(), at);
        end = Math.min(limit, expected.end());
        if (expected.checksum() == Blocks.ZERO_CHECKSUM && isZero(at, end, damaged)) {
          target.zero(GuestOffset.of(at), end - at, ZeroMode.UNMAP, Below.NOTHING);
          continue;
        }
        end = Math.min(limit, at + Blocks.SIZE);
        boolean needed = !damaged.within(RangeSet.of(at, end)).isEmpty();
        // A retired layer may differ from its checksums where nothing reads it.
        boolean asItIs = !needed && layer.role() == NodeRole.RETIRED;
        if (asItIs ? good.readLocal(layer, at, block) : good.read(at, block)) {
          target.write(GuestOffset.of(at), block.slice(0, (int) (end - at)), Below.NOTHING);
        } else if (!asItIs) {
          lost.add(at, at + Blocks.SIZE);
        }
        pace.read(Blocks.SIZE);
      }
    }
    return lost.build();
  }

  /// A guest's reads are not verified, so it would get wrong data instead of an error.
  private void requireNoDiskReads(RangeSet lost) throws IOException {
    if (DamageReach.of(poolDir, family, layer, lost, false).keySet().stream()
        .anyMatch(each -> each.role() == NodeRole.ACTIVE)) {
      throw LayerRepair.noSource(lost.bytes() / Blocks.SIZE);
    }
  }

  /// A paused merge may have put data into a retired layer where it had zeros.
  private boolean isZero(long at, long end, RangeSet damaged) throws IOException {
    if (layer.role() != NodeRole.RETIRED || RangeSet.of(at, end).without(damaged).isEmpty()) {
      return true;
    }
    try {
      return reader.zerosUntil(layer, at, Blocks.roundUp(end)) >= end;
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return true;
    }
  }

  private VarveIdentity identity() throws IOException {
    try {
      Qcow2Layer old = reader.layer(layer);
      if (old.info().snapshots() > 0) {
        throw new RefusedException(
            ProblemCode.HAS_COMPUTE_SNAPSHOTS,
            "it contains compute snapshots, which have no checksums",
            "Restore the file from a backup.");
      }
      if (!old.bitmaps().list().isEmpty()) {
        context.config().progress().warning(file + ": its dirty bitmaps are not rebuilt");
      }
      Optional<VarveIdentity> own = old.identity().filter(id -> id.layerId().equals(layer.id()));
      if (own.isPresent()) {
        return own.get().withParent(layer.parent());
      }
    } catch (IOException e) {
      LayerReader.requireDamage(e);
    }
    return context.read(this::identityFromRows);
  }

  private VarveIdentity identityFromRows(CatalogTx tx) {
    String disk = tx.disk(layer.disk()).map(DiskRow::name).orElse("deleted");
    VarveIdentity own =
        VarveIdentity.active(layer.id(), layer.parent(), layer.disk(), disk, layer.createdMillis());
    for (DeletedRow deleted : tx.deletedSnapshots(layer.pool())) {
      if (deleted.layer().equals(layer.id())) {
        return own.asSnapshot(deleted.name(), deleted.snapshot(), layer.frozenMillis())
            .asDeleted(deleted.untilMillis());
      }
    }
    return tx.snapshotOfLayer(layer.id())
        .map(row -> {
          VarveIdentity named =
              own.asSnapshot(row.name(), row.id(), layer.frozenMillis())
                  .withHeld(tx.hold(row.id()).isPresent());
          return OriginRow.of(tx, layer.pool(), row.id()).map(named::withOrigin).orElse(named);
        })
        .orElseGet(() -> own.asRetired(layer.frozenMillis()));
  }

  private void publish(Fence fence, boolean incomplete) throws IOException {
    reader.close();
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, layer.family());
        PoolLocks.Held sessions = context.locks().trySessions(poolDir, layer.family(), true)) {
      if (sessions == null) {
        throw inUse();
      }
      requireUnread();
      if (!context.read(tx -> tx.layer(layer.id())).equals(Optional.of(layer))) {
        throw new BusyException(
            ProblemCode.CONFLICT, "another operation changed it meanwhile", "Try again.");
      }
      context.write(this::restartMerges);
      if (Files.exists(file)) {
        context
            .config()
            .progress()
            .warning(
                "%s was rebuilt%s; the old file is kept as %s"
                    .formatted(
                        file,
                        incomplete ? " without the blocks that no replica has" : "",
                        new SetAside(poolDir).keep(fence, file)));
      }
      fence.publish(file);
      Directories.flush(poolDir.folder());
      new ChainIndexes(context).lost(poolDir, layer.family(), List.of(layer.id()));
    }
  }

  /// The new file may lack what an interrupted merge had moved into the old one.
  private void restartMerges(CatalogTx tx) {
    for (JobRow job : tx.jobsOfFamily(layer.pool(), layer.family())) {
      Args args = Args.decode(job.args());
      String run = args.textOrNull("run");
      if (run != null && run.contains(layer.id().toString())) {
        tx.update(job.withArgs(args.with("run", "").encode()));
      }
    }
  }

  private void requireUnread() throws IOException {
    if (Files.exists(file) && OtherReaders.any(file)) {
      throw inUse();
    }
  }

  private static BusyException inUse() {
    return new BusyException(
        ProblemCode.BUSY,
        "its file must be replaced, and a program has it open",
        "Stop the VMs that it backs, then repair it again.");
  }
}

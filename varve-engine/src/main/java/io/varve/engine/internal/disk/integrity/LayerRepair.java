// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.RepairSource;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.access.guard.SaveRecords;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.text.Count;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.OtherReaders;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Repairs the damaged layers of a pass, parents first.
///
/// If the layer's metadata is sound, the right bytes are written over the wrong ones. No table
/// changes, so running VMs keep reading, and an interrupted write leaves a block that is still
/// recorded as damaged. Otherwise [LayerRebuild] writes a new file. Both keep the old data.
///
/// What another program has written is undone only on request, and not under a running guest.
public final class LayerRepair {
  private final Context context;
  private final OperationRunner operations;
  private final PoolDirectory poolDir;
  private final ScrubPass pass;
  private final RepairSource source;
  private final boolean discardChanges;
  private final LayerVerifier verifier;

  public LayerRepair(
      Context context,
      OperationRunner operations,
      DiskWriters writers,
      PoolDirectory poolDir,
      ScrubSpec spec,
      RepairSource source) {
    this.context = context;
    this.operations = operations;
    this.poolDir = poolDir;
    this.pass = new ScrubPass(context, writers, poolDir, spec);
    this.source = source;
    this.discardChanges = spec.discardChanges();
    this.verifier = new LayerVerifier(context);
  }

  /// See [Integrity#repair].
  public RepairResult run() throws IOException {
    List<Damage> before = pass.damage();
    List<String> obstacles = new ArrayList<>();
    Set<UUID> tried = new HashSet<>();
    List<LayerRow> failed = new ArrayList<>();
    // Discarding a change may reveal damage in the layers above it.
    for (List<LayerRow> layers = untried(tried); !layers.isEmpty(); layers = untried(tried)) {
      layers.forEach(layer -> tried.add(layer.id()));
      failed.addAll(repair(layers, obstacles));
    }
    if (failed.size() < tried.size()) {
      // A rebuilt child may no longer read the block that its parent has lost.
      obstacles.clear();
      repair(failed, obstacles);
    }
    for (StateFileChecksums.StateFile file : pass.stateFiles()) {
      if (file.row() != null
          && file.row().damaged()
          && !new StateFileChecksums(context, poolDir).repair(file, file.row(), source)) {
        obstacles.add(file.path() + " was not repaired: no replica has a matching copy.");
      }
    }
    List<Damage> remaining = pass.damage();
    return new RepairResult(ScrubPass.without(before, remaining), remaining, obstacles);
  }

  private List<LayerRow> untried(Set<UUID> tried) {
    return pass.damagedLayers().stream().filter(layer -> !tried.contains(layer.id())).toList();
  }

  /// Returns the layers that were not repaired, and adds the reasons to `obstacles`.
  private List<LayerRow> repair(List<LayerRow> layers, List<String> obstacles) {
    List<LayerRow> failed = new ArrayList<>();
    for (LayerRow layer : layers) {
      try {
        repair(layer);
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        VarveException why = Problems.of(e);
        failed.add(layer);
        obstacles.add(
            "%s was not repaired: %s. %s"
                .formatted(poolDir.file(layer), why.reason(), why.cure())
                .strip());
      }
    }
    return failed;
  }

  private void repair(LayerRow layer) throws IOException {
    try {
      new ChecksumFiles(poolDir).own(layer);
    } catch (ChecksumFiles.Invalid e) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          "without its checksums, good data cannot be told from bad",
          "Compare the snapshots with a replica (varve replica verify), then compute new ones:"
              + " varve"
              + " scrub %s --accept.".formatted(poolDir.row().name()),
          e);
    }
    ChecksumRow modified =
        context.read(tx -> ChecksumRow.of(tx, layer)).filter(ChecksumRow::modified).orElse(null);
    LayerAcceptance readers = new LayerAcceptance(context, poolDir, pass::read);
    if (modified != null) {
      requireDiscardable(layer);
      beforeDiscard(layer, modified, readers);
    }
    FileStamps.Change stamp = new FileStamps(context, poolDir).before(List.of(layer.id()));
    boolean replaced = verifier.locked(poolDir, layer.id(), this::repairLocked).orElse(false);
    if (modified != null) {
      LayerFiles.reseal(poolDir.file(layer));
    }
    stamp.renew();
    if (replaced) {
      verifier.verify(poolDir, layer.id(), RangeSet.ALL, pass::read);
    }
    if (modified != null) {
      // A snapshot that was committed has had its own blocks in this layer.
      readers.verifyAbove(layer, modified.damaged());
    }
  }

  /// The disks and later snapshots that read the change are about to get other contents, which no
  /// saved memory matches.
  private void beforeDiscard(LayerRow layer, ChecksumRow row, LayerAcceptance readers)
      throws IOException {
    Map<LayerRow, RangeSet> reached =
        DamageReach.of(poolDir, verifier.familyOf(layer.id()), layer, row.damaged(), row.altered());
    reached.keySet().removeIf(each -> each.id().equals(layer.id()));
    List<ResolvedDisk> disks =
        context.read(tx -> tx.disksOfFamily(layer.family())).stream()
            .filter(disk ->
                reached.keySet().stream().anyMatch(each -> each.id().equals(disk.activeLayer())))
            .map(disk -> new ResolvedDisk(poolDir, disk))
            .toList();
    operations.requireNoGuest(disks);
    for (ResolvedDisk disk : disks) {
      new SaveRecords(context).expire(disk);
    }
    readers.record(layer, reached, false);
    // After an interruption, the next upkeep verifies them.
    List<LayerRow> above = readers.above(layer);
    FileStamps stamps = new FileStamps(context, poolDir);
    context.write(tx -> above.forEach(each -> stamps.outdate(tx, each.id())));
  }

  private void requireDiscardable(LayerRow layer) throws IOException {
    if (!discardChanges) {
      throw new RefusedException(
          ProblemCode.CONFLICT, "that would undo what another program has written to it", "");
    }
    if (OtherReaders.any(poolDir.file(layer))) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a program has it open, and may depend on the change",
          "Stop the VMs that it backs, then repeat the command.");
    }
  }

  /// Returns true if the file was replaced.
  private boolean repairLocked(Family family, LayerRow layer, LayerReader reader)
      throws IOException {
    ChecksumRow row = context.read(tx -> ChecksumRow.of(tx, layer)).orElseThrow();
    GoodBlocks good = new GoodBlocks(context, poolDir, family, layer, reader, source);
    // The recorded ranges may be wider than the damage, and may include what a merge has moved.
    RangeSet damaged =
        verifier.inspect(poolDir, family, layer, reader, row.damaged(), pass::read).damaged();
    if (LayerVerifier.metadata(reader, layer, good.size()) == null) {
      long lacking = overwrite(layer, reader, good, damaged);
      RangeSet left =
          verifier.inspect(poolDir, family, layer, reader, damaged, pass::read).damaged();
      context.write(tx -> ChecksumRow.change(tx, layer, now -> now.withDamage(left, null)));
      if (left.isEmpty()) {
        return false;
      }
      if (lacking >= left.bytes() / Blocks.SIZE) {
        throw noSource(lacking);
      }
      damaged = left;
    }
    new LayerRebuild(context, poolDir, family, layer, reader, good).run(damaged, pass::read);
    return true;
  }

  static DamagedException noSource(long blocks) {
    return new DamagedException(
        ProblemCode.CORRUPT_IMAGE,
        "no replica has matching data for " + Count.of(blocks, "block"),
        "Name another replica, or the source of this one, with --from.");
  }

  /// Returns the number of blocks that no source has.
  private long overwrite(LayerRow layer, LayerReader reader, GoodBlocks good, RangeSet damaged)
      throws IOException {
    ByteBuffer block = ByteBuffer.allocate(Blocks.SIZE);
    RangeSet wanted = damaged.within(RangeSet.of(0, Blocks.roundUp(good.size())));
    RangeSet.Builder found = new RangeSet.Builder();
    for (int i = 0; i < wanted.count(); i++) {
      for (long at = wanted.start(i); at < wanted.end(i); at += Blocks.SIZE) {
        if (good.read(at, block)) {
          found.add(at, at + Blocks.SIZE);
        }
        pass.read(Blocks.SIZE);
      }
    }
    RangeSet available = found.build();
    long lacking = wanted.without(available).bytes() / Blocks.SIZE;
    if (available.isEmpty()) {
      return lacking;
    }
    OverwrittenBlocks.save(context, poolDir, layer, good, available);
    try (FileStorage file = LayerFiles.unfrozen(poolDir.file(layer), LockMode.NONE)) {
      for (int i = 0; i < available.count(); i++) {
        for (long at = available.start(i); at < available.end(i); at += Blocks.SIZE) {
          if (good.read(at, block)) {
            overwrite(reader.layer(layer), file, at, block);
          } else {
            lacking++;
          }
          pass.read(Blocks.SIZE);
        }
      }
      file.flush();
    }
    return lacking;
  }

  /// Writes only what the layer holds as plain data. The rest belongs to other layers.
  private static void overwrite(Qcow2Layer layer, FileStorage file, long offset, ByteBuffer block)
      throws IOException {
    long end = Math.min(offset + Blocks.SIZE, layer.size());
    for (long at = offset; at < end; ) {
      LayerExtent extent = layer.lookup(GuestOffset.of(at), end - at);
      if (extent.kind() == ExtentKind.DATA && layer.mappedStorage() == layer.storage()) {
        file.write(extent.hostOffset(), block.slice((int) (at - offset), (int) extent.length()));
      }
      at = extent.end();
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.disk.integrity.MergeGuard;
import io.varve.engine.internal.disk.space.DeadData;
import io.varve.engine.internal.disk.space.DeadData.Dead;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.DeletePrecondition;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.readers.LayerReaders;
import io.varve.engine.internal.store.readers.OutdatedReaders;
import io.varve.engine.internal.store.tree.Family;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.OtherReaders;
import io.varve.image.storage.internal.FolderFlush;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import java.util.function.LongConsumer;

/// Punches [DeadData] out of retired layers, also while VMs read them. It copies no data.
///
/// 1. Under the family's lock, [#claim] marks each layer's header as retired, so that a rescan
///    cannot restore the snapshot. It locks the file against merges and direct reads.
/// 2. Without the family's lock, the caller finds the dead data.
/// 3. [#punch] flushes the files that hide it, and only then discards it.
///
/// It is safe to interrupt at any point, since it changes no visible data.
public record DeadDataPunch(Context context, VmReaders readers) {
  private static final long PIECE = 256L << 20;

  /// A family's layer tree at the time some of its retired layers were locked, and those locks.
  record Claims(Family family, List<FileStorage> files) implements Closeable {
    @Override
    public void close() throws IOException {
      for (FileStorage file : files) {
        file.close();
      }
    }
  }

  /// Locks retired layers. The caller holds the family's lock.
  ///
  /// @throws JobWaitException if a program might read their dead data
  Claims claim(PoolDirectory poolDir, Family family, List<LayerRow> layers) throws IOException {
    requireKnownReaders(poolDir, family, layers);
    Claims claims = new Claims(family, new ArrayList<>());
    try {
      for (LayerRow row : layers) {
        // Does nothing if the header is already marked.
        if (!RetireLayer.mark(context, poolDir, row.family(), row.id(), 0)) {
          throw new JobWaitException("another program has retired layer " + row.id() + " open");
        }
        claims.files.add(
            FileStorage.open(poolDir.file(row), FileAccess.READ_ONLY, LockMode.ABSORBER));
      }
      return claims;
    } catch (IOException | RuntimeException e) {
      claims.close();
      throw e;
    }
  }

  /// Checks that all readers of these layers see the family as the metadata describes it.
  ///
  /// @throws JobWaitException if one may not
  void requireKnownReaders(PoolDirectory poolDir, Family family, List<LayerRow> layers)
      throws IOException {
    DeletePrecondition.requireUnread(context, poolDir, family.layers());
    boolean copied = !layers.isEmpty() && hasCopies(layers.getFirst());
    for (LayerRow row : layers) {
      requireKnownReaders(poolDir, family, row);
      if (copied && !readers.areOnlyVms(poolDir, row)) {
        requireClosed(poolDir.file(row));
      }
    }
  }

  /// True if a merge in the layer's family copied data from below its range. The original then
  /// appears unreferenced, but a process that opened the disk before the merge still reads it.
  private boolean hasCopies(LayerRow layer) {
    return context.read(tx -> tx.jobsOfFamily(layer.pool(), layer.family())).stream()
        .filter(row -> row.kind().equals(MergeJob.NAME))
        .anyMatch(row -> Args.decode(row.args()).flag(MergeJob.FROM_BENEATH));
  }

  /// Only current readers matter. Later ones find the data at its new location.
  private static void requireClosed(Path file) throws IOException {
    try (FileStorage _ = LayerFiles.unfrozen(file, LockMode.KEY_CHANGER)) {
      return;
    } catch (ImageInUseException _) {
      throw new JobWaitException(
          "a program has %s open, and may read there what a merge has copied".formatted(file));
    }
  }

  /// The unflushed indexes of VMs on other hosts are out of reach.
  private void requireLocalVms(PoolDirectory poolDir, LayerRow layer) throws IOException {
    if (!readers.areVms(poolDir, layer) || readers.anyOnUnreachableHost(poolDir)) {
      throw new JobWaitException(
          poolDir.file(layer)
              + " may be read on another host, or by a program that is not a registered VM");
    }
    if (LayerReaders.anyWithFormerFile(poolDir, layer)) {
      throw new JobWaitException(
          "a VM that reads %s has merged layers open: run varve pool collect %s"
              .formatted(poolDir.file(layer), poolDir.row().name()));
    }
  }

  private void requireKnownReaders(PoolDirectory poolDir, Family family, LayerRow layer)
      throws IOException {
    if (ClusterRow.isShared(context, poolDir) && OtherReaders.any(poolDir.file(layer))) {
      requireLocalVms(poolDir, layer);
      return;
    }
    List<LayerRow> above =
        family.layers().stream().filter(row -> layer.id().equals(row.parent())).toList();
    if (poolDir.isReadBeside(layer, above)) {
      throw new JobWaitException(
          poolDir.file(layer)
              + " is read through an overlay outside the pool, or by a process that Varve may not"
              + " inspect (that needs root with CAP_SYS_PTRACE)");
    }
    if (OutdatedReaders.anyThroughFormerFile(poolDir, layer)) {
      throw new JobWaitException(
          "a program has %s open, and has not reopened its chain since a merge"
              .formatted(poolDir.file(layer)));
    }
  }

  /// Frees dead data of claimed layers, and reports the space through [JobRun#freed].
  ///
  /// @param hiding the layers whose indexes showed that the data is dead
  /// @param progress receives the length of each discarded range
  void punch(
      JobRun job,
      Claims claims,
      List<Dead> dead,
      Collection<LayerRow> hiding,
      LongConsumer progress)
      throws IOException {
    if (dead.isEmpty()) {
      return;
    }
    PoolDirectory poolDir = job.poolDir();
    job.step("flush");
    // A running disk may hide old data with an index entry that is not durable yet.
    try (FolderFlush folder = FolderFlush.open(poolDir.folder())) {
      folder.files(hiding.stream().map(poolDir::file).toList());
    }
    List<UUID> changed = new ArrayList<>();
    try {
      for (Dead each : dead) {
        job.step("punch");
        DeletePrecondition.requirePunchable(context, poolDir, claims.family.layers(), each.layer());
        new MergeGuard(context, job).beforeReclaim(claims.family, each);
        changed.add(each.layer().id());
        FileStamps.Change stamp =
            new FileStamps(context, poolDir).before(List.of(each.layer().id()));
        try {
          discard(job, each, progress);
        } finally {
          stamp.renew();
        }
      }
    } finally {
      if (!changed.isEmpty()) {
        job.alone(() -> {
          new ChainIndexes(context).lost(poolDir, job.row().family(), changed);
          return true;
        });
      }
    }
  }

  private static void discard(JobRun job, Dead dead, LongConsumer progress) throws IOException {
    FileStorage file = LayerFiles.unfrozen(job.poolDir().file(dead.layer()), LockMode.NONE);
    long before = Qcow2Space.allocatedBytes(file);
    try (Qcow2Layer layer =
        LayerFiles.openToReorganize(file, LayerFiles.readWrite().withRequireWhole(true))) {
      LayerFiles.requireLayer(layer, dead.layer().id());
      for (int i = 0; i < dead.ranges().size(); i += 2) {
        long end = Math.min(dead.ranges().get(i + 1), layer.size());
        for (long at = dead.ranges().get(i); at < end; at += PIECE) {
          long length = Math.min(PIECE, end - at);
          // The range is hidden from all readers, so it need not mask the backing file.
          layer.discard(GuestOffset.of(at), length, Below.NOTHING);
          progress.accept(Math.ceilDiv(length, layer.clusterSize()) * layer.clusterSize());
        }
      }
      job.step("discarded");
      layer.flush();
      job.freed(before - Qcow2Space.allocatedBytes(file));
    }
  }
}

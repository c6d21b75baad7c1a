// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.merge;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.integrity.MergeGuard;
import io.varve.engine.internal.job.JobKind;
import io.varve.engine.internal.job.JobRun;
import io.varve.engine.internal.journal.Args;
import io.varve.engine.internal.journal.DeletePrecondition;
import io.varve.engine.internal.journal.FileStamps;
import io.varve.engine.internal.metadata.ClusterRow;
import io.varve.engine.internal.pool.ChainIndexes;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.JobWaitException;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolDirectory;
import io.varve.engine.internal.readers.LayerReaders;
import io.varve.engine.internal.readers.OutdatedReaders;
import io.varve.engine.internal.space.DeadData;
import io.varve.engine.internal.space.DeadData.Dead;
import io.varve.engine.internal.space.LayerSpaces;
import io.varve.engine.internal.space.SpaceTree;
import io.varve.engine.internal.tree.Family;
import io.varve.engine.internal.tree.Plan;
import io.varve.engine.model.NodeRole;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.FolderFlush;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.OtherReaders;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// The job that punches [DeadData] out of retired layers that cannot be merged because they have
/// several readers. It copies no data.
///
/// 1. Under the family's lock, it marks each layer's header as retired, so that a rescan cannot
///    restore the snapshot. It locks the file against merges and direct reads.
/// 2. Without the family's lock, it finds the dead data, flushes the indexes that hide it, and only
///    then discards it.
///
/// It is safe to interrupt at any point, since it changes no visible data.
public record ReclaimJob(Context context, LayerSpaces spaces, VmReaders readers)
    implements JobKind {
  public static final String NAME = "reclaim";

  private static final long PIECE = 256L << 20;

  @Override
  public String name() {
    return NAME;
  }

  static JobRow queued(Context context, PoolDirectory poolDir, UUID family, String subject) {
    return JobRow.queued(
        context.newId(),
        poolDir.row().id(),
        family,
        NAME,
        subject,
        new Args().encode(),
        context.now());
  }

  /// A family's layer tree at the time its retired layers were locked, and those locks.
  private record Claims(Family family, List<FileStorage> files) implements AutoCloseable {
    @Override
    public void close() throws IOException {
      for (FileStorage file : files) {
        file.close();
      }
    }
  }

  @Override
  public void run(JobRun job) throws IOException {
    List<UUID> changed = new ArrayList<>();
    try (Claims claims = job.alone(() -> claim(job))) {
      job.step("look");
      List<Dead> dead = find(job.poolDir(), claims.family, merging(job));
      long total = dead.stream().mapToLong(Dead::bytes).sum();
      job.plan(job.done() + total, job.done());
      if (dead.isEmpty()) {
        return;
      }
      job.step("flush");
      flushIndexes(job.poolDir(), claims.family);
      for (Dead each : dead) {
        job.step("punch");
        DeletePrecondition.requirePunchable(
            context, job.poolDir(), claims.family.layers(), each.layer());
        new MergeGuard(context, job).beforeReclaim(claims.family, each);
        changed.add(each.layer().id());
        FileStamps.Change stamp =
            new FileStamps(context, job.poolDir()).before(List.of(each.layer().id()));
        punch(job, each);
        stamp.renew();
      }
    } finally {
      if (!changed.isEmpty()) {
        job.alone(() -> {
          new ChainIndexes(context).lost(job.poolDir(), job.row().family(), changed);
          return true;
        });
      }
    }
  }

  private Claims claim(JobRun job) throws IOException {
    PoolDirectory poolDir = job.poolDir();
    UUID id = job.row().family();
    Claims claims = new Claims(context.read(tx -> Family.read(tx, id)), new ArrayList<>());
    try {
      DeletePrecondition.requireUnread(context, poolDir, claims.family.layers());
      boolean copied = hasCopies(job);
      for (LayerRow row : claims.family.layers()) {
        if (row.role() == NodeRole.RETIRED) {
          requireMarked(poolDir, row);
          requireKnownReaders(poolDir, claims.family, row);
          if (copied && !readers.areOnlyVms(poolDir, row)) {
            requireClosed(poolDir.file(row));
          }
          claims.files.add(
              FileStorage.open(poolDir.file(row), FileAccess.READ_ONLY, LockMode.ABSORBER));
        }
      }
      return claims;
    } catch (IOException | RuntimeException e) {
      claims.close();
      throw e;
    }
  }

  /// True if a merge copied data from below its range. The original then appears unreferenced, but
  /// a process that opened the disk before the merge still reads it.
  private boolean hasCopies(JobRun job) {
    return context.read(tx -> tx.jobsOfFamily(job.row().pool(), job.row().family())).stream()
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

  private void requireMarked(PoolDirectory poolDir, LayerRow row) throws IOException {
    // Does nothing if the header is already marked.
    if (!RetireLayer.mark(context, poolDir, row.family(), row.id(), 0)) {
      throw new JobWaitException("another program has retired layer " + row.id() + " open");
    }
  }

  private Set<UUID> merging(JobRun job) {
    Set<UUID> layers = new HashSet<>();
    context.read(tx -> tx.jobsOfFamily(job.row().pool(), job.row().family())).stream()
        .filter(row -> row.kind().equals(MergeJob.NAME) && !row.state().ended())
        .forEach(row -> layers.addAll(MergeQueue.layers(Args.decode(row.args()))));
    return layers;
  }

  /// Finds the dead data according to the current indexes.
  ///
  /// @param merging layers to skip, because a merge will remove them
  List<Dead> find(PoolDirectory poolDir, Family family, Set<UUID> merging) throws IOException {
    List<LayerRow> kept =
        Plan.of(family, Set.of(), false).kept().stream()
            .filter(row -> !merging.contains(row.id()))
            .toList();
    return kept.isEmpty() ? List.of() : DeadData.of(SpaceTree.of(poolDir, family, spaces), kept);
  }

  /// Data in the frozen layers of a family.
  long frozen(PoolDirectory poolDir, Family family) throws IOException {
    long bytes = 0;
    for (LayerRow row : family.layers()) {
      if (row.role() != NodeRole.ACTIVE) {
        bytes += spaces.of(poolDir.file(row)).space().dataBytes();
      }
    }
    return bytes;
  }

  /// A running disk may hide old data with an index entry that is not durable yet.
  private static void flushIndexes(PoolDirectory poolDir, Family family) throws IOException {
    try (FolderFlush folder = FolderFlush.open(poolDir.folder())) {
      folder.files(
          family.layers().stream()
              .filter(row -> row.role() == NodeRole.ACTIVE)
              .map(poolDir::file)
              .toList());
    }
  }

  private static void punch(JobRun job, Dead dead) throws IOException {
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
          job.moved(Math.ceilDiv(length, layer.clusterSize()) * layer.clusterSize());
        }
      }
      layer.flush();
      job.freed(before - Qcow2Space.allocatedBytes(file));
    }
  }
}

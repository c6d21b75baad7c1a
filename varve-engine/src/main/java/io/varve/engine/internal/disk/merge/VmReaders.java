// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.access.open.OpenSessions;
import io.varve.engine.internal.disk.space.MergedFiles;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.readers.LayerReaders;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.NodeRole;
import io.varve.engine.shared.OtherHosts;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.OtherReaders;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Lets jobs work on frozen layers that registered VMs read (ADR 23).
///
/// QEMU does not see data that is appended to a file that it has open. Such a layer is therefore
/// replaced by an identical copy, which the job can fill while the VMs keep reading the original.
/// The disks that this engine has open switch to the copy at once. The rename is atomic and changes
/// no content, so it needs no journal entry.
public record VmReaders(Context context, VmConnector connector, OpenSessions sessions) {
  private static final long PIECE = 4L << 20;

  /// Replaces the top layer of a run by a copy, if VMs that read it are why the job had to wait.
  /// The caller has closed the run, and holds only the job's lock.
  ///
  /// @throws JobWaitException `wait`, if it has another cause
  void unshare(JobRun job, OpenRun run, JobWaitException wait) throws IOException {
    PoolDirectory poolDir = job.poolDir();
    LayerRow top = run.top();
    if (!wait.isForReaders() || run.keeper() != 0 || top.role() == NodeRole.ACTIVE) {
      throw wait;
    }
    Path file = poolDir.file(top);
    Fence fence = Fence.current(poolDir);
    try (FileStorage original =
        job.alone(() -> {
          if (!isReplaceable(poolDir, top)) {
            throw wait;
          }
          // A trial, which fails before the copy if another process has a long chain open.
          sessions.replacing(poolDir, List.of(top), () -> false);
          return FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FILLER);
        })) {
      job.step("unshare");
      copy(job, original, fence);
      MergedFiles.record(job.args(), poolDir, List.of(top)).ifPresent(job::save);
      job.step("replace");
      boolean replaced =
          job.alone(() -> {
            // This lock would count as an unknown reader. The family's lock excludes other jobs.
            release(original);
            return isReplaceable(poolDir, top)
                && sessions.replacing(
                    poolDir,
                    List.of(top),
                    () -> {
                      fence.publish(file);
                      Directories.flush(poolDir.folder());
                      new ChainIndexes(context).lost(poolDir, top.family(), List.of(top.id()));
                      return true;
                    });
          });
      if (!replaced) {
        throw wait;
      }
    }
  }

  private static void release(FileStorage claim) throws IOException {
    claim.close();
  }

  private void copy(JobRun job, FileStorage original, Fence fence) throws IOException {
    Path file = original.path();
    try (FileStorage copy = fence.createStaged(file, LockMode.NONE)) {
      Ownership.of(file).giveTo(copy.path());
      FileCopy.inheritAttributes(file, copy);
      long size = original.size();
      if (!FileCopy.reflink(original, 0, copy, 0, size)) {
        FreeSpaceGuard space = FreeSpaceGuard.in(context, job.poolDir().folder());
        if (original.allocatedBytes() > space.usable()) {
          throw new JobWaitException(
              space.lack("a copy of a layer that a VM reads", original.allocatedBytes()));
        }
        copy.truncate(size);
        for (long at = 0; at < size; at += PIECE) {
          long length = Math.min(PIECE, size - at);
          FileCopy.copy(original, at, copy, at, length);
          job.read(length);
        }
      }
      copy.flush();
      LayerFiles.freeze(copy.path());
    }
  }

  private boolean isReplaceable(PoolDirectory poolDir, LayerRow layer) throws IOException {
    Family family = familyOf(layer);
    return family.layer(layer.id()) != null
        && sessions.canReopen(poolDir, layer, family.branch(layer.id()))
        && areVms(poolDir, layer);
  }

  /// Like [#areVms], and no disk that this engine has open reads the layer.
  boolean areOnlyVms(PoolDirectory poolDir, LayerRow layer) throws IOException {
    return !sessions.isOpen(poolDir, layer.family(), familyOf(layer).branch(layer.id()))
        && areVms(poolDir, layer);
  }

  /// True if other processes read a layer, and all are registered VMs of this host. The caller
  /// holds the family's lock, and no lock on the layer.
  boolean areVms(PoolDirectory poolDir, LayerRow layer) throws IOException {
    Family family = familyOf(layer);
    Set<UUID> branch = family.branch(layer.id());
    List<LayerRow> disks = new ArrayList<>();
    for (LayerRow row : family.layers()) {
      if (branch.contains(row.id()) && isRunning(poolDir, row)) {
        if (!sessions.isOpen(poolDir, layer.family(), Set.of(row.id()))
            && !hasVm(poolDir.file(row))) {
          return false;
        }
        disks.add(row);
      }
    }
    Path file = poolDir.file(layer);
    if (!OtherReaders.any(file)) {
      return false;
    }
    if (ClusterRow.isShared(context, poolDir)) {
      if (!LayerReaders.onlyThrough(context, layer, disks)) {
        return false;
      }
      if (ImageUse.holders(file).isEmpty()) {
        // A FUSE mount does not list its locks.
        return true;
      }
    }
    return !OtherReaders.anyBeside(file, disks.stream().map(poolDir::file).toList());
  }

  private boolean hasVm(Path active) throws IOException {
    try (VmSession writer = connector.search().of(active)) {
      return writer != null && !writer.isServer();
    }
  }

  /// True if a program may read `layer` other than through `above`.
  boolean anyBeside(PoolDirectory poolDir, LayerRow layer, LayerRow above) throws IOException {
    boolean shared = ClusterRow.isShared(context, poolDir);
    return LayerReaders.anyBeside(context, poolDir, shared, layer, above)
        || (shared && OtherReaders.any(poolDir.file(layer)) && anyOnUnreachableHost(poolDir));
  }

  /// True if a host that cannot be asked runs a VM on files of this shared pool. After a flatten,
  /// that VM may still read layers of another family.
  boolean anyOnUnreachableHost(PoolDirectory poolDir) {
    OtherHosts hosts = context.otherHosts().get();
    OwnerRows owners = new OwnerRows(context, connector.writers().rows());
    return context.read(tx -> owners.all(tx, poolDir.row().id())).stream()
        .filter(owner -> owner.isExclusive() && !owner.served() && !owners.isSelf(owner.host()))
        .map(owner -> owner.host().id())
        .distinct()
        .anyMatch(host -> hosts == null || !hosts.isAlive(host));
  }

  private Family familyOf(LayerRow layer) {
    return context.read(tx -> Family.of(tx.layersOfFamily(layer.family())));
  }

  private static boolean isRunning(PoolDirectory poolDir, LayerRow row) throws IOException {
    return row.role() == NodeRole.ACTIVE
        && Files.exists(poolDir.file(row))
        && ImageUse.of(poolDir.file(row)).written();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.CollectOutcome;
import io.varve.engine.model.CompactionPlan;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.StoreReserve;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/// Manages pools, the directories and devices that hold disks. Thread-safe; throws
/// [VarveException].
public interface Pools {
  /// Creates a pool. Virtual storage gets a `varve-pool.json` file and a `layers` directory;
  /// external storage is not modified.
  PoolView create(PoolSpec spec);

  /// All pools by name, without probing their file systems ([PoolView#store()] is null).
  List<PoolView> list();

  /// Describes a pool, and probes its file system with a temporary file.
  PoolView show(String name);

  /// Records a host that shares the pool. Adding a member twice changes nothing.
  PoolView addHost(String pool, String host);

  PoolView removeHost(String pool, String host);

  PoolView addWitness(String pool, String witness);

  PoolView removeWitness(String pool, String witness);

  PoolView setProfile(String pool, QuorumProfile profile);

  /// Sets the policy for automatic compaction, which [Jobs#runAll] evaluates on each run.
  PoolView setCompaction(String pool, CompactionPolicy policy);

  /// Returns the policy for automatic compaction. Reads only metadata.
  CompactionPolicy compaction(String pool);

  /// Queues jobs that free space or shorten chains without losing a snapshot. They merge each
  /// retired layer that has a single reader into that reader, even a clone, and reclaim
  /// unreferenced data in the remaining layers. Works without a compaction policy.
  ///
  /// @param dryRun queue nothing. The figures are exact, except that compressed clusters may free
  ///   more
  CompactionPlan compact(String pool, boolean dryRun);

  /// Sets whether new layers in a virtual pool have subclusters, which require QEMU 5.2 or later.
  /// Existing layers are not changed.
  PoolView setExtendedL2(String pool, boolean on);

  /// Sets whether upkeep makes running VMs release deleted layers, which pauses a libvirt guest
  /// briefly. Refused for external storage.
  PoolView setAutoRefresh(String pool, boolean on);

  /// See [#setAutoRefresh]. True by default, and false for external storage.
  boolean autoRefresh(String pool);

  /// Limits the rate at which mirrors, backups and replicas read the disks of a virtual pool. It
  /// applies to the reads that begin afterwards.
  ///
  /// @param bytesPerSecond 0 for no limit
  PoolView setReadRate(String pool, long bytesPerSecond);

  /// See [#setReadRate]. 0 by default, and for external storage.
  long readRate(String pool);

  /// Sets the free space that copies and merges leave for VMs in a virtual pool. Applies to every
  /// process that uses the pool.
  ///
  /// @param reserve [StoreReserve#USUAL] to restore the default
  PoolView setReserve(String pool, StoreReserve reserve);

  /// Returns the free space that copies and merges leave for VMs in the pool. An application can
  /// override it with [EngineConfig#withReserve].
  StoreReserve reserve(String pool);

  /// Rebuilds a pool's metadata from its files. Deletes nothing.
  ///
  /// @param spec the choices for disks that have files of different ages
  /// @throws DamagedException with [ProblemCode#MIXED_FILES] if a disk has files of different ages.
  ///   That disk is then refused until a rescan resolves it, and the other families are rescanned
  RescanReport rescan(String pool, RescanSpec spec);

  /// Rescans the virtual pool in a directory. The catalog need not list the pool, or may list it
  /// under the path from which it was moved. Given a block device, updates the path of the pool
  /// whose disk is stored on it.
  RescanReport rescan(Path folder);

  /// Deletes retired layers that no longer need to be kept; merges those that only one node reads,
  /// also into clones.
  ///
  /// @param now also purge deleted snapshots that are still recoverable, and the states that
  ///   reverts have kept for an undo
  CollectOutcome collect(String pool, boolean now);

  /// Sets the undelete period for future deletes; zero disables undelete. Refused for external
  /// storage, where deleting a snapshot immediately frees its clusters in the image.
  PoolView setUndelete(String pool, Duration time);

  /// Removes a pool from the catalog without deleting any file. A rescan adds it again.
  ///
  /// @param withDisks if false, a pool that has disks is refused
  void forget(String pool, boolean withDisks);
}

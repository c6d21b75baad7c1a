// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Replication of disks to other pools, on this host or on others.
///
/// The two sides communicate over a pair of streams that the caller provides, for example through
/// ssh. A sender can add disks and snapshots, and move or rename its own replicas. It cannot delete
/// or overwrite a snapshot. Every method may be called from any thread and throws [VarveException].
public interface Copies {
  /// Connects to a peer that runs [#receive].
  ///
  /// @throws DamagedException if the peer does not speak the copy protocol
  Connection connect(InputStream in, OutputStream out);

  /// Connects to a pool of this home. That is faster than through streams.
  ///
  /// @param disk the only disk that may be received, or null for any
  Connection connect(String pool, @Nullable String disk);

  /// Begins a run. The disks of a VM that are among `disks` are replicated from one atomic
  /// snapshot, also if they go to different destinations.
  ///
  /// @param disks addresses of all disks that the run will send
  Run begin(List<String> disks, Snapshotting policy);

  /// The addresses of the disks of a pool, a disk or a VM.
  ///
  /// @param what a name in the syntax of [Schedules#subject]
  List<String> disks(String what);

  /// Serves one connection until the sender closes it.
  ///
  /// @param disk the only disk that may be received, or null for any
  /// @throws RefusedException for external storage
  void receive(String pool, @Nullable String disk, InputStream in, OutputStream out);

  /// The replicas of all disks, by disk. Fails if a pool cannot be read.
  List<CopyView> list();

  /// Like [#list()], but reports each unreadable pool by name and continues.
  List<CopyView> list(BiConsumer<String, VarveException> unreadable);

  /// Makes upkeep replicate a pool, a disk or a VM on every run, or stops that. A followed disk
  /// stays followed when it is renamed.
  ///
  /// @param what a name in the syntax of [Schedules#subject]
  /// @param to the destination, in a form that the caller understands
  /// @return false if nothing changed
  boolean follow(String what, String to, boolean on);

  /// The pools, disks and VMs that upkeep replicates.
  List<Followed> followed();

  /// Records a failed replication for [#list], unless the disk is neither followed nor was ever
  /// sent to this destination.
  default void failed(DiskAddress disk, String to, String why) {
    failed(disk, to, why, null);
  }

  /// The same with the [CopyView#problemCode].
  void failed(DiskAddress disk, String to, String why, @Nullable ProblemCode code);

  /// Forgets a replica and releases its base, unless another replica needs it. The replica stays.
  void forget(DiskAddress disk, String to);

  /// A pool, disk or VM that upkeep replicates.
  ///
  /// @param disks addresses of its current disks
  /// @param problem why some or all of its disks are not listed, or null
  /// @param pools the only pools that its replication may use; empty for all
  record Followed(
      String what, String to, List<String> disks, @Nullable String problem, Set<String> pools) {
    public Followed(String what, String to, List<String> disks, @Nullable String problem) {
      this(what, to, disks, problem, Set.of());
    }

    public Followed(String what, String to, List<String> disks) {
      this(what, to, disks, null);
    }
  }

  /// When a run takes a snapshot to send.
  enum Snapshotting {
    /// Unless the disks are proved unchanged.
    IF_CHANGED,
    /// Like [#IF_CHANGED], but takes none while a schedule runs at least daily.
    UNLESS_SCHEDULED,
    NEVER
  }

  /// Receives the result of each disk.
  interface Listener {
    void sent(CopyOutcome outcome);

    void failed(String disk, VarveException why);
  }

  /// See [Copies#begin]. For one thread.
  interface Run {
    /// Whether to send the guest memory of the snapshots that have it. The choice is remembered for
    /// each disk and destination; the default is not to.
    void includeMemory(boolean include);

    /// Makes these disks the sources of their replicas, even if a disk that was restored from a
    /// replica has since become its source. The snapshots that the restored disk has sent are kept
    /// as a side branch.
    void takeOver();

    /// Calls hooks around each snapshot that the run takes.
    ///
    /// @param failures is passed to the hooks
    void useHooks(Schedules.Hooks hooks, Consumer<String> failures);

    /// Replicates disks to one destination. A disk that fails stops only the other disks of its VM.
    ///
    /// @param as name of the replica of a single disk; null for the disk's own name
    /// @param to the destination, for [Copies#list]
    void send(
        Connection connection,
        List<String> disks,
        @Nullable String as,
        String to,
        Listener listener);
  }

  /// A connection to a receiver. For one thread.
  interface Connection extends AutoCloseable {
    /// Sends the snapshots and VM states that the replica lacks, and moves the replica to the
    /// disk's current snapshot. An interrupted transfer resumes where it stopped.
    ///
    /// @param as name of the replica
    /// @param to the destination, for [Copies#list]
    /// @param snapshot take one first, unless the disk is proved unchanged
    CopyOutcome send(DiskAddress disk, String as, String to, boolean snapshot);

    /// Ends the session.
    @Override
    void close();
  }
}

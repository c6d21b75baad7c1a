// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotSpec;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// How an engine reaches the other hosts of its cluster. Thread-safe; throws
/// [io.varve.engine.VarveException].
public interface OtherHosts {

  /// A snapshot that a schedule, a replication or a reader needs.
  ///
  /// @param vm null for a snapshot of the disk alone
  /// @param name null for a temporary snapshot, which the owner names
  /// @param remark the attributes to commit with the snapshot, in the engine's own encoding
  /// @param excluded disks of the VM to leave out
  record Order(
      DiskAddress disk,
      @Nullable String vm,
      @Nullable String name,
      @Nullable String remark,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded) {}

  /// The outcome of an [Order]; see [io.varve.engine.model.VmSnapshotOutcome].
  record Taken(
      String name,
      List<DiskAddress> disks,
      List<String> left,
      Consistency reached,
      List<String> troubles) {}

  /// How the processes of a host read a layer, from the least to the most restrictive.
  enum Readers {
    NONE,
    /// Each of them also has one of the expected layers above it open.
    KNOWN,
    /// One has none of those open, or the host did not answer.
    FOREIGN
  }

  /// @throws io.varve.engine.BusyException if this host cannot reach a majority
  void requireQuorum();

  /// Has the owner take a snapshot. Empty if its host is down and does not own the disk
  /// exclusively, so that the caller takes it.
  Optional<Taken> snapshot(DiskOwner owner, Order order);

  /// The most restrictive answer of the other live hosts to [Owners#readers].
  Readers readers(UUID layer, UUID above);

  /// False if [#readers] does not ask this host.
  default boolean isAlive(UUID host) {
    return false;
  }
}

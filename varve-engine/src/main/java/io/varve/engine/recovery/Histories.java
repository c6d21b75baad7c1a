// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import io.varve.engine.history.Revert;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The states of registered VMs in their pools and at their destinations. Thread-safe; throws
/// [io.varve.engine.VarveException].
public interface Histories {
  /// How long a fetched snapshot stays on its VM.
  Duration FETCHED_FOR = Duration.ofDays(7);

  /// A snapshot of a whole VM in one place.
  ///
  /// @param ids of its disks' snapshots and their origins, the first disk's origin first. Copies of
  ///   one state have an id in common
  /// @param stored null in the VM's own pools
  record State(String name, Instant taken, List<UUID> ids, @Nullable ReplicaState stored) {}

  /// The states that the VM can be reverted to without a [#fetch].
  List<State> local(VmView vm);

  /// True if one of the [#local] states has this name. Reads no layer of a VM snapshot.
  boolean isLocal(VmView vm, String name);

  /// The reverts that led to the VM's present branch, as far as its pool still has what they left.
  /// Oldest first.
  List<Revert> reverts(VmView vm);

  /// The VM's states at a destination, without those of its namesakes.
  List<State> stored(VmView vm, ReplicaInventory destination);

  /// The addresses of the disks that [#fetch] would add a snapshot to. Changes nothing.
  List<String> previewFetch(VmView vm, ReplicaInventory destination, ReplicaState state);

  /// Copies a state into the VM's disks as a side branch. The VM may be running. If it is
  /// interrupted, call it again.
  ///
  /// @return the name of the snapshot
  String fetch(VmView vm, ReplicaReader destination, ReplicaState state, boolean memory);

  /// The name of a disk's replica; empty until it was sent there.
  Optional<String> replicaName(String disk, String to);

  /// When the first transfer of a disk failed; empty unless that preceded any success.
  Optional<Instant> firstFailure(String disk, String to);

  /// A retained snapshot that was deleted from a full chain although no destination keeps it.
  record Thinned(UUID snapshot, String disk, String name, String to) {}

  /// Those that have not been accepted.
  List<Thinned> thinned();

  /// Deletes the record.
  void accept(Thinned loss);
}

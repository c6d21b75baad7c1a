// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A replica with its tree.
///
/// @param source the id of the sender's disk; null if the sender did not give it
/// @param vm the name of that disk's VM at the last transfer; null for none
/// @param current the id of the snapshot that the source was on at the last complete transfer; null
///   if there was none. See [ReplicaInventory#isCurrentUnreadable]
/// @param snapshots parents before their children
/// @param unreadable the names of the snapshots that are left out because their files are damaged
/// @param vmId the permanent id of that VM; null if the sender did not give it
/// @param formerNames the names by which it could be restored before its sender changed them
/// @param generation of its source; each restore that has continued the replica has raised it
/// @param currentCreated when `current` was taken, even if it is unreadable; null if unknown
public record ReplicaDisk(
    String name,
    @Nullable UUID source,
    @Nullable String vm,
    @Nullable UUID current,
    List<ReplicaSnapshot> snapshots,
    List<String> unreadable,
    @Nullable UUID vmId,
    List<String> formerNames,
    long generation,
    @Nullable Instant currentCreated) {
  public Optional<ReplicaSnapshot> snapshot(@Nullable UUID id) {
    return snapshots.stream().filter(each -> each.id().equals(id)).findFirst();
  }

  public Optional<ReplicaSnapshot> snapshotNamed(String wanted) {
    return snapshots.stream().filter(each -> each.name().equals(wanted)).findFirst();
  }
}

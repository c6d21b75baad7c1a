// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A snapshot of a [ReplicaDisk].
///
/// @param id in the pool that is read
/// @param origin its id on the sender; equal to `id` if it was not received
/// @param parent the nearest listed ancestor, which for a fast clone may belong to another disk
/// @param created when the original was taken
/// @param automatic a schedule or replication took it
/// @param formerNames the names that it had in the replica before its sender renamed it
public record ReplicaSnapshot(
    UUID id,
    UUID origin,
    String name,
    @Nullable UUID parent,
    Instant created,
    long size,
    String description,
    boolean automatic,
    List<String> formerNames) {
  public ReplicaSnapshot withParent(@Nullable UUID changed) {
    return new ReplicaSnapshot(
        id, origin, name, changed, created, size, description, automatic, formerNames);
  }

  public ReplicaSnapshot withCreated(Instant changed) {
    return new ReplicaSnapshot(
        id, origin, name, parent, changed, size, description, automatic, formerNames);
  }

  /// True for its name, for a former name, and for `#` followed by its id.
  public boolean matches(String selector) {
    return name.equals(selector) || formerNames.contains(selector) || selector.equals("#" + id);
  }
}

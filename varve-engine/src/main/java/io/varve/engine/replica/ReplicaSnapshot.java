// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A snapshot of a [ReplicaDisk].
///
/// @param id in the pool that is read
/// @param origin its id on the sender; equal to `id` if it was not received
/// @param parent the nearest listed ancestor, which for a fast clone may belong to another disk
/// @param created when the original was taken
/// @param automatic a schedule or replication took it
public record ReplicaSnapshot(
    UUID id,
    UUID origin,
    String name,
    @Nullable UUID parent,
    Instant created,
    long size,
    String description,
    boolean automatic) {
  public ReplicaSnapshot withParent(@Nullable UUID changed) {
    return new ReplicaSnapshot(id, origin, name, changed, created, size, description, automatic);
  }
}

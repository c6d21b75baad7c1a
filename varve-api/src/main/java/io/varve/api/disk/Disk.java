// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.pool.PoolKind;
import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A virtual disk.")
public record Disk(
    @Doc("The disk's id, which a rename does not change.") UUID id,
    @Doc("Its pool.") String pool,
    @Doc("Its name.") String name,
    @Doc("The pool's kind of storage.") PoolKind poolKind,
    @Doc("The format of its file.") DiskFormat format,
    @Doc("Virtual size in bytes.") long size,
    @Doc("Its active layer on the server, which a VM opens.") String file,
    @Doc("Number of layers in its backing chain.") int depth,
    @Doc("Number of its snapshots.") int snapshots,
    @Doc("The snapshot that it is based on, as DISK@NAME if that belongs to another disk.")
        @Nullable String parent,
    @Doc("True if it may differ from that snapshot.") boolean changedSinceParent,
    @Doc("The snapshot that it is a fast clone of.") @Nullable String clonedFrom,
    @Doc("When it was created.") Instant created,
    @Doc("The space of its active layer.") LayerSpace space,
    @Doc("Why it cannot be used now.") @Nullable String problem) {
  /// `POOL/NAME`.
  public String address() {
    return pool + "/" + name;
  }
}

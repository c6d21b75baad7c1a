// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import io.varve.api.disk.LayerSpace;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A saved state of a disk.")
public record Snapshot(
    @Doc("The same as `snapshotId`.") UUID id,
    @Doc("The snapshot's id, which is the same in every response.") UUID snapshotId,
    @Doc("Its disk, as POOL/NAME.") String disk,
    @Doc("Its name.") String name,
    @Doc("Where it is stored.") KindOfSnapshot kind,
    @Doc("For a compute snapshot, its id in the qcow2 file.") @Nullable String internalId,
    @Doc("True if Varve took it for a clone.") boolean automatic,
    @Doc("When it was taken.") Instant created,
    @Doc("The snapshot that it is based on.") @Nullable String parent,
    @Doc("False for a compute snapshot whose parent is not recorded.") boolean parentKnown,
    @Doc("True if the disk is based on it.") boolean current,
    @Doc("Virtual size in bytes; -1 if its file cannot be read.") long size,
    @Doc("The file on the server that holds it.") String file,
    @Doc("Its fast clones.") List<String> clones,
    @Doc("Number of layers that it backs directly.") int children,
    @Doc("The space of its layer.") LayerSpace space) {
  /// `POOL/DISK@NAME`.
  public String address() {
    return disk + "@" + name;
  }
}

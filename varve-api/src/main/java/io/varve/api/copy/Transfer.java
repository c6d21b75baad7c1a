// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("The result of replicating one disk.")
public record Transfer(
    @Doc("Its address.") String disk,
    @Doc("The destination.") String to,
    @Doc("The snapshot that both sides had before.") @Nullable String base,
    @Doc("The snapshots that were sent, oldest first.") List<String> sent,
    @Doc("Data transferred.") long sentBytes,
    @Doc("Data that an interrupted transfer had already delivered.") long resumedBytes,
    @Doc("The jobs that merge snapshots which no replica needs any more.") List<UUID> jobs,
    @Doc("The snapshot that the replica now has; null if the disk has none.")
        @Nullable String snapshot,
    @Doc("True if the disk has not changed since that snapshot.") boolean upToDate,
    @Doc("What was left out or done differently.") List<String> warnings,
    @Doc("Why the replica was not moved to that snapshot.") @Nullable String problem,
    @Doc("Snapshots outside the current branch that the replica lacks.") List<String> omitted) {}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A replica of a disk, as the sender has recorded it.")
public record Replica(
    @Doc("Address of the source.") String disk,
    @Doc("The destination.") String to,
    @Doc("The last snapshot sent, which is held on the source.") @Nullable String base,
    @Doc("When the replica was last updated.") @Nullable Instant last,
    @Doc("Number of snapshots that it lacks.") int behind,
    @Doc("Why the last attempt failed.") @Nullable String problem,
    @Doc("True if every upkeep updates it.") boolean follows,
    @Doc("Snapshots outside the current branch that the replica lacks.") List<String> omitted,
    @Doc("True if another home updates it on every upkeep and this one does not.")
        boolean followedElsewhere,
    @Doc("When the last snapshot sent was taken, which gives the replica's age.")
        @Nullable Instant baseCreated,
    @Doc("True if its destination is away, and is not due back yet.") boolean away) {}

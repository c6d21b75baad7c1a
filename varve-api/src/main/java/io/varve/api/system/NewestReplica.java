// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("The replica of a disk that has the newest snapshot.")
public record NewestReplica(
    @Doc("The destination.") String to,
    @Doc("When it was last updated.") Instant updated,
    @Doc("The time since `snapshotCreated`, or without that since `updated`.") long ageSeconds,
    @Doc("Number of snapshots that it lacks.") int behind,
    @Doc("When its newest snapshot was taken; null if the source no longer has it.")
        @Nullable Instant snapshotCreated) {}

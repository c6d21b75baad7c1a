// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("The most recently updated replica of a disk.")
public record NewestReplica(
    @Doc("The destination.") String to,
    @Doc("When it was last updated.") Instant updated,
    @Doc("The time since then.") long ageSeconds,
    @Doc("Number of snapshots that it lacks.") int behind) {}

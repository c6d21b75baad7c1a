// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import io.varve.api.job.JobKind;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("One job of a compaction.")
public record CompactionStep(
    @Doc("What it does.") JobKind kind,
    @Doc("The disk or snapshot that it works on.") String subject,
    @Doc("Data that it copies.") long movedBytes,
    @Doc("Space that it frees.") long freedBytes,
    @Doc("Its id; null in a dry run.") @Nullable UUID job) {}

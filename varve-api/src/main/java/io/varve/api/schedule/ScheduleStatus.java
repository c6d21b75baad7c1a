// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A schedule and its results.")
public record ScheduleStatus(
    @JsonUnwrapped Schedule schedule,
    @Doc("Number of disks that it applies to.") int disks,
    @Doc("Number of its snapshots that exist.") int snapshots,
    @Doc("When it last ran.") @Nullable Instant last,
    @Doc("When the next snapshot is due.") @Nullable Instant next,
    @Doc("How full the file system is, if known.") @Nullable Integer usedPercent,
    @Doc("Why it takes no snapshots now.") @Nullable String problem) {}

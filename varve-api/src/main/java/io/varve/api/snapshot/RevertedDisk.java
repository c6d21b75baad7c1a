// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.disk.Disk;
import io.varve.api.job.Job;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A disk after a revert.")
public record RevertedDisk(
    @JsonUnwrapped Disk disk,
    @Doc("The merge jobs that the revert queued.") List<UUID> jobs,
    @Doc("The jobs that were run or queued, in their current state.")
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<Job> jobResults,
    @Doc("The previous state of each disk, if it is kept until it expires.")
        List<DeletedSnapshot> recoverable,
    @Doc("A revert to this snapshot undoes this one; null if there is none.")
        @Nullable String undoSnapshot,
    @Doc(
            "Present if another program had modified the snapshot's file: when that last "
                + "happened.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Instant snapshotWritten,
    @Doc("How long the operation took, without its jobs.") long durationMicros,
    @Doc("Present if the snapshot was a VM's: the VM, which was reverted with all its disks.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String vm) {}

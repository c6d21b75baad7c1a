// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.job.Job;
import io.varve.api.snapshot.DeletedSnapshot;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A VM after a revert.")
public record RevertedVm(
    @JsonUnwrapped Vm vm,
    @Doc("The merge jobs that the revert queued.") List<UUID> jobs,
    @Doc("The jobs that were run or queued, in their current state.") List<Job> jobResults,
    @Doc("What happened to the guest.") VmRevertEffect effect,
    @Doc("True if the guest is not running and can be resumed from the snapshot's memory.")
        boolean resumable,
    @Doc("True if the VM has a disk on external storage.") boolean externalStorage,
    @Doc("The new active layer of each disk, by address. Empty for a compute" + " snapshot.")
        Map<String, String> activeFiles,
    @Doc("The disks of `activeFiles` whose active layer has not changed.")
        List<String> unchangedDisks,
    @Doc("The previous state of each disk, if it is kept until it expires.")
        List<DeletedSnapshot> recoverable,
    @Doc("A revert to this snapshot undoes this one; null if there is none.")
        @Nullable String undoSnapshot,
    @Doc("How long the revert took, without its jobs.") long durationMicros,
    @Doc("What changed in the definition, and what was not restored.")
        List<DefinitionChange> definitionChanges,
    @Doc("With `toOriginal`: where each disk is written.") List<OriginalImage> images) {}

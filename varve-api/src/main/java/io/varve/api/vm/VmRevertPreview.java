// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What a revert of a VM would do.")
public record VmRevertPreview(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String snapshot,
    @Doc(
            "What happens to the guest: `none` if the VM is off, and `refused` if it is "
                + "running without `restart` or has a managed save.")
        VmRevertEffect effect,
    @Doc("True if the guest is interrupted or changes are discarded; ask the user first.")
        boolean needsConfirmation,
    @Doc("How long the revert can be undone; 0 if the changes are lost, or with `keepAs`.")
        long recoverableSeconds,
    @Doc("Why the current state cannot be kept, so that its changes are lost.")
        @Nullable String undoProblem,
    @Doc("Memory that is copied with the guest paused.") long memoryPauseBytes,
    @Doc("What would change in the definition, and what would not be restored.")
        List<DefinitionChange> definitionChanges,
    @Doc("True if changes since the last snapshot would be discarded.") boolean discardsChanges,
    @Doc("The disks that would be reverted.") List<String> disks,
    @Doc("The VM's other writable disks.") List<ExcludedDisk> excluded,
    @Doc("The firmware state that the snapshot has, such as `uefi-vars`.") List<String> files,
    @Doc("The warning that the revert would return about that state.") @Nullable String problem,
    @Doc("The error that the revert would return, if `effect` is `refused`.")
        @Nullable Problem refusal,
    @Doc("The destination that the snapshot would be fetched from; null if the VM has it.")
        @Nullable String fetchFrom,
    @Doc("With `toOriginal`: where each disk is written.") List<OriginalImage> images) {}

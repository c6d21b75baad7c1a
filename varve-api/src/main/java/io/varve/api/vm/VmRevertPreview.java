// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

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
    @Doc("How long discarded changes stay recoverable; 0 if they are lost.")
        long recoverableSeconds,
    @Doc("Memory that is copied with the guest paused.") long memoryPauseBytes,
    @Doc("What `restoreDefinition` would drop or change.")
        List<DefinitionChange> definitionChanges) {}

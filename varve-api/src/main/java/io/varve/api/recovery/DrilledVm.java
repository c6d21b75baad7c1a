// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import io.varve.api.vm.DefinitionChange;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of one VM in a drill.")
public record DrilledVm(
    String name,
    DrillOutcome outcome,
    @Doc("The restored snapshot; null if it was not restored.") @Nullable String snapshot,
    @Doc("When that was taken.") @Nullable Instant taken,
    @Doc("The age of that snapshot at the start of the drill.") @Nullable Long ageSeconds,
    @Doc("The time to restore its disks.") @Nullable Long restoreMicros,
    @Doc("The time until its guest had booted or failed; null if it was not started.")
        @Nullable Long bootMicros,
    @Doc("The VMs of a batch run together. It counts from 1.") @Nullable Integer batch,
    @Doc("What showed that the guest had booted, or why it failed.") String detail,
    @Doc("How to fix a failure, if that is known.") @Nullable String cure,
    @Doc("How the temporary VM differed from the stored definition.")
        List<DefinitionChange> changes) {}

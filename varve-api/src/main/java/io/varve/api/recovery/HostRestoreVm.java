// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import io.varve.api.vm.DefinitionChange;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("One VM of a host's restore, or a disk without a libvirt domain.")
public record HostRestoreVm(
    @Doc("Its name in Varve.") String name,
    @Doc("How far its disks and its domain are.") HostRestoreState state,
    @Doc("The host that sent it last; null if the source does not record that.")
        @Nullable String host,
    @Doc("It was running when it was last sent.") boolean wasRunning,
    @Doc("Null unless this request copies its data, and in a plan can preview that.")
        @Nullable RestoredVm restored,
    @Doc("Its other steps, and the reason if its restore has failed.") List<HostRestoreStep> steps,
    @Doc("The existing images and backing files that it needs in `attach`.")
        List<String> unconfirmed,
    @Doc("What is withheld from its definition, unless `restored` lists that.")
        List<DefinitionChange> withheld,
    @Doc("The name of the selected state; null if the source has none that can be used.")
        @Nullable String snapshot,
    @Doc("When that state was taken.") @Nullable Instant taken,
    @Doc("Null unless it had been deleted by the selected time: when its host noticed that.")
        @Nullable Instant deleted) {}

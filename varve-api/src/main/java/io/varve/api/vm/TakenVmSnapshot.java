// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.snapshot.TakenSnapshot;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A snapshot of a VM that was just taken.")
public record TakenVmSnapshot(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String name,
    @Doc("The requested consistency.") Consistency asked,
    @Doc("The actual consistency.") Consistency reached,
    @Doc("How long the guest was paused; 0 if that is unknown.") long pauseMicros,
    @Doc("The snapshot of each disk.") List<TakenSnapshot> snapshots,
    @Doc("Devices that have no snapshot because they are in no pool, or excluded.")
        List<String> notInPool,
    @Doc("Those devices with their sources.") List<ExcludedDisk> excluded,
    @Doc("Steps that failed without harm to the snapshot.") List<String> troubles,
    @Doc("True if it is a snapshot of mirrors, whose files no VM may use; otherwise absent.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean mirrored,
    @Doc("Present if `adopt` has moved disks.") @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable DomainAdoption adoption) {}

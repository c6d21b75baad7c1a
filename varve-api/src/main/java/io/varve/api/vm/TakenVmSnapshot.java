// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.snapshot.TakenSnapshot;
import java.util.List;

@Doc("A snapshot of a VM that was just taken.")
public record TakenVmSnapshot(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String name,
    @Doc("The requested consistency.") Consistency asked,
    @Doc("The actual consistency.") Consistency reached,
    @Doc("How long the guest was paused; 0 if that is unknown.") long pauseMicros,
    @Doc("The snapshot of each disk.") List<TakenSnapshot> snapshots,
    @Doc("Devices that have no snapshot because they are in no pool.") List<String> notInPool,
    @Doc("Those devices with their sources.") List<ExcludedDisk> excluded,
    @Doc("Steps that failed without harm to the snapshot.") List<String> troubles) {}

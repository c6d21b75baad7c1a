// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.util.List;

@Doc("The report of a drill.")
public record DrillReport(
    DrillSummary summary,
    @Doc("The time of the whole drill.") long durationMicros,
    @Doc("The memory that the guests of a batch could have together.") long memoryBytes,
    @Doc("False if libvirt could not create a network, so that the guests had no interfaces.")
        boolean networked,
    @Doc("By name.") List<DrilledVm> vms,
    @Doc("The VMs that were left out, each with the reason.") List<String> skipped,
    @Doc("The parts of the source that cannot be read.") List<String> damage) {}

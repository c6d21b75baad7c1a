// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("The result of a drill.")
public record DrillSummary(
    String source,
    @Doc("When it began.") Instant time,
    @Doc("Every VM has passed, and the source could be listed completely.") boolean ok,
    @Doc("The number of VMs.") int vms,
    @Doc("Those that booted, or have only disks and were restored.") int passed,
    @Doc(
            "It was run by Varve 0.3.0, which could boot the wrong VM. No VM counts as passed;"
                + " repeat the drill.")
        boolean outdated) {}

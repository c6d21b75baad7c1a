// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import io.varve.api.job.Job;
import io.varve.api.system.AttentionItem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of one upkeep.")
public record UpkeepReport(
    @Doc("What happened, in order.") List<UpkeepEvent> events,
    @Doc("The jobs that were run.") List<Job> jobs,
    @Doc("Jobs that have waited for days, and VMs close to libvirt's limit on layers.")
        List<String> warnings,
    @Doc("True if everything that was due happened.") boolean ok,
    @Doc(
            "The exit code of 'varve upkeep': 0, 1 if something failed, 3 if a file system "
                + "is too full.")
        int exitCode,
    @Doc("Space returned to the file system, including held space that was released.")
        long freedBytes,
    @Doc(
            "Space of all deleted layers that processes still have open. Null if unknown;"
                + " `freedBytes` may then include it. 0 in a dry run.")
        @Nullable Long heldBytes,
    @Doc("What 'varve status' reports afterwards; empty in a dry run. It does not change `ok`.")
        List<AttentionItem> findings) {}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The report of a drill.")
public record DrillReport(
    DrillSummary summary,
    @Doc("The time of the whole drill.") long durationMicros,
    @Doc("The memory that the guests of a batch could have together.") long memoryBytes,
    @Doc("False if libvirt could not create a network, so that the guests had no interfaces.")
        boolean networked,
    @Doc("By name.") List<DrilledVm> vms,
    @Doc("The VMs that were left out, each with the reason.") List<String> skipped,
    @Doc("The parts of the source that cannot be read.") List<String> damage)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(
        !summary.ok(),
        "%d of %d VMs passed the drill%s"
            .formatted(
                summary.passed(),
                summary.vms(),
                damage.isEmpty() ? "" : ", and the source is damaged"));
  }
}

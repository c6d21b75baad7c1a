// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.disk.DeletionReport;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What deleting a VM, or one of its snapshots, did.")
public record VmDeletion(
    @Doc("The VM.") String vm,
    @Doc("The snapshot, or null for the whole VM.") @Nullable String snapshot,
    @JsonUnwrapped DeletionReport report,
    @Doc("What was not deleted.") List<ExcludedDisk> excluded,
    @Doc(
            "The command that deletes the libvirt definition, if that was kept because it names no"
                + " deleted disk.")
        @Nullable String undefineCommand,
    @Doc("The parts of the VM's protection that have ended.") List<String> ended,
    @Doc(
            "True if the VM's disks stay in place, and only their mirrors are affected; otherwise"
                + " absent.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean mirrored,
    @Doc("True if the libvirt definition was deleted.") boolean undefined,
    @Doc("Until when `defineVm` recovers the VM; absent if it cannot.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Instant recoverableUntil,
    @Doc("The repositories whose backup of the snapshot was deleted; absent if there are none.")
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<String> repositories)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return report.failure();
  }
}

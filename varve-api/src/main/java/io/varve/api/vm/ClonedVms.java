// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.job.Job;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The VMs that were created.")
public record ClonedVms(
    @Doc("The clones.") List<ClonedVm> clones,
    @Doc("What their guests have in common with the original's, one phrase each.")
        List<String> shared,
    @Doc("For instant clones, the jobs that copy their data.")
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<Job> jobResults,
    @Doc("Present if `adopt` has moved disks.") @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable DomainAdoption adoption)
    implements Judged {

  public ClonedVms withAdoption(@Nullable DomainAdoption value) {
    return new ClonedVms(clones, shared, jobResults, value);
  }

  @Override
  public @Nullable Problem failedPart(Record request) {
    boolean resume = request instanceof CloneVm one && one.resume();
    boolean start =
        resume
            || (request instanceof CloneVm one && one.start())
            || (request instanceof CloneVmGroup group && group.start());
    boolean waits =
        (request instanceof CloneVm one && one.waitFor() != null)
            || (request instanceof CloneVmGroup group && group.waitFor() != null);
    return Judged.failures(
        clones.stream()
            .filter(clone ->
                clone.incomplete()
                    || (start && !clone.started())
                    || (waits && clone.guestAddresses() == null))
            .map(clone ->
                clone.name()
                    + (clone.incomplete()
                        ? " is incomplete"
                        : clone.started()
                            ? " has not answered"
                            : resume ? " is off or disconnected" : " was not started")));
  }
}

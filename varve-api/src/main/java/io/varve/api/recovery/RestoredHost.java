// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What the restore of a host has done, or would do.")
public record RestoredHost(
    @Doc("The repository or the pool of replicas.") String source,
    @Doc("False for a plan.") boolean done,
    @Doc("False if a step has failed. Repeating the request retries it.") boolean ok,
    @Doc("The steps that concern no single VM.") List<HostRestoreStep> steps,
    @Doc("In the order of their restores: templates before their clones.") List<HostRestoreVm> vms,
    @Doc("What the source has besides them, each with the reason.") List<String> skipped,
    @Doc("The old destinations that are not written to without `takeOver`.") List<String> withheld,
    @Doc(
            "The commands that set the old hooks. `...` stands for what is not stored, because it"
                + " may be secret.")
        List<String> hooks)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(!ok, "a step of the restore from %s has failed".formatted(source));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("What was done to protect a VM, or would be.")
public record ProtectionReport(
    @Doc("The VM's name in Varve.") String vm,
    @Doc("False for a plan.") boolean done,
    @Doc("False if a step has failed. Repeating the request retries it.") boolean ok,
    @Doc("In the order in which they run.") List<ProtectionStep> steps,
    @Doc("What the protection does not cover.") List<String> notes,
    @Doc("For a new ssh destination: the lines for `~/.ssh/authorized_keys` there.")
        List<String> authorizedKeys,
    @Doc("The settings that change, if the VM was already protected.") List<SettingChange> changes,
    @Doc("What each new retention deletes.") List<RetentionEffect> retention)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return ok
        ? null
        : Judged.failedIf(
            true,
            vm
                + ": "
                + steps.stream()
                    .flatMap(step -> Stream.ofNullable(step.problem()))
                    .findFirst()
                    .orElse("a step has failed"));
  }
}

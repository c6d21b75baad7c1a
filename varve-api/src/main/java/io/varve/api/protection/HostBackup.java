// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.run.RunVm;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of an extra backup of all VMs.")
public record HostBackup(
    @Doc("False if some VM has failed.") boolean ok,
    @Doc("The ID of its run.") String run,
    @Doc("By name.") List<RunVm> vms)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(
        vms.stream()
            .filter(vm -> !vm.state().hasSucceeded())
            .map(vm -> vm.name() + " was not backed up completely"));
  }
}

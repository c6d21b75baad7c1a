// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("The clones of several VMs.")
public record ClonedVmGroup(
    @Doc("The clones of each VM, in the order of the request.") List<ClonedVms> vms)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(
        vms.stream()
            .flatMap(each -> Stream.ofNullable(each.failedPart(request)))
            .map(Problem::detail));
  }
}

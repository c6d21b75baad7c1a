// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("What was done to protect several VMs, or would be.")
public record GroupProtection(
    @Doc("False if a step has failed for some VM.") boolean ok,
    @Doc("The report of each VM.") List<ProtectionReport> vms)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(
        vms.stream()
            .flatMap(each -> Stream.ofNullable(each.failedPart(request)))
            .map(Problem::detail));
  }
}

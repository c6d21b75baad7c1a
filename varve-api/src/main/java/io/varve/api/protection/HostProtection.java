// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("What the rule for all domains has done, or would do.")
public record HostProtection(
    @Doc("The URI of the libvirt connection.") String libvirt,
    @Doc("False for a plan.") boolean done,
    @Doc("False if a step has failed for some VM.") boolean ok,
    @Doc("The VMs that the rule covers.") List<ProtectionReport> vms,
    @Doc("The VMs that it no longer covers.") List<ProtectionReport> ended,
    @Doc("The other domains, each with the reason.") List<String> skipped,
    @Doc("The patterns of `except` that match no domain.") List<String> unmatched)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(
        Stream.concat(vms.stream(), ended.stream())
            .flatMap(each -> Stream.ofNullable(each.failedPart(request)))
            .map(Problem::detail));
  }
}

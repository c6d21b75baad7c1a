// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What the release of all VMs did, or would do.")
public record ReleasedVms(
    @Doc("The VMs that were released.") List<RelocationReport> vms,
    @Doc("The others.") List<FailedRelease> failed)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(failed.stream().map(each -> each.vm() + ": " + each.problem().detail()));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The results of a replication.")
public record Transfers(
    @Doc("The disks that were replicated.") List<Transfer> copies,
    @Doc("The disks that were not.") List<FailedTransfer> failed,
    @Doc("Followed disks that will approach libvirt's limit on layers.") List<String> warnings)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(failed.stream().map(each -> each.disk() + ": " + each.reason()));
  }
}

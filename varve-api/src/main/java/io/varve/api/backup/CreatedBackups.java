// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.copy.FailedTransfer;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The results of a backup run.")
public record CreatedBackups(
    @Doc("The VMs and disks that were backed up.") List<CreatedBackup> backups,
    @Doc("The disks that were not.") List<FailedTransfer> failed,
    @Doc("What was left out, deleted or done differently.") List<String> warnings)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(failed.stream().map(each -> each.disk() + ": " + each.reason()));
  }
}

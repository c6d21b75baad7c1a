// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.OriginalImage;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What a restore has done, or would do.")
public record RestoredVm(
    String name,
    @Doc("The snapshot that the VM continues from.") String snapshot,
    @Doc("When that was taken.") Instant taken,
    @Doc("The VM's address; null if only disks are restored.") @Nullable String address,
    List<RestoredDisk> disks,
    @Doc("All snapshots that come with the disks.") List<String> snapshots,
    @Doc("Other saved state, such as `uefi-vars`.") List<String> files,
    @Doc("How the domain differs from the stored definition.") List<DefinitionChange> changes,
    @Doc("The snapshots and files that are left out because they are damaged.") List<String> lost,
    @Doc("With `toOriginal`: where each disk is written.") List<OriginalImage> images,
    @Doc("The protection that a VM has got back, in words; null if that is unchanged.")
        @Nullable String protection)
    implements Judged {

  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(
        !lost.isEmpty()
            && request instanceof RestoreVm asked
            && !asked.allowDamage()
            && !asked.dryRun(),
        "VM '%s' is restored without these damaged snapshots: %s"
            .formatted(name, String.join(", ", lost)));
  }
}

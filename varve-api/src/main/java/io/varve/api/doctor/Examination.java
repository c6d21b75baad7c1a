// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.pool.LowSpace;
import io.varve.api.system.AttentionItem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The problems of pools.")
public record Examination(
    @Doc("The findings for each pool.") List<PoolFindings> pools,
    @Doc("VMs that are close to libvirt's limit on layers.") List<String> warnings,
    @Doc("File systems that are nearly full.") List<LowSpace> lowSpace,
    @Doc("What 'varve status' reports.") List<AttentionItem> findings)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    int exitCode =
        pools.stream().anyMatch(pool -> pool.forPeople() > 0)
            ? 4
            : pools.stream().anyMatch(pool -> pool.mendable() > 0) ? 3 : 0;
    return exitCode == 0
        ? null
        : Problem.of(
            422, "problems-found", "a pool has problems that were not repaired", null, exitCode);
  }
}

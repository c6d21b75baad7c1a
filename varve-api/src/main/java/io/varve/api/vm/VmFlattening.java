// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.clone.Flattening;
import io.varve.api.job.Job;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What flattening a VM does.")
public record VmFlattening(
    @Doc("The VM.") String vm,
    @Doc("Its disks that are fast clones; empty if it is independent already.")
        List<Flattening> disks)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Job.failuresAndBlocked(disks.stream().flatMap(disk -> disk.jobResults().stream()));
  }
}

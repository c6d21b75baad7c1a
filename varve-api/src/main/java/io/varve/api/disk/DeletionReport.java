// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.job.Job;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What deleting several disks or snapshots did.")
public record DeletionReport(
    @Doc("The deletions that succeeded.") List<Deletion> deletions,
    @Doc("Space returned to the file system in total.") long freedBytes,
    @Doc("Data that merges copied in total.") long movedBytes,
    @Doc("The jobs that were run or queued, in their current state.") List<Job> jobs,
    @Doc("Deleted files that VMs still have open.") List<OpenDeletedFiles> openFiles,
    @Doc("Why the rest was not deleted, after a part was; null if everything was deleted.")
        @Nullable Problem failure,
    @Doc(
            "Space of their layers that processes still have open. Null if unknown;"
                + " `freedBytes` may then include it.")
        @Nullable Long heldBytes)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return failure;
  }
}

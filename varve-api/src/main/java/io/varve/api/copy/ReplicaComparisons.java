// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The outcome of comparing disks with their replicas.")
public record ReplicaComparisons(
    List<ReplicaComparison> comparisons, @Doc("All were compared, and are equal.") boolean ok)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(!ok, "a replica differs, or could not be compared");
  }
}

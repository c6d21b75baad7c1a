// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The outcome of a scrub.")
public record ScrubReport(
    List<PoolScrub> pools,
    @Doc("Pools on external storage, which have no checksums.") List<String> uncoveredPools,
    @Doc("Nothing is damaged, and nothing was left unchecked.") boolean ok)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(!ok, "the scrub has found damage, or left something unchecked");
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of checking a disk.")
public record DiskCheck(
    @Doc("Its address.") String disk,
    @Doc("The worst result.") CheckVerdict verdict,
    @Doc("The result for each file; empty if the format has no index.") List<LayerCheck> layers,
    @Doc("Layers that another program has replaced or modified.") List<String> problems,
    @Doc("The disk's image format.") String format)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    int exitCode =
        switch (verdict) {
          case CLEAN -> 0;
          case FAILED -> 1;
          case CORRUPT -> 2;
          case LEAKS -> 3;
        };
    return exitCode == 0
        ? null
        : Problem.of(
            422, "problems-found", "the check of " + disk + " has found problems", null, exitCode);
  }
}

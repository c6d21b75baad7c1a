// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.Problem;
import io.varve.api.recovery.HostRestorePart;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.engine.CancelledException;
import io.varve.ops.Problems;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CancellationException;
import org.jspecify.annotations.Nullable;

/// Runs the steps of a host restore, so that one that fails stops only what depends on it.
final class Attempts {
  interface Step {
    /// Returns what it has done; null if there was nothing to do.
    @Nullable String run() throws IOException;
  }

  private Attempts() {}

  /// @param text names the step if it fails
  static void attempt(List<HostRestoreStep> results, HostRestorePart part, String text, Step step) {
    try {
      String done = step.run();
      if (done != null) {
        results.add(done(part, done));
      }
    } catch (IOException | RuntimeException e) {
      results.add(failed(part, text, problemOf(e)));
    }
  }

  static HostRestoreStep done(HostRestorePart part, String text) {
    return new HostRestoreStep(part, text, null, null, null);
  }

  static HostRestoreStep failed(HostRestorePart part, String text, Problem problem) {
    return new HostRestoreStep(part, text, problem.code(), problem.detail(), problem.cure());
  }

  /// A cancellation ends the whole request.
  static Problem problemOf(Exception e) {
    if (e instanceof CancelledException || e instanceof CancellationException) {
      throw (RuntimeException) e;
    }
    return Problems.of(e);
  }
}

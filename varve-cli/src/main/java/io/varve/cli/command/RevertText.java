// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.engine.model.TimeSpan;
import java.time.Duration;
import java.util.List;

/// Describes what a revert does with the state that it replaces.
final class RevertText {
  private RevertText() {}

  /// Completes "What was written since the last snapshot ...".
  static String fate(long recoverableSeconds) {
    return recoverableSeconds == 0
        ? "is lost (--keep-as NAME keeps it)"
        : "is recoverable for %s (--keep-as NAME keeps it permanently)"
            .formatted(TimeSpan.text(Duration.ofSeconds(recoverableSeconds)));
  }

  static List<String> recoverable(Session session, List<DeletedSnapshot> states) {
    return states.stream()
        .map(state ->
            "  the previous state is recoverable until %s: varve snapshot undelete %s"
                .formatted(session.time(state.until()), state.address()))
        .toList();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;

/// Reports what upkeep does to a listener.
record Events(Consumer<UpkeepEvent> heard) {
  void add(Kind kind, String subject, List<String> snapshots, String text) {
    heard.accept(new UpkeepEvent(kind, subject, snapshots, text, "", 0, List.of()));
  }

  /// @param outcomes of all disks that the snapshots were of
  void deleted(
      Kind kind,
      String subject,
      List<String> snapshots,
      String text,
      Collection<DeleteOutcome> outcomes) {
    long freed = outcomes.stream().mapToLong(DeleteOutcome::freedBytes).sum();
    List<UUID> jobs = outcomes.stream().flatMap(each -> each.jobs().stream()).toList();
    heard.accept(new UpkeepEvent(kind, subject, snapshots, text, "", freed, jobs));
  }

  /// A step of upkeep.
  interface Step {
    void run() throws IOException;
  }

  /// Runs a step and reports its failure. Returns true if it succeeded.
  ///
  /// @param consequence what did not happen if it fails
  boolean attempt(String subject, String consequence, Step step) {
    try {
      step.run();
      return true;
    } catch (IOException | RuntimeException e) {
      VarveException why = Problems.of(e);
      if (why instanceof CancelledException) {
        throw why;
      }
      failed(subject, consequence + ": " + why.reason(), why.cure());
      return false;
    }
  }

  void full(String subject, String text, String cure) {
    heard.accept(new UpkeepEvent(Kind.FULL, subject, List.of(), text, cure, 0, List.of()));
  }

  void failed(String subject, String text, String cure) {
    heard.accept(new UpkeepEvent(Kind.FAILED, subject, List.of(), text, cure, 0, List.of()));
  }
}

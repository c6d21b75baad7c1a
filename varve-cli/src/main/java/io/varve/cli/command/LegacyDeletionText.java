// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.api.job.JobState;
import io.varve.engine.model.Count;
import io.varve.engine.model.DeleteOutcome;
import java.util.ArrayList;
import java.util.List;

/// What a delete did, in words: which of the ways it took, and where the space went.
final class LegacyDeletionText {
  private LegacyDeletionText() {}

  static List<String> lines(Session session, String what, DeleteOutcome outcome) {
    List<String> lines = new ArrayList<>();
    lines.add(what + ": " + how(session, what, outcome));
    if (outcome.collected() > 0) {
      lines.add("  %s deleted with it".formatted(Count.of(outcome.collected(), "retired layer")));
    }
    outcome.notes().forEach(note -> lines.add("  " + note));
    return lines;
  }

  /// Jobs that the text of the deletions does not cover: those not done, and those of others.
  static List<Job> worthALine(List<DeleteOutcome> outcomes, List<Job> jobs) {
    return jobs.stream()
        .filter(job ->
            job.state() != JobState.DONE
                || outcomes.stream().noneMatch(outcome -> outcome.jobs().contains(job.id())))
        .toList();
  }

  private static String how(Session session, String what, DeleteOutcome outcome) {
    String freed = SpaceText.freed(session, outcome.freedBytes());
    return switch (outcome.how()) {
      case REMOVED ->
          "deleted; %s, %s moved"
              .formatted(
                  freed,
                  outcome.movedBytes() == 0 ? "nothing" : session.size(outcome.movedBytes()));
      case MERGED ->
          "deleted and merged: %s moved, %s".formatted(session.size(outcome.movedBytes()), freed);
      case QUEUED -> "deleted; a job will merge its data";
      case RETIRED -> "deleted; its layer is kept while other layers depend on it";
      case WAITING ->
          "deleted; recoverable until %s (varve %s), and uses its space until then"
              .formatted(
                  outcome.until() == null ? "?" : session.time(outcome.until()),
                  what.contains("@") ? "snapshot undelete" : "disk undelete " + what);
      case FREED_IN_FILE -> inFile(session, outcome);
    };
  }

  /// The described platform's case: on a store without holes only the index goes.
  private static String inFile(Session session, DeleteOutcome outcome) {
    String clusters = session.size(outcome.freedInFileBytes());
    return outcome.storeCanPunch()
        ? "deleted; %s freed inside the image, %s of it returned to the file system"
            .formatted(clusters, session.size(outcome.punchedBytes()))
        : "deleted; %s freed inside the image for reuse; the storage cannot punch holes"
            .formatted(clusters);
  }
}

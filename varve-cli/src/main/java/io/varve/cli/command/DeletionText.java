// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.disk.Deletion;
import io.varve.api.disk.DeletionReport;
import io.varve.api.job.Job;
import io.varve.api.job.JobState;
import io.varve.cli.text.Words;
import io.varve.engine.text.Count;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Describes what a delete did, and where the space went.
final class DeletionText {
  private DeletionText() {}

  /// Prints a report, and then throws its failure if it has one. The JSON is that of a single
  /// deletion, or a list if several were requested.
  static void answer(Session session, DeletionReport report) {
    boolean single = report.deletions().size() == 1 && report.failure() == null;
    session.answer(
        single ? report.deletions().getFirst() : Map.of("deletions", report.deletions()),
        lines(session, report));
    if (report.failure() != null) {
      throw new ApiException(report.failure());
    }
  }

  static List<String> lines(Session session, DeletionReport report) {
    List<String> lines = new ArrayList<>();
    Set<UUID> covered = new HashSet<>();
    for (Deletion deletion : report.deletions()) {
      lines.addAll(lines(session, deletion));
      covered.addAll(deletion.jobs());
    }
    lines.addAll(
        JobText.queued(
            session,
            report.jobs().stream()
                .filter(job -> job.state() != JobState.DONE || !covered.contains(job.id()))
                .toList()));
    report.jobs().stream()
        .filter(job -> job.heldBytes() != null && job.heldBytes() > 0)
        .map(Job::pool)
        .distinct()
        .forEach(pool -> lines.add("  to release the held space: varve pool collect " + pool));
    return lines;
  }

  static List<String> lines(Session session, Deletion deletion) {
    String what = Words.names(deletion.names());
    List<String> lines = new ArrayList<>();
    lines.add(what + ": " + how(session, what, deletion));
    if (deletion.collectedLayers() > 0) {
      lines.add(
          "  %s deleted with it".formatted(Count.of(deletion.collectedLayers(), "retired layer")));
    }
    deletion.notes().forEach(note -> lines.add("  " + note));
    return lines;
  }

  private static String how(Session session, String what, Deletion deletion) {
    String freed = SpaceText.freed(session, deletion.freedBytes(), deletion.heldBytes());
    String soFar = deletion.freedBytes() > 0 ? freed + "; " : "";
    return switch (deletion.how()) {
      case REMOVED ->
          "deleted; %s, %s moved"
              .formatted(
                  freed,
                  deletion.movedBytes() == 0 ? "nothing" : session.size(deletion.movedBytes()));
      case MERGED ->
          "deleted and merged: %s moved, %s".formatted(session.size(deletion.movedBytes()), freed);
      case QUEUED -> "deleted; %sa job will merge its data".formatted(soFar);
      case RETIRED ->
          "deleted; %sits layer is kept while other layers depend on it".formatted(soFar);
      case WAITING ->
          "deleted; recoverable until %s (varve %s), and uses its space until then"
              .formatted(
                  deletion.until() == null ? "?" : session.time(deletion.until()),
                  what.contains("@") ? "snapshot undelete" : "disk undelete " + what);
      case FREED_IN_FILE -> inFile(session, deletion);
    };
  }

  private static String inFile(Session session, Deletion deletion) {
    String clusters = session.size(deletion.freedInFileBytes());
    return deletion.storeCanPunch()
        ? "deleted; %s freed inside the image, %s of it returned to the file system"
            .formatted(clusters, session.size(deletion.punchedBytes()))
        : "deleted; %s freed inside the image for reuse; the storage cannot punch holes"
            .formatted(clusters);
  }
}

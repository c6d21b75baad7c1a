// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.DeletionPreview;
import io.varve.api.disk.DeletionStep;
import io.varve.api.disk.DiskDeletionPreview;
import io.varve.api.disk.MergeDirection;
import io.varve.cli.text.Words;
import io.varve.engine.text.Count;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;

/// Describes what a delete would do.
final class PreviewText {
  private PreviewText() {}

  static void answer(Session session, List<DeletionPreview> previews) {
    answer(session, previews, preview -> lines(session, preview));
  }

  static void answerForDisks(Session session, List<DiskDeletionPreview> previews) {
    answer(session, previews, preview -> ofDisk(session, preview));
  }

  private static <T extends Record> void answer(
      Session session, List<T> previews, Function<T, List<String>> text) {
    List<String> lines = new ArrayList<>();
    previews.forEach(preview -> lines.addAll(text.apply(preview)));
    session.answer(
        previews.size() == 1 ? previews.getFirst() : Map.of("previews", previews), lines);
  }

  /// For a disk that is deleted with its snapshots.
  static List<String> ofDisk(Session session, DiskDeletionPreview preview) {
    int snapshots = preview.preview().snapshots().size();
    String what =
        preview.disk() + (snapshots == 0 ? "" : " and its " + Count.of(snapshots, "snapshot"));
    List<String> lines = new ArrayList<>(lines(session, what, preview.preview()));
    preview.vms().forEach(vm -> lines.add("  VM '%s' would lose this disk".formatted(vm)));
    return lines;
  }

  /// Notes as sentences to append to a question.
  static String sentences(List<String> notes) {
    return notes.stream()
        .map(note -> " " + Character.toUpperCase(note.charAt(0)) + note.substring(1) + ".")
        .collect(Collectors.joining());
  }

  static List<String> lines(Session session, DeletionPreview preview) {
    return lines(session, Words.names(preview.snapshots()), preview);
  }

  private static List<String> lines(Session session, String what, DeletionPreview preview) {
    long freed = preview.freedBytes() + preview.freedInFileBytes() - preview.punchedBytes();
    List<String> lines = new ArrayList<>();
    lines.add(
        "deleting %s would %s%s, and move %s"
            .formatted(
                what,
                SpaceText.free(session, freed),
                later(session, preview.freedLaterBytes()),
                session.size(preview.movedBytes())));
    preview.steps().stream().map(step -> "  " + line(session, step)).distinct().forEach(lines::add);
    if (preview.freedInFileBytes() > 0) {
      lines.add("  %s of it inside the image".formatted(session.size(preview.freedInFileBytes())));
    }
    if (!preview.dependents().isEmpty()) {
      lines.add("  not affected: " + Words.names(preview.dependents()));
    }
    preview.notes().forEach(note -> lines.add("  " + note));
    return lines;
  }

  /// Follows the amount that a delete frees at once.
  static String later(Session session, long bytes) {
    return bytes == 0 ? "" : " now and %s later".formatted(session.size(bytes));
  }

  private static String line(Session session, DeletionStep step) {
    String layers = Words.names(step.layers());
    return switch (step.action()) {
      case REMOVE ->
          "%s: would remove its file, %s".formatted(layers, session.size(step.freedBytes()));
      case KEEP ->
          step.into() == null
              ? "%s: would keep its file for the layers that depend on it".formatted(layers)
              : "%s: would free %s that nothing reads, and merge with %s later"
                  .formatted(layers, session.size(step.freedBytes()), step.into());
      case MERGE ->
          "%s: would merge %s %s, move %s and %s"
              .formatted(
                  layers,
                  step.direction() == null || step.direction() == MergeDirection.UP
                      ? "into"
                      : "with",
                  step.into(),
                  session.size(step.movedBytes()),
                  SpaceText.free(session, step.freedBytes()));
    };
  }
}

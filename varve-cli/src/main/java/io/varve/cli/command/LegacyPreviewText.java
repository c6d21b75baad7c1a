// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Words;
import io.varve.engine.model.Count;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletePreview.Direction;
import io.varve.engine.model.DeletePreview.Step;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/// What a delete would do, in words and as JSON.
final class LegacyPreviewText {
  private LegacyPreviewText() {}

  static void answer(Session session, List<DeletePreview> previews) {
    List<String> lines = new ArrayList<>();
    previews.forEach(preview -> lines.addAll(lines(session, preview)));
    lines.add("nothing was changed");
    List<Shapes.Shape> shapes = previews.stream().map(LegacyPreviewText::shape).toList();
    session.answer(shapes.size() == 1 ? shapes.getFirst() : Shapes.list("previews", shapes), lines);
  }

  /// The same for a disk with its snapshots.
  static void answer(Session session, String disk, DeletePreview preview) {
    List<String> lines = ofDisk(session, disk, preview);
    lines.add("nothing was changed");
    session.answer(shape(preview).with("disk", disk), lines);
  }

  /// Lines for a disk that goes with its snapshots.
  static List<String> ofDisk(Session session, String disk, DeletePreview preview) {
    int snapshots = preview.snapshots().size();
    String what = snapshots == 0 ? disk : disk + " and its " + Count.of(snapshots, "snapshot");
    return lines(session, what, preview);
  }

  /// What else is worth knowing, as sentences that follow others.
  static String notes(List<DeletePreview> previews) {
    return previews.stream()
        .flatMap(preview -> preview.notes().stream())
        .map(note -> " " + Character.toUpperCase(note.charAt(0)) + note.substring(1) + ".")
        .collect(Collectors.joining());
  }

  static Shapes.Shape shape(DeletePreview preview) {
    return Shapes.shape()
        .with("snapshots", preview.snapshots())
        .with("freedBytes", preview.freedBytes())
        .with("movedBytes", preview.movedBytes())
        .with("freedInFileBytes", preview.freedInFileBytes())
        .with("punchedBytes", preview.punchedBytes())
        .with("steps", preview.steps().stream().map(LegacyPreviewText::step).toList())
        .with("dependents", preview.dependents())
        .with("notes", preview.notes());
  }

  private static Shapes.Shape step(Step step) {
    Direction direction = step.direction();
    return Shapes.shape()
        .with("action", Shapes.word(step.action()))
        .with("layers", step.layers())
        .with("into", step.into())
        .with("direction", direction == null ? null : Shapes.word(direction))
        .with("movedBytes", step.movedBytes())
        .with("freedBytes", step.freedBytes());
  }

  static List<String> lines(Session session, DeletePreview preview) {
    return lines(session, Words.names(preview.snapshots()), preview);
  }

  private static List<String> lines(Session session, String what, DeletePreview preview) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "deleting %s: %s, %s moved"
            .formatted(
                what,
                SpaceText.freed(
                    session,
                    preview.freedBytes() + preview.freedInFileBytes() - preview.punchedBytes()),
                session.size(preview.movedBytes())));
    preview.steps().forEach(step -> lines.add("  " + line(session, step)));
    if (preview.freedInFileBytes() > 0) {
      lines.add("  %s of it inside the image".formatted(session.size(preview.freedInFileBytes())));
    }
    if (!preview.dependents().isEmpty()) {
      lines.add("  not affected: " + Words.names(preview.dependents()));
    }
    preview.notes().forEach(note -> lines.add("  " + note));
    return lines;
  }

  private static String line(Session session, Step step) {
    String layers = Words.names(step.layers());
    return switch (step.action()) {
      case REMOVE ->
          "%s: its file is deleted, %s".formatted(layers, session.size(step.freedBytes()));
      case KEEP ->
          "%s: deleted; its file is kept for the layers that depend on it".formatted(layers);
      case MERGE ->
          "%s: merged %s %s, %s moved, %s"
              .formatted(
                  layers,
                  step.direction() == null || step.direction() == Direction.UP ? "into" : "with",
                  step.into(),
                  session.size(step.movedBytes()),
                  SpaceText.freed(session, step.freedBytes()));
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.OriginalImage;
import io.varve.engine.text.TimeSpan;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;

/// Describes what a revert does with the state that it replaces.
final class RevertText {
  private RevertText() {}

  /// A line for each original image.
  ///
  /// @param done false for a plan
  static List<String> images(List<OriginalImage> images, boolean done) {
    return images.stream()
        .map(image ->
            "  %s: %s %s (%s)"
                .formatted(
                    image.device(),
                    switch (image.action()) {
                      case OVERWRITE -> done ? "overwrote" : "overwrite";
                      case CREATE -> done ? "created" : "create";
                      case REPLACE -> (done ? "replaced" : "replace") + " the damaged";
                      case KEEP -> done ? "kept" : "keep";
                    },
                    image.path(),
                    image.format()))
        .toList();
  }

  /// Shows the paths, and asks whether to write to them.
  static boolean confirmImages(
      Session session,
      String vm,
      String snapshot,
      List<OriginalImage> images,
      List<DefinitionChange> changes)
      throws IOException {
    images(images, false).forEach(session::note);
    VmText.plannedChanges(changes).forEach(session::note);
    return session.confirmed(
        "Writes @%s of VM %s to %s, and restores its firmware state and definition. What is readable now is saved first."
            .formatted(
                snapshot,
                vm,
                images.stream().map(OriginalImage::path).collect(Collectors.joining(", "))));
  }

  /// Completes "What was written since the last snapshot ...".
  static String fate(long recoverableSeconds) {
    return recoverableSeconds == 0
        ? "is lost (--keep-as NAME keeps it)"
        : "is recoverable for %s (--keep-as NAME keeps it permanently)"
            .formatted(TimeSpan.display(Duration.ofSeconds(recoverableSeconds)));
  }

  static List<String> recoverable(Session session, List<DeletedSnapshot> states) {
    return states.stream()
        .map(state ->
            "  the previous state is recoverable until %s: varve snapshot undelete %s"
                .formatted(session.time(state.until()), state.address()))
        .toList();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.OriginalImage;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.VmRevertEffect;
import io.varve.cli.UsageException;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// Describes what a revert does with the state that it replaces.
final class RevertText {
  static final String RESTARTS = "A running guest is powered off, and started afterwards. ";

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
      List<DefinitionChange> changes,
      boolean restart)
      throws IOException {
    images(images, false).forEach(session::note);
    VmText.plannedChanges(changes).forEach(session::note);
    return session.confirmed(
        (restart ? RESTARTS : "")
            + "Writes @%s of VM %s to %s, and restores its firmware state and definition. What is readable now is saved first."
                .formatted(
                    snapshot,
                    vm,
                    images.stream().map(OriginalImage::path).collect(Collectors.joining(", "))));
  }

  /// The options that decide what happens to the replaced state.
  static final class Keeping {
    @Option(
        names = "--keep-as",
        paramLabel = "NAME",
        description = "keep the current state permanently, as a snapshot with this name")
    @Nullable String keepAs;

    @Option(
        names = "--discard",
        description = "drop the current state, so that this cannot be undone")
    boolean discard;

    void check() {
      if (keepAs != null && discard) {
        throw new UsageException("--keep-as and --discard exclude each other", "give one of them");
      }
    }
  }

  /// Completes "What was written since the last snapshot ...".
  ///
  /// @param undoProblem why it cannot be kept, or null
  static String fate(long recoverableSeconds, @Nullable String undoProblem) {
    if (undoProblem != null) {
      return "is lost. The current state cannot be kept: " + undoProblem;
    }
    return recoverableSeconds == 0
        ? "is lost"
        : "is kept for %d hours (--keep-as NAME keeps it permanently)"
            .formatted(Duration.ofSeconds(recoverableSeconds).toHours());
  }

  /// The line with the command that undoes a revert.
  ///
  /// @param kept the expiring snapshots that it returns to
  static String undo(Session session, List<DeletedSnapshot> kept, String command) {
    String until = kept.isEmpty() ? "" : " until " + session.time(kept.getFirst().until());
    return "  to undo%s: %s".formatted(until, command);
  }

  /// The lines that undo a revert of VMs: one for all that return to a snapshot of the same name.
  ///
  /// @param options those of the revert that its undo needs too, each after a space
  static List<String> undoVms(Session session, List<RevertedVm> vms, String options) {
    Map<String, List<RevertedVm>> bySnapshot = new LinkedHashMap<>();
    for (RevertedVm each : vms) {
      if (each.undoSnapshot() != null) {
        bySnapshot.computeIfAbsent(each.undoSnapshot(), _ -> new ArrayList<>()).add(each);
      }
    }
    List<String> lines = new ArrayList<>();
    bySnapshot.forEach((snapshot, same) -> {
      String names = same.stream().map(each -> each.vm().name()).collect(Collectors.joining(","));
      String restart = same.stream().anyMatch(RevertText::undoRestarts) ? " --restart" : "";
      lines.add(
          undo(
              session,
              same.getFirst().recoverable(),
              "varve vm revert " + ShellWord.of(names + "@" + snapshot) + restart + options));
    });
    return lines;
  }

  /// A running guest needs no restart only for a compute snapshot with memory.
  private static boolean undoRestarts(RevertedVm reverted) {
    return reverted.effect() != VmRevertEffect.NONE
        && reverted.vm().snapshots().stream()
            .noneMatch(each ->
                each.name().equals(reverted.undoSnapshot())
                    && each.kind() == KindOfSnapshot.COMPUTE
                    && each.memoryBytes() > 0);
  }
}

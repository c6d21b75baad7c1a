// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import static java.util.stream.Collectors.joining;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.admin.doctor.ActiveLayers.Question;
import io.varve.engine.internal.admin.doctor.BackingMismatches.Mismatch;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.image.qcow2.format.VarveIdentity.Role;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;

/// Words the refusal of files of different ages. Each command that it offers resolves all refused
/// disks, and resolves them alike, so that the disks of a VM stay of one age.
final class MixedFileChoices {
  private static final int MOST_NAMES = 6;

  private final PoolDirectory poolDir;
  private final ScannedTree tree;
  private final List<Mismatch> mismatches;
  private final Set<UUID> within;

  /// @param within the layers to consider
  MixedFileChoices(
      PoolDirectory poolDir, ScannedTree tree, List<Mismatch> mismatches, Set<UUID> within) {
    this.poolDir = poolDir;
    this.tree = tree;
    this.mismatches = mismatches;
    this.within = within;
  }

  /// The questions that remain without these layers.
  List<Question> questions(Set<UUID> excluded) throws IOException {
    return ActiveLayers.decide(tree, excluded, Set.of()).questions().stream()
        .filter(each -> within.contains(each.candidates().getFirst().id()))
        .toList();
  }

  DamagedException refusal() throws IOException {
    List<Question> withoutReaders = questions(MixedFiles.readers(mismatches));
    List<String> problems = new ArrayList<>();
    mismatches.forEach(each -> problems.add(describe(each)));
    withoutReaders.forEach(each -> problems.add(describe(each)));
    StringBuilder cure =
        new StringBuilder(
            "Restore files of one age and rescan again, or choose. No choice deletes a file.");
    if (mismatches.isEmpty()) {
      offer(cure, "Keep any other active layer as a snapshot", "", withoutReaders);
    } else {
      offer(
          cure,
          "Move the files that do not fit to " + SetAside.FOLDER,
          " --set-aside",
          withoutReaders);
      Set<UUID> backings = MixedFiles.backings(mismatches);
      offer(
          cure,
          "Use the mix, which may damage the guest's file systems",
          backings.stream().sorted().map(id -> " --accept " + id).collect(joining()),
          questions(backings));
    }
    return new DamagedException(
        ProblemCode.MIXED_FILES,
        "pool '%s' has files of different ages:\n    %s"
            .formatted(poolDir.row().name(), String.join("\n    ", problems)),
        cure.toString());
  }

  private void offer(StringBuilder cure, String effect, String options, List<Question> questions) {
    String oldest = answers(questions, List::getFirst);
    String newest = answers(questions, List::getLast);
    if (questions.isEmpty()) {
      offer(cure, effect, options);
    } else if (oldest.equals(newest)) {
      offer(cure, effect + ", and continue on the outdated layer", options + oldest);
    } else {
      offer(cure, effect + ", and continue on the oldest layer", options + oldest);
      offer(cure, effect + ", and continue on the newest layer", options + newest);
    }
  }

  private void offer(StringBuilder cure, String effect, String options) {
    cure.append(
        "\n    %s:\n      varve pool rescan %s%s".formatted(effect, poolDir.row().name(), options));
  }

  private static String answers(
      List<Question> questions, Function<List<FoundLayer>, FoundLayer> pick) {
    return questions.stream()
        .map(each -> " --active " + pick.apply(each.candidates()).id())
        .collect(joining());
  }

  private String describe(Mismatch mismatch) {
    List<String> names =
        mismatch.readers().stream()
            .map(tree::require)
            .filter(layer -> layer.role() != Role.RETIRED)
            .map(tree::name)
            .distinct()
            .sorted()
            .toList();
    String some = names.stream().limit(MOST_NAMES).collect(joining(", "));
    return "refused %s: the backing file %s %s"
        .formatted(
            names.isEmpty()
                ? "retired layers"
                : names.size() > MOST_NAMES
                    ? some + " and " + (names.size() - MOST_NAMES) + " more"
                    : some,
            mismatch.backing().spelled(),
            mismatch.problem());
  }

  private String describe(Question question) {
    FoundLayer oldest = question.candidates().getFirst();
    DiskRow disk = tree.disk(oldest.disk());
    if (question.candidates().size() == 1 && disk != null) {
      return "refused %s: its active layer %s is outdated; the metadata lists the later %s"
          .formatted(disk.name(), oldest.spelled(), PoolDirectory.fileName(disk.activeLayer()));
    }
    return "refused %s: it has several active layers: %s"
        .formatted(
            tree.diskName(oldest),
            question.candidates().stream()
                .map(layer ->
                    "%s (created %s%s)"
                        .formatted(
                            layer.id(),
                            Instant.ofEpochMilli(layer.identity().createdEpochMillis())
                                .truncatedTo(ChronoUnit.SECONDS),
                            disk != null && disk.activeLayer().equals(layer.id())
                                ? ", listed in the metadata"
                                : ""))
                .collect(joining(", ")));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.SelectSnapshots;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.snapshot.SnapshotSelection;
import io.varve.ops.Glob;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// Chooses snapshots by age, by number and by pattern, for a delete. What is held or has clones is
/// left out: nobody has named it.
final class SnapshotChoice {
  private static final int NAMED = 4;

  @Option(
      names = "--older-than",
      paramLabel = "TIME",
      description = "only snapshots taken before: 30d, 6mo, 2026-11-30, 'yesterday 18:00'")
  @Nullable String olderThan;

  @Option(
      names = {"--keep", "--keep-last", "--all-but"},
      paramLabel = "N|24h,7d",
      description = "keep the last N of each disk, or the newest of this many hours, days or weeks")
  @Nullable String keep;

  boolean isFor(List<String> names) {
    return olderThan != null || keep != null || names.stream().anyMatch(Glob::isOne);
  }

  /// Selects snapshots, and names those that were skipped on standard error.
  SnapshotSelection select(Session session, List<String> names) {
    SnapshotSelection selection =
        session.call(
            SnapshotOperations.SELECT,
            new SelectSnapshots(names, Times.past(session, olderThan), keep));
    Times.noteOlderThan(session, selection.takenBefore());
    List<String> skipped = selection.skipped();
    if (!skipped.isEmpty()) {
      session.note(
          "varve: skipped because they are held or have clones: "
              + String.join(", ", skipped.subList(0, Math.min(NAMED, skipped.size())))
              + (skipped.size() > NAMED ? " and %d more".formatted(skipped.size() - NAMED) : ""));
    }
    return selection;
  }
}

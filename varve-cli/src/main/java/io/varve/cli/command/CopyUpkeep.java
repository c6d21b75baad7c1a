// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.Copies;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The replication step of `varve upkeep`.
final class CopyUpkeep {
  private CopyUpkeep() {}

  /// @param pool only what is followed in this pool; null for all
  static void run(Session session, @Nullable String pool, Consumer<UpkeepEvent> events)
      throws IOException {
    Copies copies = session.varve().copies();
    List<Copies.Followed> due =
        copies.followed().stream().filter(each -> pool == null || isIn(each, pool)).toList();
    // One batch for each destination, so that disks of a VM which are followed singly move
    // together.
    Map<String, Set<String>> byDestination = new LinkedHashMap<>();
    for (Copies.Followed each : due) {
      if (each.problem() != null) {
        String cure =
            "If it no longer exists, stop replicating it: varve copy forget %s %s"
                .formatted(ShellWord.of(each.what()), ShellWord.of(each.to()));
        events.accept(failure(each.what(), each.to(), each.problem(), cure));
      } else if (!each.disks().isEmpty()) {
        byDestination.computeIfAbsent(each.to(), _ -> new LinkedHashSet<>()).addAll(each.disks());
        recordDiskId(copies, each, events);
      }
    }
    List<String> all = byDestination.values().stream().flatMap(Set::stream).toList();
    CopyRun run = new CopyRun(session, all, Copies.Snapshotting.UNLESS_SCHEDULED, true);
    for (Map.Entry<String, Set<String>> each : byDestination.entrySet()) {
      CopyPlace place = CopyPlace.parse(each.getKey());
      run.send(List.copyOf(each.getValue()), place, new Reporter(session, place, events));
    }
  }

  /// Following a disk again records its id, which older versions and recreated disks lack.
  private static void recordDiskId(
      Copies copies, Copies.Followed followed, Consumer<UpkeepEvent> events) {
    try {
      if (followed.what().startsWith("disk:")) {
        copies.follow(followed.what(), followed.to(), true);
      }
    } catch (VarveException e) {
      events.accept(note(followed.what(), "a rename would not be followed: " + e.reason()));
    }
  }

  /// A VM with one disk in the pool is replicated as a whole.
  private static boolean isIn(Copies.Followed followed, String pool) {
    return followed.what().equals("pool:" + pool)
        || followed.what().startsWith("disk:" + pool + "/")
        || (followed.what().startsWith("vm:") && followed.problem() != null)
        || followed.disks().stream().anyMatch(disk -> disk.startsWith(pool + "/"));
  }

  private static UpkeepEvent failure(String subject, String to, String reason, String cure) {
    String text = "not replicated to %s: %s".formatted(to, reason);
    return new UpkeepEvent(Kind.FAILED, subject, List.of(), text, cure, 0, List.of());
  }

  private static UpkeepEvent note(String subject, String text) {
    return new UpkeepEvent(Kind.NOTE, subject, List.of(), text, "", 0, List.of());
  }

  private record Reporter(Session session, CopyPlace place, Consumer<UpkeepEvent> events)
      implements Copies.Listener {
    @Override
    public void sent(CopyOutcome outcome) {
      String problem = outcome.problem();
      // Otherwise the disk waits for its next scheduled snapshot, or its replica did not follow.
      if (!outcome.sent().isEmpty() || (outcome.upToDate() && problem == null)) {
        Kind kind = outcome.sent().isEmpty() ? Kind.UNCHANGED : Kind.COPIED;
        String text = CopyGroup.describe(session, outcome, place);
        events.accept(
            new UpkeepEvent(kind, outcome.disk(), outcome.sent(), text, "", 0, outcome.jobs()));
      }
      for (String warning : outcome.warnings()) {
        events.accept(
            warning.equals(problem)
                ? failure(outcome.disk(), place.toString(), warning, "")
                : note(outcome.disk(), warning));
      }
    }

    @Override
    public void failed(String disk, VarveException why) {
      events.accept(failure(disk, place.toString(), why.reason(), why.cure()));
    }
  }
}

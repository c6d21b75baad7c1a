// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.recovery.AcceptRestore;
import io.varve.api.recovery.AcceptedRestore;
import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/// Ends [Goal]s, so that later changes of this host are no differences.
public final class GoalEnd {
  private GoalEnd() {}

  /// Marks the goals that are met, and deletes those of a source once all are. A repeated restore
  /// needs the old settings until then, and after that only to start a VM. Does nothing while a
  /// restore runs.
  public static void settle(OperationContext context) throws IOException {
    Goals goals = new Goals(context.home());
    Map<String, Goal> all = context.caller().isLimitedToPools() ? Map.of() : goals.all();
    Differences observer = new Differences(context);
    Set<String> open = new HashSet<>();
    List<String> met = new ArrayList<>();
    List<String> ended = new ArrayList<>();
    for (Map.Entry<String, Goal> each : all.entrySet()) {
      if (!observer.of(each.getValue()).isEmpty()) {
        open.add(each.getValue().source());
      } else if (!each.getValue().met()) {
        met.add(each.getKey());
      }
    }
    all.forEach((name, goal) -> {
      if (!open.contains(goal.source())
          && (goal.vm() == null || !observer.awaitsStart(goal.vm()))) {
        ended.add(name);
      }
    });
    met.removeAll(ended);
    if (met.isEmpty() && ended.isEmpty()) {
      return;
    }
    try (Closeable lock = goals.tryLock(true)) {
      if (lock != null && goals.all().equals(all)) {
        for (String name : met) {
          goals.update(name, Goal::asMet);
        }
        for (String name : ended) {
          goals.delete(name);
        }
      }
    }
  }

  /// Keeps this host as it is, and forgets what the restores from a source were asked for.
  public static AcceptedRestore accept(AcceptRestore request, OperationContext context)
      throws IOException {
    if (context.caller().isLimitedToPools()) {
      throw new ApiException(
          Problem.of(
              403,
              "forbidden",
              "a token that is limited to pools cannot accept the restore of a host",
              "Use a token without that limit."));
    }
    String source = Destinations.parse(request.source()).toString();
    if (request.drill()) {
      return new FailedDrills(context.home()).accept(source, request.dryRun());
    }
    Goals goals = new Goals(context.home());
    List<Difference> open = Differences.read(context, _ -> true);
    Set<String> others = new TreeSet<>();
    open.forEach(each -> others.add(each.goal().source()));
    if (!others.isEmpty() && !others.contains(source)) {
      throw new ApiException(
          Problem.of(
              404,
              "not-found",
              "no restore from %s has left a difference".formatted(source),
              "Name one of: " + String.join(", ", others)));
    }
    if (!request.dryRun()) {
      try (Closeable lock = goals.tryLock(true)) {
        if (lock == null) {
          throw new BusyException(ProblemCode.BUSY, "a restore is running", "Wait for it to end.");
        }
        for (Map.Entry<String, Goal> each : goals.all().entrySet()) {
          if (each.getValue().source().equals(source)) {
            goals.delete(each.getKey());
          }
        }
      }
    }
    return new AcceptedRestore(
        source,
        !request.dryRun(),
        open.stream()
            .filter(each -> each.goal().source().equals(source))
            .map(Difference::text)
            .distinct()
            .toList());
  }
}

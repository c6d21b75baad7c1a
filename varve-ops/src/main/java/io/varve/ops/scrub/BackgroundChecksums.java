// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.scrub;

import io.varve.engine.Varve;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.text.Count;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.Failure;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Computes checksums and runs scheduled scrubs for upkeep and the server.
public final class BackgroundChecksums {
  /// One upkeep starts no further layer of a pool after this time. The next one continues.
  private static final Duration BUDGET = Duration.ofMinutes(10);

  private BackgroundChecksums() {}

  /// The usable pools that have checksums.
  public static List<String> pools(Varve varve) {
    return Internals.of(varve).poolsWithoutSpace().stream()
        .filter(pool -> pool.kind() == PoolKind.VIRTUAL && pool.problem() == null)
        .map(PoolView::name)
        .toList();
  }

  /// Verifies a pool's changed files and computes its missing checksums, at the rate of its scrub
  /// schedule. Returns the failures.
  public static List<String> update(Varve varve, String pool) {
    Integrity integrity = Internals.of(varve).integrity();
    return integrity.update(spec(pool, integrity.status(pool).schedule())).failed();
  }

  private static ScrubSpec spec(String pool, @Nullable ScrubSchedule schedule) {
    return ScrubSpec.of(pool)
        .withRate(schedule == null ? ScrubHandlers.DEFAULT_RATE : schedule.bytesPerSecond())
        .withBudget(BUDGET);
  }

  /// The step of upkeep for one pool.
  public static void upkeep(OperationContext context, String pool, Consumer<UpkeepEvent> events) {
    ScrubSchedule schedule = context.internals().integrity().status(pool).schedule();
    if (schedule == null) {
      ScrubResult result = context.internals().integrity().update(spec(pool, null));
      result.failed().forEach(text -> events.accept(event(PoolScrubber.failure(pool, text))));
      result.damage().forEach(damage -> events.accept(event(PoolScrubber.failure(pool, damage))));
      return;
    }
    PoolScrubber.Outcome outcome =
        new PoolScrubber(context, spec(pool, schedule).withOlderThan(schedule.every()))
            .run(true, null, false);
    List<String> notes = new ArrayList<>(outcome.busy());
    if (outcome.result().verified() > 0) {
      notes.addFirst("scrubbed " + Count.of(outcome.result().verified(), "file"));
    }
    outcome
        .repaired()
        .forEach(each -> notes.add("repaired %s: %s".formatted(each.file(), each.summary())));
    notes.forEach(text ->
        events.accept(
            new UpkeepEvent(
                    UpkeepEvent.Kind.NOTE, EventSubject.of(pool), List.of(), text, "", 0, List.of())
                .withPools(List.of(pool))));
    outcome.failures().forEach(failure -> events.accept(event(failure)));
  }

  private static UpkeepEvent event(Failure ofPool) {
    return UpkeepEvent.failed(ofPool.subject(), ofPool.cause(), ofPool.message(), ofPool.cure())
        .withPools(List.of(ofPool.subject().name()));
  }
}

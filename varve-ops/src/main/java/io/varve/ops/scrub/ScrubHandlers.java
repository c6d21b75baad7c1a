// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.scrub;

import io.varve.api.ApiException;
import io.varve.api.scrub.AcceptDamage;
import io.varve.api.scrub.AcceptedDamage;
import io.varve.api.scrub.PoolScrub;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.scrub.ScrubReport;
import io.varve.api.scrub.ScrubStatus;
import io.varve.api.scrub.SetScrubSchedule;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.TimeSpan;
import io.varve.ops.ByteSize;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.Notifier;
import io.varve.ops.peer.Destinations;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The handlers of [ScrubOperations].
public final class ScrubHandlers {
  /// Bytes per second.
  static final long DEFAULT_RATE = 200L << 20;

  private ScrubHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(ScrubOperations.SCRUB, ScrubHandlers::scrub);
    handlers.add(
        ScrubOperations.STATUS,
        (request, context) ->
            pools(request.pool(), context).stream().map(pool -> status(pool, context)).toList());
    handlers.add(ScrubOperations.ACCEPT, ScrubHandlers::accept);
    handlers.add(ScrubOperations.SCHEDULE, ScrubHandlers::schedule);
  }

  private static List<String> pools(@Nullable String pool, OperationContext context) {
    return pool != null ? List.of(pool) : poolsOfKind(PoolKind.VIRTUAL, context);
  }

  private static List<String> poolsOfKind(PoolKind kind, OperationContext context) {
    return context.internals().poolsWithoutSpace().stream()
        .filter(pool -> pool.kind() == kind)
        .map(PoolView::name)
        .toList();
  }

  private static ScrubReport scrub(Scrub request, OperationContext context) throws IOException {
    if (request.disk() != null && request.pool() == null) {
      throw ApiException.usage("`disk` needs `pool`", "name the disk as POOL/DISK");
    }
    if (request.from() != null && !request.repair()) {
      throw ApiException.usage("`from` needs `repair`", "add `repair`");
    }
    if (request.discardChanges() && (!request.repair() || request.pool() == null)) {
      throw ApiException.usage(
          "`discardChanges` needs `pool` and `repair`", "name the pool, and add `repair`");
    }
    if (request.trustSource() && (request.from() == null || request.pool() == null)) {
      throw ApiException.usage(
          "`trustSource` needs `pool` and `from`",
          "name the pools of the replicas and of their source");
    }
    Destination from = request.from() == null ? null : Destinations.parse(request.from());
    long rate = rate(request.rate());
    List<PoolScrub> results = new ArrayList<>();
    List<Failure> failures = new ArrayList<>();
    for (String pool : pools(request.pool(), context)) {
      context.concerns(pool);
      ScrubSpec spec =
          ScrubSpec.of(pool)
              .withDisk(request.disk())
              .withRate(rate)
              .withDamagedOnly(request.damaged())
              .withDiscardChanges(request.discardChanges() || request.trustSource());
      try {
        PoolScrubber.Outcome outcome =
            new PoolScrubber(context, spec).run(request.repair(), from, request.trustSource());
        results.add(outcome.result());
        failures.addAll(outcome.failures());
      } catch (VarveException e) {
        if (request.pool() != null || e instanceof CancelledException) {
          throw e;
        }
        results.add(new PoolScrub(pool, 0, 0, 0, List.of(e.reason()), List.of(), List.of()));
        failures.add(
            new Failure(
                EventSubject.of(pool),
                FailureCause.of(FailureCause.Step.SCRUB, e.code()),
                "not scrubbed: " + e.reason(),
                e.cure()));
      }
    }
    Notifier.send(context, failures).forEach(context::warn);
    return new ScrubReport(
        results,
        request.pool() == null ? poolsOfKind(PoolKind.EXTERNAL, context) : List.of(),
        results.stream().allMatch(each -> each.damage().isEmpty() && each.problems().isEmpty()));
  }

  private static long rate(@Nullable String text) {
    try {
      return text == null ? DEFAULT_RATE : ByteSize.parse(text);
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`rate`: " + e.getMessage(), "give bytes per second, such as 50M");
    }
  }

  private static ScrubStatus status(String pool, OperationContext context) {
    IntegrityStatus status = context.internals().integrity().status(pool);
    ScrubSchedule schedule = status.schedule();
    return new ScrubStatus(
        pool,
        status.covered(),
        status.pending(),
        status.oldestVerified(),
        schedule == null ? null : TimeSpan.text(schedule.every()),
        schedule == null ? null : schedule.bytesPerSecond(),
        schedule != null,
        PoolScrubber.files(pool, status.damage()));
  }

  private static AcceptedDamage accept(AcceptDamage request, OperationContext context) {
    RepairResult result =
        context
            .internals()
            .integrity()
            .accept(ScrubSpec.of(request.pool()).withDisk(request.disk()));
    result.obstacles().forEach(context::warn);
    return new AcceptedDamage(
        PoolScrubber.files(request.pool(), result.repaired()),
        PoolScrubber.files(request.pool(), result.remaining()));
  }

  public static ScrubStatus schedule(SetScrubSchedule request, OperationContext context) {
    ScrubSchedule schedule = null;
    if (!request.every().equals("never")) {
      try {
        schedule = new ScrubSchedule(TimeSpan.parse(request.every()), rate(request.rate()));
      } catch (IllegalArgumentException e) {
        throw ApiException.usage("`every`: " + e.getMessage(), "give a time such as 30d, or never");
      }
    }
    context.internals().integrity().schedule(request.pool(), schedule);
    return status(request.pool(), context);
  }
}

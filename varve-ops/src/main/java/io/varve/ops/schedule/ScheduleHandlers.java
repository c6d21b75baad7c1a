// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.schedule.ListSchedules;
import io.varve.api.schedule.RemoveSchedule;
import io.varve.api.schedule.RemovedSchedule;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.SavedSchedule;
import io.varve.api.schedule.ScheduleList;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.ScheduleScope;
import io.varve.api.schedule.ScheduleStatus;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.Schedules;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.Problems;
import io.varve.ops.auth.Authorization;
import io.varve.ops.health.UpkeepRecord;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.Notifier;
import io.varve.ops.machine.LibvirtWarnings;
import io.varve.ops.policy.Setting;
import io.varve.ops.sharing.SharedUpkeep;
import io.varve.ops.vm.FreezeTimeouts;
import io.varve.ops.vm.MigrationWarnings;
import java.io.IOException;
import java.time.Duration;
import java.time.LocalTime;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Registers the handlers of [ScheduleOperations], and has those that set and list schedules.
public final class ScheduleHandlers {
  private ScheduleHandlers() {}

  public static void register(Handlers handlers, UpkeepPreparation preparation) {
    handlers.add(ScheduleOperations.LIST, ScheduleHandlers::list);
    handlers.add(ScheduleOperations.SET, ScheduleHandlers::set);
    handlers.add(ScheduleOperations.REMOVE, ScheduleHandlers::remove);
    handlers.add(ScheduleOperations.PREVIEW_RETENTION, RetentionTimeline::preview);
    handlers.add(
        ScheduleOperations.UPKEEP, (request, context) -> keepUp(request, context, preparation));
  }

  private static ScheduleList list(ListSchedules request, OperationContext context) {
    Schedules schedules = context.varve().schedules();
    NameFilter filter = new NameFilter(request.match());
    Page<ScheduleStatus> page =
        Page.of(
            schedules.list().stream()
                .filter(view -> filter.matchesDisk(view.schedule().subject().name()))
                .map(ScheduleResults::of)
                .toList(),
            request.limit(),
            request.offset());
    return new ScheduleList(page.items(), schedules.unreadable(), page.total());
  }

  public static SavedSchedule set(SetSchedule request, OperationContext context) {
    return setWithHistory(request, null, context);
  }

  /// @param history null to leave it as it is
  public static SavedSchedule setWithHistory(
      SetSchedule request, @Nullable HistoryPolicy history, OperationContext context) {
    Schedules schedules = context.varve().schedules();
    ScheduleSubject subject = subject(request.what(), context);
    Schedule before =
        context.internals().vmSchedules().stored().stream()
            .filter(each -> each.subject().equals(subject))
            .findFirst()
            .orElse(null);
    HistoryPolicy former = before == null ? HistoryPolicy.NONE : before.history();
    Schedule wanted = merged(request, subject, before);
    if (Boolean.FALSE.equals(request.confirmed()) && !wanted.keep().isNone()) {
      ScheduleChange.requireHarmless(context, wanted);
    }
    Schedule after = schedules.set(wanted.withHistory(history == null ? former : history));
    if (before == null) {
      UpkeepRecord.write(context, false);
    }
    if (!after.keep().isNone()) {
      MigrationWarnings.warn(context, subject);
    }
    return new SavedSchedule(
        ScheduleResults.of(after),
        after.keep().isNone() || after.history().offload()
            ? List.of()
            : LibvirtWarnings.ofSchedule(context.varve(), subject, after.keep()),
        before == null);
  }

  /// Checks a request, and returns the schedule that it would store.
  public static Schedule merged(
      SetSchedule request, ScheduleSubject subject, @Nullable Schedule before) {
    try {
      Schedule base;
      if (request.keep() != null) {
        Keep keep = Keep.parse(request.keep());
        base =
            before == null
                ? new Schedule(subject, keep, Cadence.of(keep), Schedule.USUAL_STOP, false)
                : new Schedule(
                    subject,
                    keep,
                    Cadence.of(keep),
                    before.stopAt(),
                    before.quiesce(),
                    before.freezeTimeout());
      } else if (before != null) {
        base = before;
      } else {
        throw ApiException.usage(
            "%s has no schedule yet, and `keep` is missing".formatted(subject),
            "run: varve schedule set %s --keep 24h,7d,4w".formatted(request.what()));
      }
      boolean quiesce = Objects.requireNonNullElse(request.quiesce(), base.quiesce());
      Duration timeout = FreezeTimeouts.parse(request.freezeTimeout(), quiesce);
      Schedule merged =
          new Schedule(
                  subject,
                  base.keep(),
                  request.every() == null ? base.every() : Cadence.parse(request.every()),
                  request.stopAt() == null ? base.stopAt() : percent(request.stopAt()),
                  quiesce,
                  timeout == null && quiesce ? base.freezeTimeout() : timeout)
              .withGroup(before == null ? null : before.group());
      if (request.at() != null) {
        LocalTime time = Setting.time(request.at());
        return merged.withTime(time.equals(LocalTime.MIDNIGHT) ? null : time);
      }
      return before == null || merged.every().unit().isTimeBased()
          ? merged
          : merged.withTime(before.at());
    } catch (IllegalArgumentException e) {
      throw invalid(e);
    }
  }

  static ApiException invalid(IllegalArgumentException cause) {
    return ApiException.usage(String.valueOf(cause.getMessage()), "see: varve schedule set --help");
  }

  private static int percent(String text) {
    try {
      return Integer.parseInt(text.strip().replaceFirst("\\s*%$", ""));
    } catch (NumberFormatException e) {
      throw new IllegalArgumentException("'" + text + "' is not a percentage, such as 90%", e);
    }
  }

  private static RemovedSchedule remove(RemoveSchedule request, OperationContext context) {
    ScheduleSubject subject = subject(request.what(), context);
    context.varve().schedules().remove(subject);
    return new RemovedSchedule(
        request.what(), Enums.convert(subject.kind(), ScheduleScope.class), subject.name());
  }

  /// Resolves the subject of a change, and checks that the caller may change its schedule.
  private static ScheduleSubject subject(String what, OperationContext context) {
    ScheduleSubject subject = context.varve().schedules().subject(what);
    SubjectPools.of(context.varve(), subject).forEach(context::concerns);
    if (subject.kind() == ScheduleSubject.Kind.POOL) {
      Authorization.require(context.caller(), Permission.ADMINISTER, "the schedule of a pool");
    }
    return subject;
  }

  /// The hooks need no catalog, so they can report that it cannot be opened, as in a full home.
  private static void requireEngine(RunUpkeep request, OperationContext context) {
    try {
      context.varve();
    } catch (RuntimeException e) {
      if (!request.dryRun()) {
        Problem problem = Problems.of(e);
        context.run().leaveFailuresToEvents();
        Notifier.send(
                context,
                List.of(
                    new Failure(
                        EventSubject.of("upkeep"),
                        FailureCause.of(FailureCause.Step.OTHER, problem.code()),
                        problem.detail(),
                        Objects.requireNonNullElse(problem.cure(), ""))))
            .forEach(context::warn);
      }
      throw e;
    }
  }

  /// Without a quorum it runs in each pool that is not shared, and reports the others.
  private static UpkeepReport keepUp(
      RunUpkeep request, OperationContext context, UpkeepPreparation preparation)
      throws IOException {
    requireEngine(request, context);
    SharedUpkeep.Blocked blocked =
        request.dryRun() ? null : SharedUpkeep.blocked(context).orElse(null);
    if (blocked == null || (request.pool() != null && !blocked.pools().contains(request.pool()))) {
      return new UpkeepTask(request, context).run(preparation);
    }
    int failed = 0;
    for (PoolView pool :
        request.pool() == null ? context.internals().poolsWithoutSpace() : List.<PoolView>of()) {
      if (!blocked.pools().contains(pool.name())) {
        failed +=
            new UpkeepTask(new RunUpkeep(pool.name(), false), context).run().exitCode() == 0
                ? 0
                : 1;
      }
    }
    Problem reason = blocked.reason();
    ApiException failure =
        new ApiException(
            Problem.of(
                reason.status(),
                reason.code(),
                "upkeep did not run in shared pools%s: %s"
                    .formatted(
                        failed == 0 ? "" : ", and failed in " + Count.of(failed, "other pool"),
                        reason.detail()),
                reason.cure()));
    // It is stored for a shared pool, so that it does not replace the failures of the others.
    String scope =
        request.pool() != null
            ? request.pool()
            : blocked.pools().stream().sorted().findFirst().orElse(null);
    new UpkeepLog(context, false).aborted(scope, failure);
    throw failure;
  }
}

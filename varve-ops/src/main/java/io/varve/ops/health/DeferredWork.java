// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.snapshot.RevertDisk;
import io.varve.api.vm.ResetVm;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertVmGroup;
import io.varve.backup.Repositories;
import io.varve.engine.VarveException;
import io.varve.engine.text.Count;
import io.varve.engine.view.OwnJobs.Deferred;
import io.varve.engine.view.OwnJobs.Deferred.Kind;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.io.SystemdUnit;
import io.varve.ops.json.RecordFields;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.time.Duration;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Makes sure that something will run the jobs, postponed merges and expiries that a command
/// leaves, or warns that nothing will. It compares what waits before and after the command, so no
/// handler has to report its work.
///
/// | the timer | result |
/// |---|---|
/// | runs, or is absent and upkeep has run recently | nothing to do |
/// | is stopped, and would run nothing else that the user has set up | it is enabled |
/// | is stopped, otherwise | the new jobs run alone, and a warning names the rest |
/// | is absent, otherwise | a warning |
public final class DeferredWork {
  /// A daily cron job, with some slack. Somebody waits for a job, so that needs an hourly one.
  private static final Duration DAILY = Duration.ofHours(26);

  private final OperationContext command;
  private final UpkeepTimer timer;
  private final boolean setsExpiry;
  private final Rules rules;

  /// Null if the command's work needs no check.
  private volatile @Nullable List<Deferred> before;

  /// The rules for all domains, whose package depends on this one.
  public interface Rules {
    boolean exist(OperationContext context) throws IOException;
  }

  public DeferredWork(OperationContext command, Record request, Rules rules) {
    this(command, UpkeepTimer.of(command.home()), setsExpiry(request), rules);
  }

  DeferredWork(OperationContext command, UpkeepTimer timer, boolean setsExpiry, Rules rules) {
    this.rules = rules;
    this.command = command;
    this.setsExpiry = setsExpiry;
    this.timer = timer;
  }

  /// A revert gives one to the state that it replaces.
  static boolean setsExpiry(Record request) {
    return switch (request) {
      case RevertDisk _, RevertVm _, RevertVmGroup _, ResetVm _ -> true;
      default -> RecordFields.value(request, "expires") != null;
    };
  }

  /// Call it before the command's first change.
  public void begin() {
    attempt(() -> {
      UpkeepTimer.State state = timer.state();
      boolean attended =
          state == UpkeepTimer.State.RUNNING
              || (state == UpkeepTimer.State.ABSENT
                  && ranWithin(command, UpkeepRecord.read(command), UpkeepChecks.SILENCE));
      before = attended ? null : command.internals().ownJobs().deferred();
    });
  }

  /// Call it after the command's last change.
  ///
  /// @param withJobs false if the caller runs the jobs next, or has stopped them
  public void end(boolean withJobs) {
    List<Deferred> old = before;
    before = null;
    if (old != null) {
      attempt(() -> arrange(old, withJobs));
    }
  }

  private interface Step {
    void run() throws IOException;
  }

  /// The command itself has succeeded or failed regardless.
  private void attempt(Step step) {
    try {
      step.run();
    } catch (IOException | VarveException | ApiException e) {
      command.warn(
          "cannot check whether something will run the work that this leaves: "
              + Problems.of(e).detail());
    }
  }

  private void arrange(List<Deferred> old, boolean withJobs) throws IOException {
    Set<List<Object>> known = old.stream().map(DeferredWork::identity).collect(Collectors.toSet());
    List<Deferred> all = command.internals().ownJobs().deferred();
    List<Deferred> left =
        all.stream()
            .filter(each -> !known.contains(identity(each)))
            .filter(each -> withJobs || each.kind() != Kind.JOB)
            .toList();
    UpkeepTimer.State state = left.isEmpty() ? UpkeepTimer.State.RUNNING : timer.state();
    if (state == UpkeepTimer.State.ABSENT) {
      warn(
          withoutCron(command, left),
          "no timer serves this home. Run 'varve upkeep' every 15 minutes from cron");
    } else if (state == UpkeepTimer.State.STOPPED) {
      boolean otherExpiry =
          all.stream()
              .anyMatch(
                  each -> isExpiry(each) && (known.contains(identity(each)) || isInherited(each)));
      withStoppedTimer(left, otherExpiry);
    }
  }

  /// A job that the command has tried, and that must wait, counts as left by it.
  private static List<Object> identity(Deferred work) {
    return List.of(work.kind(), work.id(), work.startable());
  }

  private static boolean isExpiry(Deferred work) {
    return work.kind() == Kind.EXPIRY
        || work.kind() == Kind.CLONE_EXPIRY
        || work.kind() == Kind.UNDELETE_PERIOD;
  }

  /// True for an expiry that the command has not set, but found in a rescanned pool or restored
  /// with a snapshot. The timer would delete what the user has just recovered.
  private boolean isInherited(Deferred expiry) {
    return expiry.kind() == Kind.UNDELETE_PERIOD ? expiry.due() : !setsExpiry;
  }

  private void withStoppedTimer(List<Deferred> left, boolean otherExpiry) throws IOException {
    String unit = SystemdUnit.UPKEEP_TIMER.unit();
    boolean administers =
        command.caller().has(Permission.ADMINISTER) && !command.caller().isLimitedToPools();
    boolean activatesOthers = administers && (otherExpiry || hasSchedules());
    if (administers && !activatesOthers && timer.enable()) {
      command.warn(
          "enabled %s, which runs 'varve upkeep' every 15 minutes, for %s"
              .formatted(unit, describe(left)));
      return;
    }
    List<Deferred> rest = left;
    List<Deferred> jobs = left.stream().filter(Deferred::startable).toList();
    if (!jobs.isEmpty() && timer.runAlone(jobs.stream().map(Deferred::id).toList())) {
      command.warn(
          "%s is not running, so a temporary service runs %s".formatted(unit, describe(jobs)));
      rest = left.stream().filter(each -> !each.startable()).toList();
    }
    warn(
        rest,
        (activatesOthers
                ? "%1$s is not running. It would also run other schedules or expiries ('varve"
                    + " upkeep --dry-run')."
                : "%1$s is not running.")
            .concat(" Start it as root with 'systemctl enable --now %1$s'")
            .formatted(unit));
  }

  /// True also if that cannot be determined.
  private boolean hasSchedules() throws IOException {
    Inventory inventory = Inventory.read(command, command.internals().poolsWithoutSpace());
    if (inventory.promises().any()
        || !inventory.gaps().all().isEmpty()
        || inventory.usablePools().size() < inventory.pools().size()
        || rules.exist(command)) {
      return true;
    }
    Repositories repositories = RepositoryAccess.of(command);
    for (String name : repositories.names()) {
      if (repositories.get(name).settings().autoPrune()) {
        return true;
      }
    }
    return false;
  }

  private void warn(List<Deferred> work, String why) {
    if (!work.isEmpty()) {
      command.warn(
          "nothing will process %s: %s%s"
              .formatted(
                  describe(work), why, hasJobs(work) ? ". To run jobs now: varve job run" : ""));
    }
  }

  static boolean hasJobs(List<Deferred> work) {
    return work.stream().anyMatch(each -> each.kind() == Kind.JOB);
  }

  /// The work in pools for which no recent upkeep suggests a cron job.
  static List<Deferred> withoutCron(OperationContext context, List<Deferred> work) {
    Optional<UpkeepRecord> ofAll = UpkeepRecord.read(context);
    Map<String, Optional<UpkeepRecord>> byPool = new HashMap<>();
    return work.stream()
        .filter(each -> {
          Duration age = each.kind() == Kind.JOB ? UpkeepChecks.SILENCE : DAILY;
          return !ranWithin(context, ofAll, age)
              && !ranWithin(
                  context,
                  byPool.computeIfAbsent(each.pool(), pool -> UpkeepRecord.read(context, pool)),
                  age);
        })
        .toList();
  }

  private static boolean ranWithin(
      OperationContext context, Optional<UpkeepRecord> last, Duration age) {
    return last.filter(UpkeepRecord::ran)
        .filter(each ->
            Duration.between(each.time(), context.clock().instant()).abs().compareTo(age) <= 0)
        .isPresent();
  }

  /// Such as `2 jobs, 1 postponed merge`.
  static String describe(List<Deferred> work) {
    Map<Kind, Set<UUID>> items = new EnumMap<>(Kind.class);
    work.forEach(
        each -> items.computeIfAbsent(each.kind(), _ -> new HashSet<>()).add(each.whole()));
    return items.entrySet().stream()
        .map(each ->
            Count.of(
                each.getValue().size(),
                switch (each.getKey()) {
                  case JOB -> "job";
                  case POSTPONED_MERGE -> "postponed merge";
                  case CLONE_EXPIRY -> "expiring clone";
                  case EXPIRY -> "expiring snapshot";
                  case UNDELETE_PERIOD -> "recoverable snapshot";
                }))
        .collect(Collectors.joining(", "));
  }
}

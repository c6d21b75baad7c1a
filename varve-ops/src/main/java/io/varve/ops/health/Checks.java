// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.goal.GoalEnd;
import io.varve.ops.hook.Failure;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The one list of checks (ADR 60). They read metadata, ask each VM once, and use the stored
/// results of transfers, scrubs and boot tests. None reads guest data or contacts a destination.
public final class Checks {
  private Checks() {}

  private interface Action {
    void run() throws IOException;
  }

  /// @param part names it in the finding for its own failure
  private record Check(String part, Action action) {}

  public static Findings run(OperationContext context) {
    return run(context, inventory(context), null);
  }

  /// @param history null to leave out the checks that list all snapshots
  public static Findings run(
      OperationContext context, Inventory inventory, @Nullable SnapshotHistory history) {
    return run(
        context,
        inventory,
        history,
        inventory.gaps().list("results of upkeep", () -> UpkeepFailure.read(context)));
  }

  private static Findings run(
      OperationContext context,
      Inventory inventory,
      @Nullable SnapshotHistory history,
      List<UpkeepFailure> failures) {
    Findings found = new Findings(inventory);
    ClusterChecks cluster = new ClusterChecks(context, inventory, found);
    DamageChecks damage = new DamageChecks(context, inventory, found);
    VmChecks vms = new VmChecks(context, inventory, found);
    ScheduleChecks schedules = new ScheduleChecks(context, inventory, found);
    DestinationChecks destinations = new DestinationChecks(context, inventory, found, failures);
    HistoryChecks histories = new HistoryChecks(context, inventory, found);
    CapacityChecks capacity = new CapacityChecks(context, inventory, found);
    UpkeepChecks upkeep = new UpkeepChecks(context, inventory, found);
    // A cause comes before its consequences.
    List<Check> checks =
        List.of(
            new Check("cluster", cluster::members),
            new Check("pools", damage::pools),
            new Check("recovery", damage::restores),
            new Check("disks", damage::disks),
            new Check("checksums", damage::checksums),
            new Check("VMs", vms::deletedDisks),
            new Check("VMs", vms::definitions),
            new Check("checksums", damage::earlyWrites),
            new Check("VMs", vms::availability),
            new Check("cluster", cluster::vms),
            new Check("cluster", cluster::takeover),
            new Check("VMs", vms::coverage),
            new Check("restores", new RestoreChecks(context, inventory, found)::run),
            new Check("domains", new RuleChecks(context, inventory, found, failures)::run),
            new Check("drills", new DrillChecks(context, found)::run),
            new Check("hooks", upkeep::hooks),
            new Check("schedules", schedules::snapshots),
            new Check("snapshots", new FutureDateCheck(context, inventory, found)::run),
            new Check("checksums", schedules::scrubs),
            new Check("recovery", schedules::bootTests),
            new Check("repositories", destinations::repositoryRecords),
            new Check("repositories", destinations::hungRepositories),
            new Check("replicas", destinations::replicas),
            new Check("repositories", destinations::repositories),
            new Check("repositories", destinations::verifications),
            new Check("repositories", destinations::absentRepositories),
            new Check("replicas", destinations::losses),
            new Check("replicas", histories::thinned),
            new Check("replicas", histories::retention),
            new Check("VMs", new DriftChecks(inventory, found)::overdueOverlays),
            new Check("repositories", new PruneCheck(context, found)::run),
            new Check("jobs", capacity::jobs),
            new Check("pools", capacity::space),
            new Check("layer counts", capacity::chains),
            new Check("snapshots", () -> capacity.forgotten(history)),
            new Check("replicas", new AwayChecks(inventory, found)::run),
            new Check("results of upkeep", () -> upkeep.failures(failures)),
            new Check("timer", upkeep::timer));
    for (Check check : checks) {
      inventory.gaps().attempt(check.part, null, () -> runAction(check.action), false);
    }
    inventory.gaps().all().forEach(gap -> report(gap, found));
    return found;
  }

  /// Runs the checks with the failures of an upkeep, and stores those for later checks.
  ///
  /// @param pool that of the upkeep; null for all
  public static Findings afterUpkeep(
      OperationContext context, @Nullable String pool, List<Failure> failures) {
    Inventory inventory = inventory(context);
    inventory
        .gaps()
        .attempt("restores", null, () -> runAction(() -> GoalEnd.settle(context)), false);
    List<UpkeepFailure> all = new ArrayList<>();
    if (pool != null) {
      inventory.gaps().list("results of upkeep", () -> UpkeepFailure.read(context)).stream()
          .filter(each -> !pool.equals(each.pool()))
          .forEach(all::add);
    }
    failures.stream().distinct().forEach(each -> all.add(new UpkeepFailure(pool, each, false)));
    Findings found = run(context, inventory, null, all);
    UpkeepFailure.write(context, all.stream().map(each -> each.judgedBy(found)).toList());
    return found;
  }

  private static Inventory inventory(OperationContext context) {
    return Inventory.read(context, context.internals().poolsWithoutSpace());
  }

  private static boolean runAction(Action action) {
    try {
      action.run();
      return true;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void report(Gaps.Gap gap, Findings found) {
    String pool = gap.pool();
    ScheduleSubject subject = pool == null ? null : ScheduleSubject.pool(pool);
    FailureCause cause = FailureCause.of(Step.CHECK, gap.code());
    if (found.explains(subject, cause)) {
      return;
    }
    String message = "cannot check the %s: %s".formatted(gap.part(), gap.reason());
    Fix fix =
        gap.cure().isEmpty()
            ? FixCommand.upkeep().after("Remove the cause")
            : FixCommand.manual(gap.cure());
    Finding finding =
        subject == null
            ? found.add(FindingCode.NOT_CHECKED, SubjectKind.SERVICE, "checks", message, fix)
            : found.add(FindingCode.NOT_CHECKED, subject, message, fix);
    finding
        .from(cause)
        .covering((on, failure) ->
            failure.problem().equals(gap.code())
                && (Objects.equals(on, subject)
                    || finding.concerns(on)
                    || failure.step() == Step.SCHEDULE));
    if (gap.code().equals(UpkeepChecks.UNREADABLE_HOOK)) {
      finding.covering((_, failure) -> failure.step() == Step.HOOK);
    }
  }
}

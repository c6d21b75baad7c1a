// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static io.varve.api.recovery.HostRestorePart.PROTECTION;
import static io.varve.api.recovery.HostRestorePart.RULE;
import static io.varve.api.recovery.HostRestorePart.SOURCE;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.recovery.HostRestorePart;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoredHost;
import io.varve.engine.Pools;
import io.varve.engine.history.Timestamps;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.ops.CopyKind;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.HookOutline;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.SettingsRestore;
import io.varve.ops.recovery.RestoreHandlers;
import java.io.Closeable;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/// Runs a [HostRestorePlan]: the pool, the networks and the rule, then each VM's steps and start,
/// and last the protection of each, so that no upload delays a start. A step that fails stops only
/// what depends on it.
public final class HostRestore {
  private final RestoreHost request;
  private final OperationContext context;
  private final HostRestorePlan plan;
  private final SettingsRestore settings;
  private final PendingSettings pending;
  private final List<HostRestoreStep> steps = new ArrayList<>();

  private final PlannedRestores planned = new PlannedRestores();

  private HostRestore(RestoreHost request, OperationContext context, HostRestorePlan plan) {
    this.request = request;
    this.context = context;
    this.plan = plan;
    this.settings =
        new SettingsRestore(context, request, plan.source().name(), _ -> request.takeOver());
    this.pending = new PendingSettings(context.home(), plan.source().name());
  }

  public static RestoredHost run(RestoreHost request, OperationContext context) throws IOException {
    if (context.caller().isLimitedToPools()) {
      throw new ApiException(
          Problem.of(
              403,
              "forbidden",
              "a token that is limited to pools cannot restore a host",
              "Use a token without that limit."));
    }
    RestoreHandlers.networks(request.network());
    if (!request.dryRun()) {
      // An earlier run may have been killed in the first snapshot of a VM.
      context.varve().vms().recover();
    }
    RestoreHost placed =
        request.toBuilder()
            .libvirt(new LibvirtDomains(context).connection(request.libvirt()))
            .build();
    HostRestore restore = new HostRestore(placed, context, HostRestorePlan.of(placed, context));
    RestoredHost result;
    try (Closeable _ = restore.pending.running(placed)) {
      result = restore.run();
    }
    if (!request.dryRun()) {
      restore.pending.finish(context);
    }
    return result;
  }

  private RestoredHost run() throws IOException {
    for (String damage : plan.source().damage()) {
      steps.add(
          new HostRestoreStep(
              SOURCE,
              "list the backups",
              "corrupt-image",
              damage + ", and may be a newer backup",
              "Compare the times of the restored snapshots with what you expect."));
    }
    if (plan.lacksPool()) {
      recreatePool();
    }
    // The VM that was sent last knows the host best.
    List<HostSettings> newestFirst =
        plan.entries().stream()
            .filter(entry -> !entry.own() && (entry.subject().listed() || !entry.vm().isTooNew()))
            .map(VmPlan::vm)
            .sorted(Comparator.comparing(this::taken).reversed())
            .map(HostSource.Vm::settings)
            .filter(Objects::nonNull)
            .toList();
    HostSurroundings around =
        new HostSurroundings(request, context, plan.source().name(), newestFirst);
    if (!request.dryRun()) {
      new RestoreProgress(context.home()).forgetLapsed(plan.entries());
    }
    pending.begin(around, plan.entries(), settings);
    for (VmPlan entry : plan.entries()) {
      HostSettings old = entry.vm().settings();
      if (old != null
          && !entry.isConnected()
          && entry.seen().registration() != LocalVms.Registration.IN_SHARED_POOLS) {
        settings.reserve(old);
      }
    }
    steps.addAll(around.restore(planned));
    newestFirst.stream()
        .filter(each -> each.rule() != null)
        .findFirst()
        .ifPresent(old ->
            Attempts.attempt(steps, RULE, "the rule for all domains", () -> settings.rule(old)));
    List<HostRestoreVm> vms;
    try (Closeable _ = plan.pin(request, context)) {
      VmSteps each = new VmSteps(request, context, settings, pending, planned, plan.lacksPool());
      HostRestorePlan checked = new OriginalObstacles(context, each, planned).apply(plan);
      vms = new RestoreQueue(request, context, checked, each, planned).run();
    }
    new ProtectionResumption(request, context, plan, settings).run(vms);
    settings
        .unusable()
        .forEach((to, problem) ->
            steps.add(
                new HostRestoreStep(
                    PROTECTION,
                    CopyKind.at(to).verb() + " to " + to,
                    problem.code(),
                    problem.detail(),
                    problem.cure())));
    boolean ok =
        Stream.concat(steps.stream(), vms.stream().flatMap(vm -> vm.steps().stream()))
            .allMatch(step -> step.problem() == null);
    List<String> withheld = withheld();
    return new RestoredHost(
        plan.source().name(),
        !request.dryRun(),
        ok,
        steps,
        vms,
        plan.describeSkipped(),
        withheld,
        newestFirst.stream()
            .limit(1)
            .flatMap(each -> each.hooks().stream())
            .map(HookOutline::command)
            .toList());
  }

  /// Only the catalog changes: the directory has nothing of the old pool.
  private void recreatePool() {
    Pools pools = context.varve().pools();
    PoolView lost = pools.show(request.pool());
    if (!request.dryRun()) {
      pools.forget(lost.name(), true);
      pools.create(PoolSpec.virtual(lost.name(), lost.path()));
    }
    steps.add(
        Attempts.done(
            HostRestorePart.POOL,
            "%s: create it again, because %s is gone or empty"
                .formatted(lost.name(), lost.path())));
  }

  /// A date in the future is no evidence of a recent transfer.
  private Instant taken(HostSource.Vm vm) {
    Restores.Point point = vm.stored().point();
    return point == null || point.taken().isAfter(context.clock().instant().plus(Timestamps.SKEW))
        ? Instant.MIN
        : point.taken();
  }

  private List<String> withheld() {
    Set<String> withheld = new TreeSet<>();
    for (VmPlan entry : plan.entries()) {
      HostSettings old = entry.vm().settings();
      if (old != null && !entry.own() && !request.takeOver()) {
        List<String> to = new ArrayList<>(settings.destinations(old));
        if (entry.subject().listed()) {
          to.removeAll(context.internals().vmDirectory().destinations(entry.name()));
        }
        withheld.addAll(to);
      }
    }
    return List.copyOf(withheld);
  }
}

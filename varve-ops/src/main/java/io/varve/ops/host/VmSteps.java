// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static io.varve.api.recovery.HostRestorePart.AUTOSTART;
import static io.varve.api.recovery.HostRestorePart.DISKS;
import static io.varve.api.recovery.HostRestorePart.PROTECTION;
import static io.varve.api.recovery.HostRestorePart.START;
import static io.varve.ops.host.Attempts.attempt;
import static io.varve.ops.host.Attempts.done;

import io.varve.api.Problem;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredVm;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmRollbacks;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.host.RestoreProgress.Note;
import io.varve.ops.machine.VmResults;
import io.varve.ops.policy.Setting;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.SettingsRestore;
import io.varve.ops.recovery.RestoreHandlers;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Runs the steps of a [VmPlan], or in a dry run describes them, and then sets the VM's autostart
/// flag and starts it. Thread-safe for different VMs.
final class VmSteps {
  private final RestoreHost request;
  private final OperationContext context;
  private final SettingsRestore settings;
  private final PendingSettings pending;
  private final PlannedRestores planned;
  private final RestoreProgress progress;

  /// The request's pool does not exist during a dry run.
  private final boolean lacksPool;

  VmSteps(
      RestoreHost request,
      OperationContext context,
      SettingsRestore settings,
      PendingSettings pending,
      PlannedRestores planned,
      boolean lacksPool) {
    this.request = request;
    this.context = context;
    this.settings = settings;
    this.pending = pending;
    this.planned = planned;
    this.lacksPool = lacksPool;
    this.progress = new RestoreProgress(context.home());
  }

  /// The dry run of a VM's restore, which adds it to `earlier`.
  RestoredVm preview(VmPlan plan, PlannedRestores earlier) throws IOException {
    return copy(
        plan, plan.request().toBuilder().dryRun(true).interactive(false).build(), context, earlier);
  }

  private static RestoredVm copy(
      VmPlan plan, RestoreVm single, OperationContext reporting, PlannedRestores earlier)
      throws IOException {
    return RestoreHandlers.restore(
        single,
        reporting,
        spec ->
            spec.toBuilder()
                .sharedNetworks(true)
                .keep(plan.keep())
                .planned(single.dryRun() ? earlier : null)
                .build());
  }

  /// @param reporting receives the progress of the copy
  HostRestoreVm run(VmPlan plan, OperationContext reporting) {
    List<HostRestoreStep> steps = new ArrayList<>();
    List<VmCloneChange> withheld = new ArrayList<>();
    RestoredVm restored = null;
    Problem problem = plan.refusal();
    List<HostRestoreStep> notes =
        plan.vm().notes().stream()
            .filter(_ -> !plan.subject().listed() || plan.hasSteps() || plan.refusal() != null)
            .map(text -> done(DISKS, text))
            .toList();
    try {
      if (plan.hasSteps()) {
        restored = close(plan, reporting, steps, withheld);
      }
      if (problem == null && !request.dryRun()) {
        confirm(plan, reporting);
      }
    } catch (IOException | RuntimeException e) {
      problem = Attempts.problemOf(e);
    }
    synchronized (this) {
      // Another view of the engine may have registered the VM.
      context.internals().renewHostView();
      steps.addAll(0, notes);
      HostRestoreState state = HostRestoreState.FAILED;
      if (problem == null) {
        describe(plan, steps);
        if (restored == null || restored.changes().stream().allMatch(it -> it.withheld() == null)) {
          attempt(steps, DISKS, "check its withheld items", () -> decide(plan, withheld));
        }
        complete(plan, steps);
        state =
            !plan.hasSteps()
                ? HostRestoreState.PRESENT
                : request.dryRun() ? HostRestoreState.PLANNED : HostRestoreState.RESTORED;
      } else {
        String text =
            plan.needsRestore() && !plan.subject().listed() && plan.keep().isEmpty()
                ? "on its own: " + VmPlan.command(plan.request())
                : "not restored";
        steps.add(Attempts.failed(DISKS, text, problem));
      }
      HostSettings old = plan.vm().settings();
      Restores.Point point = plan.subject().point();
      HostRestoreVm result =
          new HostRestoreVm(
              plan.name(),
              state,
              old == null ? null : old.host(),
              old != null && old.running(),
              problem == null ? restored : null,
              steps,
              ObstacleText.unconfirmedFiles(plan, request),
              VmResults.changes(withheld),
              point == null ? null : point.snapshot(),
              point == null ? null : point.taken(),
              plan.vm().deleted());
      if (!request.dryRun()) {
        pending.reached(plan, result, request);
        context.event(result);
      }
      return result;
    }
  }

  /// Closes the difference.
  ///
  /// @param withheld receives what a new definition lacks
  /// @return null if nothing is copied, or if a dry run cannot preview that
  private @Nullable RestoredVm close(
      VmPlan plan,
      OperationContext reporting,
      List<HostRestoreStep> steps,
      List<VmCloneChange> withheld)
      throws IOException {
    boolean real = !request.dryRun();
    if (real) {
      boolean defines = plan.seen().domain() == LocalVms.Domain.MISSING;
      progress.update(plan.vm(), it -> new Note(it.autostart() || defines, true, it.reached()));
    }
    LocalVms local = reporting.internals().localVms();
    RestoredVm restored = null;
    for (VmComparison.Step step : plan.comparison().steps()) {
      switch (step) {
        case VmComparison.Connect _ -> {
          HostSettings old = plan.vm().settings();
          if (real) {
            local.connect(plan.subject(), old == null ? List.of() : old.values(Setting.EXCLUDE));
          }
          steps.add(done(DISKS, "register it with the history in its pools"));
        }
        case VmComparison.Relocate _ -> {
          if (real) {
            local.relocate(plan.subject());
          }
          steps.add(
              done(
                  DISKS,
                  "create its lost %s in pool %s"
                      .formatted(plan.seen().inPlace() ? "mirrors" : "disks", request.pool())));
          context.internals().poolsWithoutSpace().stream()
              .map(PoolView::name)
              .filter(
                  pool -> !pool.equals(request.pool()) && plan.seen().lostPools().contains(pool))
              .map(pool ->
                  "once no VM needs the lost pool: varve pool forget %s --with-disks"
                      .formatted(pool))
              .forEach(text -> steps.add(done(DISKS, text)));
        }
        case VmComparison.Define _ -> withheld.addAll(define(plan, local, steps));
        case VmComparison.Restore _ -> {
          // A preview needs the effects of the earlier steps.
          if (real || (steps.isEmpty() && !(lacksPool && !plan.subject().listed()))) {
            restored = copy(plan, plan.request(), reporting, planned);
          } else {
            steps.add(done(DISKS, "restore " + ObstacleText.state(plan)));
          }
        }
      }
      if (real) {
        reporting.internals().renewHostView();
      }
    }
    return restored;
  }

  /// Returns the withheld items.
  private List<VmCloneChange> define(VmPlan plan, LocalVms local, List<HostRestoreStep> steps) {
    List<VmCloneChange> changes =
        local.define(
            plan.subject(),
            request.trustDefinition(),
            request.attach().stream().map(Path::of).toList(),
            RestoreHandlers.networks(request.network()),
            request.dryRun());
    if (plan.seen().domain() == LocalVms.Domain.MISSING) {
      steps.add(done(DISKS, "define it on its intact disks"));
    }
    changes.stream()
        .filter(each -> each.withheld() == null)
        .map(each -> "%s %s: %s".formatted(Enums.word(each.kind()), each.item(), each.detail()))
        .forEach(text -> steps.add(done(DISKS, text)));
    return changes.stream().filter(each -> each.withheld() != null).toList();
  }

  /// With trust, a domain gets what an earlier restore has withheld from it.
  ///
  /// @param withheld receives the items that are left
  private @Nullable String decide(VmPlan plan, List<VmCloneChange> withheld) {
    if (!plan.hasDomain()
        || !withheld.isEmpty()
        || (request.dryRun()
            && (!plan.subject().listed() || plan.seen().domain() == LocalVms.Domain.MISSING))) {
      return null;
    }
    VmRollbacks rollbacks = context.internals().rollbacks();
    List<VmCloneChange> pending = rollbacks.withheld(plan.name());
    if (!request.trustDefinition() || pending.stream().noneMatch(VmCloneChange::awaitsTrust)) {
      withheld.addAll(pending);
      return null;
    }
    (request.dryRun()
            ? pending.stream().filter(it -> !it.awaitsTrust())
            : rollbacks
                .decideWithheld(plan.name(), true, RestoreHandlers.networks(request.network()))
                .stream())
        .filter(it -> it.withheld() != null)
        .forEach(withheld::add);
    String added =
        pending.stream()
            .map(VmCloneChange::item)
            .filter(item -> withheld.stream().noneMatch(left -> left.item().equals(item)))
            .collect(Collectors.joining("; "));
    return added.isEmpty() ? null : "add what was withheld: " + added;
  }

  /// Records that the VM has the earlier state, before a start changes that.
  private void confirm(VmPlan plan, OperationContext reporting) throws IOException {
    Restores.Point point = plan.subject().point();
    if (point == null
        || point.disks().isEmpty()
        || plan.data() == VmComparison.Data.ANY
        || plan.data() == VmComparison.Data.CONTINUED) {
      return;
    }
    LocalVms.Subject before = plan.subject();
    LocalVms.Subject now =
        new LocalVms.Subject(
            before.name(),
            before.listed() || plan.hasDomain(),
            before.id(),
            point,
            before.inPlace(),
            before.formerPools(),
            before.pool(),
            before.libvirt());
    RestoreProgress.Reached reached =
        reporting
            .internals()
            .localVms()
            .activeLayer(now)
            .map(layer ->
                new RestoreProgress.Reached(
                    point.disks().getFirst().snapshot(), layer, VmComparison.mayOverwrite(request)))
            .orElse(null);
    progress.update(plan.vm(), it -> new Note(it.autostart(), true, reached));
  }

  /// Says where the VM has other data or paths than the user may expect.
  private void describe(VmPlan plan, List<HostRestoreStep> steps) {
    List<String> notes = new ArrayList<>();
    List<String> kept =
        plan.comparison().restore().map(VmComparison.Restore::keep).orElse(List.of()).stream()
            .filter(device -> !device.equals(VmBackup.NO_DISK))
            .toList();
    if (!kept.isEmpty()) {
      notes.add(
          "keep the present data of %s%s"
              .formatted(
                  String.join(", ", kept),
                  VmComparison.lost(plan.seen()).isEmpty()
                      ? ""
                      : ", which may be newer or older than the restored disks; --before returns"
                          + " all disks to one instant"));
    }
    if (plan.data() == VmComparison.Data.DIFFERENT
        && plan.needsRestore()
        && !plan.isNew()
        && plan.seen().disks().size() > VmComparison.lost(plan.seen()).size()) {
      notes.add("replace its present state, which is saved as a snapshot first");
    } else if (plan.data() == VmComparison.Data.CONTINUED) {
      notes.add(
          "it was already returned to %s, and keeps what it has written since. To return it again: %s"
              .formatted(ObstacleText.state(plan), plan.overwriteCommand()));
    } else if (plan.data() == VmComparison.Data.ANY && request.replace() && !plan.needsRestore()) {
      notes.add("its disks are intact, and keep their data; --before selects an earlier state");
    }
    if (plan.hasDomain() && !plan.own()) {
      VmPlanner.excluded(plan.vm()).stream()
          .filter(_ -> plan.needsRestore() && plan.seen().domain() == LocalVms.Domain.MISSING)
          .forEach(device -> notes.add("without " + device + ", which was excluded"));
      if (plan.isNew() && plan.subject().inPlace() && !plan.vm().isDiskless()) {
        notes.add(
            "its disks go into pool %s, not to their original paths".formatted(request.pool()));
      }
    }
    notes.forEach(text -> steps.add(done(DISKS, text)));
  }

  private void complete(VmPlan plan, List<HostRestoreStep> steps) {
    HostSettings old = plan.vm().settings();
    if (!plan.hasDomain()) {
      attempt(steps, DISKS, "record its progress", () -> settle(plan, false));
    } else if (old == null) {
      attempt(steps, PROTECTION, "keep the rule from it", () -> reserve(plan));
    } else {
      attempt(steps, AUTOSTART, "set its autostart", () -> autostart(plan, old));
      attempt(steps, START, "start it", () -> start(plan, old));
    }
  }

  /// @param waits the VM is yet to be started
  private @Nullable String settle(VmPlan plan, boolean waits) throws IOException {
    if (!request.dryRun()) {
      progress.update(
          plan.vm(),
          it -> new Note(it.autostart() && plan.hasDomain(), it.start() && waits, it.reached()));
    }
    return null;
  }

  /// Without settings, the UUID of its domain is known only now.
  private @Nullable String reserve(VmPlan plan) throws IOException {
    settings.reserve(plan.name());
    return settle(plan, false);
  }

  /// The flag in the snapshot's definition may be older. Once it is set and the VM is protected, it
  /// is the user's.
  private @Nullable String autostart(VmPlan plan, HostSettings old) throws IOException {
    boolean due =
        plan.seen().domain() == LocalVms.Domain.MISSING
            || progress.read(plan.vm()).autostart()
            || (!plan.own() && plan.isConnected() && settings.isUnprotected(plan.name()));
    if (context.cluster().isPresent() || !due) {
      return null;
    }
    if (!request.dryRun()) {
      context.internals().hypervisors().setAutostart(plan.name(), old.autostart());
      progress.update(plan.vm(), it -> new Note(false, it.start(), it.reached()));
    }
    return old.autostart() ? "starts with the host" : null;
  }

  /// A VM of this host that the restore has not touched stays off.
  private @Nullable String start(VmPlan plan, HostSettings old) throws IOException {
    boolean due =
        !plan.own()
            || plan.hasSteps()
            || plan.data() == VmComparison.Data.EQUAL
            || progress.read(plan.vm()).start();
    if (!due || !request.start() || !old.running()) {
      return settle(plan, old.running());
    }
    if (request.dryRun()) {
      return "start";
    }
    context.internals().hypervisors().start(plan.name());
    settle(plan, false);
    return "running";
  }
}

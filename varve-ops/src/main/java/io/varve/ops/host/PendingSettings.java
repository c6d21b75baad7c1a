// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.recovery.HostRestorePart;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.recovery.Restores;
import io.varve.image.words.ShellWord;
import io.varve.ops.Glob;
import io.varve.ops.OperationContext;
import io.varve.ops.goal.Differences;
import io.varve.ops.goal.Goal;
import io.varve.ops.goal.GoalEnd;
import io.varve.ops.goal.Goals;
import io.varve.ops.policy.HostRules;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.SettingsRestore;
import io.varve.ops.recovery.RestoreHandlers;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/// Records what the restore of a host was asked for, as [Goals], and how far it got with each VM.
final class PendingSettings {
  private final Goals goals;
  private final String source;

  PendingSettings(Path home, String source) {
    this.goals = new Goals(home);
    this.source = source;
  }

  private String name(HostSource.Vm vm) {
    return Goals.name(source, String.valueOf(vm.stored().key()));
  }

  /// The old host's settings, until all of them are applied.
  Optional<HostSettings> read(HostSource.Vm vm) throws IOException {
    try {
      return goals.settings(name(vm)).map(HostSettings::parse);
    } catch (IllegalArgumentException e) {
      throw goals.damaged(name(vm), e);
    }
  }

  /// Marks the restore as running, until the result is closed.
  Closeable running(RestoreHost request) throws IOException {
    return request.dryRun() ? () -> {} : goals.share();
  }

  /// Stores the goals, before the restore changes anything.
  void begin(HostSurroundings around, List<VmPlan> entries, SettingsRestore settings)
      throws IOException {
    RestoreHost request = around.request();
    if (request.dryRun()) {
      return;
    }
    for (Map.Entry<String, Goal> each : goals.all().entrySet()) {
      if (each.getValue().source().equals(source)
          && isWithdrawn(each.getValue(), request, entries)) {
        goals.delete(each.getKey());
      }
    }
    Differences observer = new Differences(around.context());
    for (VmPlan entry : entries) {
      Goal.Vm vm = goal(entry, request, settings);
      if (vm.stage() == Goal.Stage.MISSING && observer.isComplete(vm)) {
        vm = vm.at(Goal.Stage.OTHER, null, vm.awaitsStart());
      }
      goals.store(
          name(entry.vm()),
          Goal.of(source, request, vm),
          entry.own() ? null : entry.vm().settings());
    }
    for (Goal goal : around.goals()) {
      goals.store(Goals.name(source, goal.subject()), goal, null);
    }
    // A host that still has its own VMs and its rule has lost neither.
    if (entries.stream().anyMatch(VmPlan::own)
        && new HostRules(around.context().home(), request.libvirt()).rule().isPresent()) {
      return;
    }
    for (HostSettings old : around.newestFirst()) {
      if (old.rule() != null) {
        Goal goal = Goal.of(source, request, new Goal.Rule(old.rule(), old.via()));
        goals.store(Goals.name(source, goal.subject()), goal, null);
        break;
      }
    }
  }

  /// True if an earlier run has asked for a network that is now replaced, or has failed on a VM
  /// that is now left out or has a namesake in its place.
  private static boolean isWithdrawn(Goal goal, RestoreHost request, List<VmPlan> entries) {
    Goal.Vm vm = goal.vm();
    if (vm == null) {
      return goal.network() != null
          && RestoreHandlers.networks(request.network()).containsKey(goal.network().name());
    }
    if (vm.stage() == Goal.Stage.RESTORED) {
      return false;
    }
    List<VmPlan> namesakes =
        entries.stream().filter(each -> each.vm().name().equals(vm.name())).toList();
    return namesakes.isEmpty()
        ? request.except().stream()
            .anyMatch(pattern -> Glob.of(pattern).matcher(vm.name()).matches())
        : namesakes.stream().noneMatch(each -> Objects.equals(each.vm().stored().id(), vm.id()));
  }

  private static Goal.Vm goal(VmPlan entry, RestoreHost request, SettingsRestore settings) {
    HostSettings old = entry.vm().settings();
    Restores.Point point = entry.vm().stored().point();
    boolean disksOnly = !entry.hasDomain();
    boolean hasSettings = !entry.own() && !disksOnly;
    return new Goal.Vm(
        entry.name(),
        entry.vm().stored().id(),
        old == null ? null : old.domain(),
        disksOnly && point != null
            ? point.disks().stream().map(disk -> request.pool() + "/" + disk.name()).toList()
            : List.of(),
        entry.hasSteps() || entry.refusal() != null ? Goal.Stage.MISSING : Goal.Stage.RESTORED,
        null,
        hasSettings && old != null && old.running(),
        !hasSettings ? null : old == null ? Goal.Protection.UNKNOWN : settings.goal(old));
  }

  /// Records the result of a VM's restore and start.
  void reached(VmPlan entry, HostRestoreVm result, RestoreHost request) {
    boolean failed = result.state() == HostRestoreState.FAILED;
    List<HostRestoreStep> problems =
        result.steps().stream().filter(step -> step.problem() != null).toList();
    boolean unstarted =
        failed
            || !request.start()
            || problems.stream().anyMatch(step -> step.part() == HostRestorePart.START);
    try {
      goals.update(
          name(entry.vm()),
          goal -> {
            Goal.Vm vm = Objects.requireNonNull(goal.vm());
            return Goal.of(
                source,
                request,
                vm.at(
                    !failed
                        ? Goal.Stage.RESTORED
                        : vm.stage() == Goal.Stage.RESTORED ? Goal.Stage.OTHER : vm.stage(),
                    failed
                        ? problems.stream().map(HostRestoreStep::problem).findFirst().orElse(null)
                        : null,
                    vm.awaitsStart() && unstarted));
          });
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// True if a restore from the source was interrupted, or has left a difference.
  boolean isIncomplete() throws IOException {
    return goals.all().values().stream()
        .anyMatch(goal -> goal.source().equals(source) && !goal.met());
  }

  /// Ends the goals that are met, and warns of the others. Call it after [#running] has ended.
  void finish(OperationContext context) throws IOException {
    context.internals().renewHostView();
    GoalEnd.settle(context);
    if (isIncomplete()) {
      context.warn(
          "this host still differs from the one in %s, so 'varve status' fails and shows how to fix that. To keep it as it is: varve vm restore %s --all --accept"
              .formatted(source, ShellWord.of(source)));
    }
  }
}

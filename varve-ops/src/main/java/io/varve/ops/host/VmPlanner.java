// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.Problem;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreVm;
import io.varve.engine.VarveException;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.LocalVms.Observation;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.Target;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.host.VmComparison.Data;
import io.varve.ops.peer.Destinations;
import io.varve.ops.protection.HostSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Observes each VM of a source on this host, and makes a [VmPlan] of its [VmComparison].
final class VmPlanner {
  /// What this host has of a VM of the source.
  ///
  /// @param listed false if it has only disks
  record Local(String name, boolean listed) {}

  private final RestoreHost request;
  private final OperationContext context;
  private final HostSource source;
  private final List<Restores.Pending> pending;

  /// False to plan for a host that has nothing.
  private final boolean observes;

  VmPlanner(RestoreHost request, OperationContext context, HostSource source, boolean observes) {
    this.request = request;
    this.context = context;
    this.source = source;
    this.observes = observes;
    this.pending = observes ? context.internals().restores().pending() : List.of();
  }

  /// @param local null if this host has no record of the VM
  /// @param ambiguous the source has another VM of this name that could be meant
  VmPlan plan(HostSource.Vm vm, @Nullable Local local, boolean ambiguous) throws IOException {
    HostSettings settings = vm.settings();
    LocalVms.Subject subject =
        new LocalVms.Subject(
            local == null ? vm.name() : local.name(),
            local != null && local.listed(),
            vm.stored().id(),
            vm.stored().point(),
            settings != null && settings.isInPlace(),
            settings == null ? List.of() : settings.poolPaths(),
            request.pool(),
            request.libvirt());
    Restores.Pending begun =
        pending.stream()
            .filter(each -> each.name().equals(subject.name()))
            .findFirst()
            .orElse(null);
    Observation seen = Observation.nothing(subject.inPlace());
    Data data = VmComparison.wantsEarlierState(request) ? Data.DIFFERENT : Data.ANY;
    Problem refusal = null;
    try {
      // An unfinished restore may have defined the domain on disks that it has not registered yet.
      if (observes && (begun == null || subject.listed())) {
        seen = context.internals().localVms().observe(subject);
      }
      if (request.replace()) {
        context.internals().localVms().requireLost(seen.lostPools());
      }
      if (local != null && begun == null) {
        data = data == Data.ANY ? compareAge(subject, seen) : compareData(vm, subject, seen);
      }
    } catch (IOException | RuntimeException e) {
      refusal = Attempts.problemOf(e);
    }
    VmComparison comparison =
        VmComparison.of(
            new VmComparison.Wanted(
                request,
                disks(vm).stream().map(Restores.Disk::device).toList(),
                data,
                local != null && !local.listed(),
                begun == null ? null : target(begun, seen)),
            seen);
    Restores.Spec resumed = begun == null ? null : begun.spec();
    RestoreVm single = single(vm, subject, seen, comparison, begun);
    VarveException unreadable = vm.stored().problem();
    boolean needsSource =
        data == Data.DIFFERENT
            || comparison.restore().isPresent()
            || !VmComparison.lost(seen).isEmpty();
    if (refusal == null && unreadable != null && needsSource) {
      refusal = Problems.of(unreadable);
    } else if (refusal == null && ambiguous && local == null) {
      refusal = ambiguous(vm, single);
    } else if (refusal == null && data != Data.ANY && resumed != null && isPartial(resumed, vm)) {
      refusal = partial(subject);
    }
    VmPlan plan =
        new VmPlan(
            vm,
            subject,
            seen,
            data,
            comparison,
            single,
            resumed == null ? keptImages(seen, comparison) : resumed.keep(),
            refusal,
            isOwn(vm, subject, seen, comparison),
            begun != null);
    VmComparison.Obstacle obstacle = comparison.obstacle();
    return refusal == null && obstacle != null
        ? plan.refused(ObstacleText.problem(obstacle, plan, request))
        : plan;
  }

  private static List<Restores.Disk> disks(HostSource.Vm vm) {
    Restores.Point point = vm.stored().point();
    return point == null ? List.of() : point.disks();
  }

  /// A VM that has lost all disks gets the selected state as a whole.
  private Data compareAge(LocalVms.Subject subject, Observation seen) {
    return subject.listed()
            && (VmComparison.lost(seen).isEmpty()
                || VmComparison.lost(seen).size() < seen.disks().size())
            && context.internals().localVms().isBehind(subject)
        ? Data.BEHIND
        : Data.ANY;
  }

  private Data compareData(HostSource.Vm vm, LocalVms.Subject subject, Observation seen)
      throws IOException {
    if (subject.point() == null || !VmComparison.lost(seen).isEmpty()) {
      return Data.DIFFERENT;
    }
    LocalVms local = context.internals().localVms();
    RestoreProgress.Reached reached = new RestoreProgress(context.home()).read(vm).reached();
    // A request that may overwrite disks is no repetition of one that could not. After a complete
    // restore, the same command is a new request: the guest may have been damaged again.
    if (reached != null
        && disks(vm).stream().anyMatch(disk -> disk.snapshot().equals(reached.snapshot()))
        && (reached.overwriting() || !VmComparison.mayOverwrite(request))
        && new PendingSettings(context.home(), source.name()).isIncomplete()
        && local.continues(subject, reached.layer())) {
      return Data.CONTINUED;
    }
    return VmComparison.unconfirmed(request, seen).isEmpty() && local.hasState(subject)
        ? Data.EQUAL
        : Data.DIFFERENT;
  }

  /// Only the home that has begun a restore records its request.
  private Target target(Restores.Pending begun, Observation seen) {
    Restores.Spec spec = begun.spec();
    if (spec != null) {
      return spec.target();
    }
    if (seen.inPlace() && VmComparison.mayOverwrite(request)) {
      return Target.ORIGINAL_IMAGES;
    }
    return request.replace() ? Target.EXISTING_DISKS : Target.NEW_DISKS;
  }

  private static List<Path> keptImages(Observation seen, VmComparison comparison) {
    List<String> devices = comparison.restore().map(VmComparison.Restore::keep).orElse(List.of());
    return seen.disks().stream()
        .filter(disk -> seen.inPlace() && disk.device() != null && devices.contains(disk.device()))
        .map(disk -> Path.of(disk.location()))
        .toList();
  }

  private RestoreVm single(
      HostSource.Vm vm,
      LocalVms.Subject subject,
      Observation seen,
      VmComparison comparison,
      Restores.@Nullable Pending begun) {
    Restores.Point point = subject.point();
    VmComparison.Restore restore =
        comparison.restore().orElse(new VmComparison.Restore(Target.NEW_DISKS, List.of()));
    boolean replace = restore.target() == Target.EXISTING_DISKS;
    boolean toOriginal = restore.target() == Target.ORIGINAL_IMAGES;
    boolean replica = !Destinations.parse(source.name()).isRepository();
    Restores.Spec resumed = begun == null ? null : begun.spec();
    List<String> exclude = new ArrayList<>(excluded(vm));
    if (resumed != null) {
      exclude.addAll(resumed.exclude());
    }
    for (String device : restore.keep()) {
      // An image that is kept still needs its mirror. One that the domain no longer has does not.
      if (replace
          || (seen.domain() != LocalVms.Domain.MISSING
              && seen.disks().stream().noneMatch(disk -> device.equals(disk.device())))) {
        exclude.add(device);
      }
    }
    // A registered VM stays in its own pools and its own hypervisor.
    boolean placed = replace || (subject.listed() && begun == null);
    return RestoreVm.of(
            source.name() + "/" + subject.name() + (replica ? "#" + vm.stored().key() : ""))
        // An unfinished restore continues with its snapshot, even if there is a newer one by now.
        .snapshot(begun != null && !VmComparison.wantsEarlierState(request) ? null : vm.selector())
        .pool(placed ? null : begun == null ? request.pool() : begun.pool())
        .libvirt(placed ? null : resumed == null ? request.libvirt() : resumed.libvirt())
        .disksOnly(point != null && !point.domain() && !replace)
        .exclude(exclude.stream().distinct().toList())
        .replace(replace)
        .toOriginal(toOriginal)
        .network(point != null && point.domain() ? request.network() : List.of())
        .trustDefinition(request.trustDefinition())
        .allowDamage(request.allowDamage())
        .asOf(request.asOf())
        .interactive(request.interactive())
        .dryRun(request.dryRun())
        .build();
  }

  /// The devices that the source lacks on purpose.
  static List<String> excluded(HostSource.Vm vm) {
    Restores.Point point = vm.stored().point();
    HostSettings settings = vm.settings();
    return point == null || settings == null
        ? List.of()
        : point.missingDisks().stream().filter(settings::excludes).toList();
  }

  /// The lost host may have had the name of this one, and a lost pool takes schedules with it.
  private boolean isOwn(
      HostSource.Vm vm, LocalVms.Subject subject, Observation seen, VmComparison comparison)
      throws IOException {
    return subject.listed()
        && seen.registration() != LocalVms.Registration.IN_POOLS
        && !comparison.steps().contains(new VmComparison.Relocate())
        && HostRestorePlan.isOfThisHost(vm, context)
        && context.internals().vmDirectory().destinations(subject.name()).contains(source.name())
        && new PendingSettings(context.home(), source.name()).read(vm).isEmpty();
  }

  /// True if a restore leaves out a disk that the source has.
  private static boolean isPartial(Restores.Spec spec, HostSource.Vm vm) {
    return !spec.keep().isEmpty()
        || disks(vm).stream()
            .anyMatch(disk ->
                spec.exclude().contains(disk.device()) || spec.exclude().contains(disk.name()));
  }

  private static Problem partial(LocalVms.Subject vm) {
    return Problem.of(
        409,
        "conflict",
        "its unfinished restore leaves out some disks, which would not return to the selected"
            + " state",
        "Finish that restore, and repeat this command: varve vm restore --resume "
            + ShellWord.of(vm.name()));
  }

  private static Problem ambiguous(HostSource.Vm vm, RestoreVm single) {
    Restores.Point point = Objects.requireNonNull(vm.stored().point());
    return Problem.of(
        409,
        "conflict",
        "the source has several VMs of this name; this one has @%s of %s"
            .formatted(point.snapshot(), point.taken()),
        "Restore the one that you want, and repeat this command: " + VmPlan.command(single));
  }
}

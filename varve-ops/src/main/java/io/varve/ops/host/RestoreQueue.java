// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoredVm;
import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.ProgressListener;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.protection.HostSettings;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// Decides the order of the VMs of a host restore, and which of them are copied at the same time.
///
/// @param planned what the previews have added up
record RestoreQueue(
    RestoreHost request,
    OperationContext context,
    HostRestorePlan plan,
    VmSteps vms,
    PlannedRestores planned) {
  /// Returns the results in the order of the plan.
  List<HostRestoreVm> run() {
    Map<Integer, HostRestoreVm> results = new ConcurrentSkipListMap<>();
    List<ParallelRestores.Restore> parallel = new ArrayList<>();
    List<Integer> last = new ArrayList<>();
    List<Integer> order = order();
    for (int i : order) {
      VmPlan entry = plan.entries().get(i);
      // The others may share the data of an unfinished one.
      if (request.dryRun() || !entry.needsRestore() || entry.unfinished()) {
        results.put(i, vms.run(entry, context));
      }
    }
    for (int i : order) {
      VmPlan entry = plan.entries().get(i);
      if (!results.containsKey(i)) {
        preview(entry, progress -> results.put(i, vms.run(entry, context.reportingTo(progress))))
            .ifPresentOrElse(parallel::add, () -> last.add(i));
      }
    }
    new ParallelRestores(parallel, context::progress).run();
    last.forEach(i -> results.put(i, vms.run(plan.entries().get(i), context)));
    return List.copyOf(results.values());
  }

  /// The indexes of the plan's entries.
  private List<Integer> order() {
    List<Integer> all = IntStream.range(0, plan.entries().size()).boxed().toList();
    // The virtual sizes cost no request to the source.
    double size =
        plan.entries().stream()
            .filter(VmPlan::needsRestore)
            .flatMap(entry -> Stream.ofNullable(entry.vm().stored().point()))
            .flatMap(point -> point.disks().stream())
            .mapToDouble(Restores.Disk::size)
            .sum();
    long free = context.varve().pools().show(request.pool()).path().toFile().getUsableSpace();
    return all.size() < 2 || size < free / 4.0
        ? all
        : RestoreOrder.of(all, planned, (i, trial) -> fits(plan.entries().get(i), trial));
  }

  private boolean fits(VmPlan entry, PlannedRestores trial) {
    try {
      if (entry.isNew()) {
        vms.preview(entry, trial);
      }
      return true;
    } catch (IOException | RuntimeException e) {
      // The restore reports any other problem.
      return !Attempts.problemOf(e).code().equals(Enums.word(ProblemCode.NO_SPACE));
    }
  }

  /// Empty if a VM must be restored alone: it may not fit beside the others, or ssh may ask for a
  /// password. The space of existing disks is not added up.
  private Optional<ParallelRestores.Restore> preview(
      VmPlan entry, Consumer<ProgressListener> work) {
    if (!entry.isNew()) {
      return Optional.empty();
    }
    long before = planned.bytes();
    Set<Object> keys = new HashSet<>();
    try {
      RestoredVm vm = vms.preview(entry, planned);
      vm.disks().forEach(disk -> keys.add(disk.disk()));
      keys.add(Objects.requireNonNullElse(vm.address(), entry.name()));
    } catch (CancelledException | CancellationException e) {
      throw e;
    } catch (IOException | RuntimeException _) {
      // The restore reports the problem if it remains.
      return Optional.empty();
    }
    if (!planned.fitsWithMargin()) {
      return Optional.empty();
    }
    keys.addAll(planned.relatives(entry.name()));
    // Of two VMs with one UUID, the second must find the first.
    Optional.ofNullable(entry.vm().settings()).map(HostSettings::domain).ifPresent(keys::add);
    return Optional.of(new ParallelRestores.Restore(keys, planned.bytes() - before, work));
  }
}

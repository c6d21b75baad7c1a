// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.Problem;
import io.varve.engine.ProblemCode;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.Comparator;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;

/// Checks the original images of all VMs of a host restore before the first one is written. A VM's
/// own restore would not see that several need one path, or the same free space.
record OriginalObstacles(OperationContext context, VmSteps vms, PlannedRestores before) {
  /// The plan, in which each VM with an obstacle is refused.
  HostRestorePlan apply(HostRestorePlan plan) {
    if (plan.entries().stream().noneMatch(OriginalObstacles::writesImages)) {
      return plan;
    }
    PlannedRestores planned = before.withoutVms();
    Map<VmPlan, Problem> problems = new IdentityHashMap<>();
    // New disks are restored first, and their pool may share a file system with the images.
    plan.entries().stream()
        .filter(entry -> entry.isNew() && !plan.lacksPool())
        .forEach(entry -> check(entry, planned, false, new IdentityHashMap<>()));
    List<VmPlan> checked =
        plan.entries().stream()
            .filter(OriginalObstacles::writesImages)
            .sorted(Comparator.comparing(entry -> entry.vm().isDeleted()))
            .toList();
    checked.forEach(entry -> check(entry, planned, plan.lacksPool(), problems));
    for (VmPlan entry : checked) {
      List<PlannedRestores.Claim> conflicts = planned.conflicts(entry.name());
      if (!conflicts.isEmpty()) {
        problems.put(entry, shared(conflicts));
      }
    }
    return new HostRestorePlan(
        plan.source(),
        plan.entries().stream()
            .map(entry -> problems.containsKey(entry) ? entry.refused(problems.get(entry)) : entry)
            .toList(),
        plan.skipped(),
        plan.lacksPool());
  }

  /// An unfinished restore was checked when it began, and must go on.
  private static boolean writesImages(VmPlan entry) {
    return entry.needsRestore() && entry.request().toOriginal() && !entry.unfinished();
  }

  private void check(
      VmPlan entry, PlannedRestores planned, boolean lacksPool, Map<VmPlan, Problem> problems) {
    try {
      if (entry.comparison().steps().size() == 1 && !lacksPool) {
        vms.preview(entry, planned);
      } else {
        // A preview needs the effects of the earlier steps.
        Restores.Point point = Objects.requireNonNull(entry.subject().point());
        context
            .internals()
            .restores()
            .requirePlaces(entry.name(), entry.subject().libvirt(), point, planned);
      }
    } catch (IOException | RuntimeException e) {
      Problem problem = Attempts.problemOf(e);
      // The restore connects again, and ssh may then ask for a password.
      if (!problem.code().equals(Enums.word(ProblemCode.IO_ERROR))) {
        problems.put(entry, problem);
      }
    }
  }

  private static Problem shared(List<PlannedRestores.Claim> conflicts) {
    return Problem.of(
        409,
        Enums.word(ProblemCode.CONFLICT),
        conflicts.stream()
            .map(each -> "%s is also an image of VM '%s'".formatted(each.file(), each.vm()))
            .collect(Collectors.joining("; ")),
        "Leave one of them out, such as with --except "
            + ShellWord.of(conflicts.getFirst().vm())
            + ", and restore that one without --to-original.");
  }
}

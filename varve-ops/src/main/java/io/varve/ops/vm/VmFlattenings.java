// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.clone.Flattening;
import io.varve.api.vm.FlattenVm;
import io.varve.api.vm.VmFlattening;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.model.FlattenPreview;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.clone.CloneHandlers;
import io.varve.ops.job.JobResults;
import io.varve.ops.machine.VmResults;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/// Flattens all fast clones among the disks of a VM.
final class VmFlattenings {
  private VmFlattenings() {}

  static VmFlattening preview(FlattenVm request, OperationContext context) {
    return new VmFlattening(
        request.vm(),
        clones(request.vm(), context).stream()
            .map(each -> CloneHandlers.result(each, null))
            .toList());
  }

  /// Queues all jobs before it runs one, so that an interrupted command leaves none out.
  static VmFlattening run(FlattenVm request, OperationContext context) {
    Varve varve = context.varve();
    Map<FlattenPreview, UUID> jobs = new LinkedHashMap<>();
    for (FlattenPreview clone : clones(request.vm(), context)) {
      jobs.put(clone, varve.clones().flatten(DiskAddress.parseDisk(clone.disk())));
    }
    List<Flattening> disks = new ArrayList<>();
    jobs.forEach((clone, id) -> {
      JobView job =
          request.background()
              ? varve.jobs().show(id.toString())
              : Internals.of(varve).ownJobs().runNow(id);
      disks.add(CloneHandlers.result(clone, JobResults.of(varve, job)));
    });
    return new VmFlattening(request.vm(), disks);
  }

  private static List<FlattenPreview> clones(String name, OperationContext context) {
    Varve varve = context.varve();
    VmView vm = VmHandlers.audited(Internals.of(varve).rollbacks().inspect(name), context);
    if (vm.problem() != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' cannot be flattened now: %s".formatted(name, vm.problem()),
          Objects.requireNonNullElse(vm.cure(), "See: varve vm show " + name));
    }
    List<FlattenPreview> clones = new ArrayList<>();
    for (String disk : VmResults.disksInPools(vm)) {
      DiskAddress address = DiskAddress.parseDisk(disk);
      try {
        if (varve.disks().show(address).poolKind() == PoolKind.VIRTUAL) {
          clones.add(varve.clones().previewFlatten(address));
        }
      } catch (RefusedException e) {
        // This code means that the disk is independent already.
        if (e.code() != ProblemCode.INVALID_REQUEST) {
          throw e;
        }
      }
    }
    return clones;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.ResetVm;
import io.varve.api.vm.SetVmExpiry;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmReset;
import io.varve.api.vm.VmSnapshotNotes;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmResetSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.view.OwnJobs;
import io.varve.engine.view.VmResetOutcome;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import io.varve.ops.seed.SeedUse;
import io.varve.ops.seed.Sysprep;
import io.varve.ops.snapshot.Remarks;
import io.varve.ops.snapshot.Undos;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// The handlers that reset clones and change their expiry.
final class VmCloneHandlers {
  private VmCloneHandlers() {}

  static void register(Handlers handlers) {
    handlers.add(VmOperations.RESET, (request, context) -> reset(request, false, context));
    handlers.add(VmOperations.PREVIEW_RESET, (request, context) -> reset(request, true, context));
    handlers.add(VmOperations.SET_EXPIRY, VmCloneHandlers::setExpiry);
  }

  private static VmReset reset(ResetVm request, boolean dryRun, OperationContext context) {
    Undos.keepUntil(context, request.keepAs(), request.discard());
    context.internals().poolsOfVm(request.vm()).forEach(context::concerns);
    VmResetSpec spec =
        new VmResetSpec(
            request.to(),
            Set.copyOf(Objects.requireNonNullElse(request.exclude(), List.of())),
            request.keepAs(),
            request.discard(),
            request.resume());
    OwnJobs.Queued<VmResetOutcome> queued =
        context
            .internals()
            .ownJobs()
            .collect(() ->
                context
                    .internals()
                    .cloneUpkeep()
                    .reset(
                        request.vm(),
                        spec,
                        dryRun,
                        settings -> new Sysprep(context, SeedUse.decode(settings))));
    if (!dryRun) {
      context.internals().ownJobs().runIncidental(queued.jobs());
      if (request.to() != null) {
        deleteUnusedSnapshots(context);
      }
    }
    VmResetOutcome outcome = queued.result();
    return new VmReset(
        outcome.vm(),
        outcome.version(),
        outcome.disks(),
        outcome.kept(),
        outcome.restarts(),
        outcome.undo().snapshot(),
        outcome.undo().obstacle());
  }

  static void deleteUnusedSnapshots(OperationContext context) {
    context
        .internals()
        .ownJobs()
        .runIncidental(context.internals().cloneUpkeep().deleteUnusedSnapshots());
  }

  private static CloneOrigin setExpiry(SetVmExpiry request, OperationContext context) {
    context.internals().poolsOfVm(request.vm()).forEach(context::concerns);
    context
        .varve()
        .vms()
        .lifecycle()
        .setExpiry(request.vm(), Remarks.parse(context, request.expires(), null).expires());
    return Objects.requireNonNull(VmResults.origins(context.varve()).get(request.vm()));
  }

  /// @param origins of all clones
  static List<VmSnapshotNotes> notes(
      VmView vm, Map<String, CloneOrigin> origins, OperationContext context) {
    Map<UUID, SnapshotRemark> remarks = new HashMap<>();
    for (String disk : vm.snapshots().isEmpty() ? List.<String>of() : VmResults.disksInPools(vm)) {
      remarks.putAll(context.varve().schedules().remarks(DiskAddress.parseDisk(disk)));
    }
    return vm.snapshots().stream()
        .map(snapshot ->
            new VmSnapshotNotes(
                snapshot.name(),
                snapshot.ids().values().stream()
                    .map(id -> remarks.getOrDefault(id, SnapshotRemark.NONE).text())
                    .filter(text -> !text.isEmpty())
                    .findFirst()
                    .orElse(null),
                origins.entrySet().stream()
                    .filter(each ->
                        vm.name().equals(each.getValue().template())
                            && snapshot.name().equals(each.getValue().snapshot()))
                    .map(Map.Entry::getKey)
                    .toList()))
        .filter(notes -> notes.description() != null || !notes.clones().isEmpty())
        .toList();
  }
}

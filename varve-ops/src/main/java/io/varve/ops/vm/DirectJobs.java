// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.CloneVm;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Names;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.DirectBackup;
import io.varve.ops.copy.DirectUpkeep;
import io.varve.ops.machine.VmResults;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The jobs of a VM whose states are its backups, until a request adopts it.
final class DirectJobs extends MirrorJobs {
  DirectJobs(OperationContext context) {
    super(context);
  }

  /// A named snapshot is a backup in each of its repositories that is connected.
  @Override
  public TakenVmSnapshot snapshot(SnapshotVm request, VmSnapshotSpec spec, SnapshotRemark remark)
      throws IOException {
    if (request.adopt()) {
      return super.snapshot(request, spec, remark);
    }
    String vm = request.vm();
    context.internals().poolsOfVm(vm).forEach(context::concerns);
    if (request.exclude() != null && !request.exclude().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so its snapshot is a backup of all its disks"
              .formatted(vm),
          "Omit --exclude. To leave a disk out of all backups: varve vm protect %s --exclude DEVICE"
              .formatted(vm));
    }
    if (spec.memory() || spec.kind() == SnapshotKindChoice.COMPUTE) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so its snapshot is a backup, which has no memory or kind"
              .formatted(vm),
          "To move its disks into a pool first, add --adopt. Or omit --memory and --kind.");
    }
    try (DirectUpkeep backups = new DirectUpkeep(context)) {
      return describe(
          vm,
          spec,
          remark.expires(),
          backups.backUp(
              new DirectBackup.Request(
                  vm, Names.check("snapshot", request.name()), false, remark, spec, false, true)));
    }
  }

  private TakenVmSnapshot describe(
      String vm, VmSnapshotSpec spec, @Nullable Instant expires, DirectBackup.Result result) {
    String where =
        result.stored().keySet().stream()
            .map(Destination::toString)
            .collect(Collectors.joining(", "));
    VarveException failure =
        Stream.concat(Stream.ofNullable(result.incomplete()), result.failures().values().stream())
            .findFirst()
            .orElse(null);
    if (failure != null) {
      throw new RefusedException(
          failure.code(),
          "%s@%s is stored in %s, but: %s".formatted(vm, result.name(), where, failure.reason()),
          failure.cure(),
          failure);
    }
    VarveException notQuiesced = result.notQuiesced();
    if (notQuiesced != null && !spec.quiesce()) {
      context.warn(DirectUpkeep.notQuiesced(result.name(), notQuiesced));
    }
    List<String> notes = new ArrayList<>(result.notes());
    notes.add(
        "It is a backup in %s, and stays until %s."
            .formatted(
                where,
                expires == null
                    ? "you delete it"
                    : "the first backup after " + expires.truncatedTo(ChronoUnit.SECONDS)));
    List<ExcludedDisk> excluded = context.varve().vms().show(vm).excluded();
    return new TakenVmSnapshot(
        vm,
        result.name(),
        VmSnapshotResults.asked(spec, result.reached()),
        Enums.convert(result.reached(), Consistency.class),
        0,
        List.of(),
        excluded.stream().map(ExcludedDisk::device).toList(),
        VmResults.excluded(excluded),
        notes,
        true,
        null);
  }

  @Override
  public void requireClonable(CloneVm request) {
    if (!request.adopt() && !isLocal(request.vm(), request.snapshot())) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "VM '%s' is backed up directly, and has no disk in a pool".formatted(request.vm()),
          "To move its disks into a pool first, add --adopt. Its backups continue.");
    }
  }

  /// True for a snapshot from the time when it had mirrors.
  private boolean isLocal(String vm, @Nullable String snapshot) {
    return context.internals().rollbacks().inspect(vm).snapshots().stream()
        .anyMatch(each -> each.name().equals(snapshot));
  }

  @Override
  public VmDeletionPreview previewDelete(DeleteVmSnapshot request) throws IOException {
    return isLocal(request.vm(), request.snapshot())
        ? super.previewDelete(request)
        : new BackupDeletion(request, context).preview();
  }

  @Override
  public VmDeletion delete(DeleteVmSnapshot request) throws IOException {
    return isLocal(request.vm(), request.snapshot())
        ? super.delete(request)
        : new BackupDeletion(request, context).run();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.Consistency;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.TimelineState;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Names;
import io.varve.engine.view.Mirrors;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.DirectBackup;
import io.varve.ops.copy.DirectUpkeep;
import io.varve.ops.machine.VmResults;
import io.varve.ops.peer.Destinations;
import io.varve.ops.pool.CopyPlacement;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The jobs of a VM with direct backups that need a snapshot in a pool for any other VM.
final class DirectJobs {

  private DirectJobs() {}

  static boolean isDirect(OperationContext context, String vm) {
    return Names.isValid(vm)
        && context.internals().mirrors().settings(vm).filter(Mirrors.Settings::direct).isPresent();
  }

  /// A named snapshot is a backup in each of its repositories that is connected.
  static TakenVmSnapshot snapshot(
      SnapshotVm request, VmSnapshotSpec spec, SnapshotRemark remark, OperationContext context) {
    String vm = request.vm();
    context.internals().poolsOfVm(vm).forEach(context::concerns);
    if (request.adopt()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so `adopt` cannot move its disks".formatted(vm),
          "Without `adopt`, its snapshot is a backup. For instant snapshots and clones, shut it down and run: varve vm adopt %s --pool %s"
              .formatted(
                  ShellWord.of(
                      VmAddresses.domain(context.internals().rollbacks().inspect(vm).address())),
                  poolForDisks(context)));
    }
    if (request.exclude() != null && !request.exclude().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so its snapshot is a backup of all its disks"
              .formatted(vm),
          "Omit --exclude. To leave a disk out of all backups: varve vm protect %s --exclude DEVICE"
              .formatted(vm));
    }
    if (spec.memory() || spec.kind() == SnapshotKindChoice.COMPUTE || remark.expires() != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is backed up directly, so its snapshot is a backup, which has no memory, kind or expiry of its own"
              .formatted(vm),
          "Omit --memory, --kind and --expires. To let Varve manage its disks, see: varve vm adopt"
              + " --help");
    }
    DirectBackup.Result result;
    try (DirectUpkeep backups = new DirectUpkeep(context)) {
      result =
          backups.backUp(
              new DirectBackup.Request(
                  vm,
                  Names.check("snapshot", request.name()),
                  false,
                  remark.text(),
                  spec,
                  false,
                  true));
    }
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
    notes.add("It is a backup in %s, and expires with the retention there.".formatted(where));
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

  /// Refuses a job for a state that only a repository has, and names the command for that.
  ///
  /// @param snapshot null for the newest one
  /// @param command returns that command for the backup's repository and name
  static void requireLocal(
      OperationContext context,
      String vm,
      @Nullable String snapshot,
      String job,
      BiFunction<Destination, String, String> command)
      throws IOException {
    if (!isDirect(context, vm)) {
      return;
    }
    VmView view = context.internals().rollbacks().inspect(vm);
    if (view.snapshots().stream().anyMatch(each -> each.name().equals(snapshot))) {
      return;
    }
    TimelineState state =
        new Timeline(context, view, null)
            .result().states().reversed().stream()
                .filter(each ->
                    !each.destinations().isEmpty()
                        && (snapshot == null
                            ? !each.name().startsWith(Restores.Archive.SAVED_STATE)
                            : each.name().equals(snapshot)))
                .findFirst()
                .orElseThrow(() ->
                    new NotFoundException(
                        ProblemCode.SNAPSHOT_NOT_FOUND,
                        "no connected repository has a backup %s%s"
                            .formatted(vm, snapshot == null ? "" : "@" + snapshot),
                        "List its backups: varve vm show " + vm));
    throw new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' is backed up directly, so it has no snapshot in a pool to %s".formatted(vm, job),
        "Use its backup: "
            + command.apply(Destinations.parse(state.destinations().getFirst()), state.name()));
  }

  /// The only pool that a copy could go to, or a placeholder.
  static String poolForDisks(OperationContext context) {
    CopyPlacement placement = new CopyPlacement(context);
    List<String> pools =
        context.internals().poolNames().stream()
            .filter(pool -> !placement.isBackupPool(pool))
            .toList();
    return pools.size() == 1 ? pools.getFirst() : "POOL";
  }

  /// The option for a VM's hypervisor; empty for the system's.
  static String connection(OperationContext context, String vm) {
    String uri = context.internals().restores().placeOf(vm).libvirt();
    return uri == null ? "" : " --libvirt " + ShellWord.of(uri);
  }

  /// Refuses to delete a state that only a repository has.
  static DeleteVmSnapshot requireDeletable(DeleteVmSnapshot request, OperationContext context)
      throws IOException {
    requireLocal(
        context,
        request.vm(),
        request.snapshot(),
        "delete",
        (from, backup) ->
            "varve backup delete %s %s@%s".formatted(from.name(), request.vm(), backup));
    return request;
  }

  /// Refuses a revert without `toOriginal`.
  static void requireRevertible(RevertVm request, OperationContext context) throws IOException {
    requireLocal(
        context,
        request.vm(),
        request.snapshot(),
        "revert to",
        (_, backup) -> "varve vm revert %s@%s --to-original".formatted(request.vm(), backup));
  }
}

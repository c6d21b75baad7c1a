// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.RevertVm;
import io.varve.api.vm.VmRevertEffect;
import io.varve.api.vm.VmRevertPreview;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Histories;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.text.Names;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.machine.VmResults;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The first part of a revert to a state that only a destination has. It leaves the VM running and
/// its disks as they are.
record StateFetch(OperationContext context, RevertVm request, VmView vm, Timeline.Copy copy) {
  /// Null if the VM has the snapshot, if nobody has it, or if the VM cannot be reverted because it
  /// keeps its own disks.
  static @Nullable StateFetch of(OperationContext context, RevertVm request, VmView vm)
      throws IOException {
    if (VmResults.disksInPools(vm).isEmpty()
        || context.internals().mirrors().settings(vm.name()).isPresent()
        || context.internals().restores().histories().isLocal(vm, request.snapshot())) {
      return null;
    }
    Timeline.Copy copy = new Timeline(context, vm, request.fetchFrom()).find(request.snapshot());
    if (copy == null && request.fetchFrom() != null) {
      throw new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "%s has no snapshot %s@%s".formatted(request.fetchFrom(), vm.name(), request.snapshot()),
          "See where each snapshot is stored: varve vm show " + vm.name());
    }
    if (copy == null
        && vm.snapshots().stream()
            .anyMatch(each -> each.name().equals(request.snapshot()) && each.problem() == null)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s@%s was fetched without its firmware state, and no destination has it now"
              .formatted(vm.name(), request.snapshot()),
          "Name its source with --fetch-from, or revert the disks one by one with varve snapshot"
              + " revert.");
    }
    return copy == null ? null : new StateFetch(context, request, vm, copy);
  }

  /// The refusals that are certain before the transfer. The revert itself checks the rest.
  private @Nullable RefusedException refusal() {
    String keepAs = request.keepAs();
    if (keepAs != null) {
      Names.check("snapshot", keepAs);
      if (keepAs.equals(request.snapshot())
          || vm.snapshots().stream().anyMatch(each -> each.name().equals(keepAs))) {
        throw new AlreadyExistsException(
            ProblemCode.SNAPSHOT_EXISTS,
            "VM '%s' already has a snapshot '%s'".formatted(vm.name(), keepAs),
            "Choose another name.");
      }
    }
    if (vm.status() == VmStatus.SAVED) {
      return new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has a managed save".formatted(vm.name()),
          "Start it first: varve vm start " + vm.name());
    }
    if (request.resume() && !copy.state().files().containsKey(ReplicaState.MEMORY)) {
      return new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s has no memory for %s@%s".formatted(copy.from(), vm.name(), request.snapshot()),
          "Boot the guest instead, with --restart.");
    }
    if (VmResults.isActive(vm) && !request.restart() && !request.resume()) {
      return new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '%s' is running, and a revert requires a shutdown or a restart".formatted(vm.name()),
          "Shut it down, or reboot it from the snapshot (--restart).");
    }
    return null;
  }

  /// @param changed a disk has changed since its last snapshot
  VmRevertPreview preview(boolean changed, long recoverableSeconds, @Nullable String undoProblem) {
    List<String> disks =
        context.internals().restores().histories().previewFetch(vm, copy.inventory(), copy.state());
    List<ExcludedDisk> excluded = new ArrayList<>(vm.excluded());
    excluded.removeIf(disk -> !disk.writable());
    VmResults.disksInPools(vm).stream()
        .filter(disk -> !disks.contains(disk))
        .forEach(disk ->
            excluded.add(new ExcludedDisk("", disk + ", which is not part of the snapshot", true)));
    List<String> files =
        copy.state().files().keySet().stream()
            .filter(name ->
                name.startsWith(ReplicaState.FILE) && !name.equals(ReplicaState.BOOT_DEFINITION))
            .map(name -> name.substring(ReplicaState.FILE.length()))
            .sorted()
            .toList();
    RefusedException refusal = refusal();
    boolean active = VmResults.isActive(vm);
    boolean discards = request.keepAs() == null && (changed || active);
    return new VmRevertPreview(
        vm.name(),
        request.snapshot(),
        refusal == null ? effect() : VmRevertEffect.REFUSED,
        refusal == null && (active || discards || request.restoreDefinition()),
        recoverableSeconds,
        discards ? undoProblem : null,
        0,
        List.of(),
        discards,
        disks,
        VmResults.excluded(excluded),
        files,
        !request.keepDefinition()
                && !request.trustDefinition()
                && VmAddresses.isLibvirt(vm.address())
            ? "The VM gets the fetched definition. Unless that is trusted, it gains no host path or"
                + " device."
            : null,
        refusal == null ? null : Problems.of(refusal),
        copy.from().toString(),
        List.of());
  }

  private VmRevertEffect effect() {
    if (request.resume()) {
      return VmRevertEffect.RESUME;
    }
    return VmResults.isActive(vm) ? VmRevertEffect.RESTART : VmRevertEffect.NONE;
  }

  /// Returns the request that reverts to the fetched snapshot.
  RevertVm run() throws IOException {
    RefusedException refusal = refusal();
    if (refusal != null) {
      throw refusal;
    }
    String name = fetch(context, vm, copy, request.resume());
    return request.toBuilder().snapshot(name).fetchFrom(null).build();
  }

  /// The nearest copy of a state of a VM; null if no destination has it, or there is no such VM.
  static Timeline.@Nullable Copy find(OperationContext context, String vm, String snapshot)
      throws IOException {
    return context.internals().vmDirectory().find(vm).isEmpty()
        ? null
        : new Timeline(context, context.internals().rollbacks().inspect(vm), null).find(snapshot);
  }

  /// Returns the name that the state has as a snapshot of the VM.
  static String fetch(OperationContext context, VmView vm, Timeline.Copy copy, boolean memory)
      throws IOException {
    Destination from = copy.from();
    String name;
    try (ReplicaReader reader =
        from.isRepository()
            ? RepositoryAccess.readState(context, from.name(), copy.state().id())
            : ReplicaLinks.read(context, from, true)) {
      name = context.internals().restores().histories().fetch(vm, reader, copy.state(), memory);
    }
    context.warn(
        "@%s was fetched from %s; the local snapshot expires in %d days"
            .formatted(name, from, Histories.FETCHED_FOR.toDays()));
    return name;
  }
}

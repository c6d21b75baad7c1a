// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.VmRevertEffect;
import io.varve.api.vm.VmRevertPreview;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.OwnJobs;
import io.varve.engine.vm.VmRollbacks;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.Stopwatch;
import io.varve.ops.job.QueuedJobs;
import io.varve.ops.machine.VmResults;
import io.varve.ops.snapshot.Undos;
import java.io.IOException;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One revert of a VM, or its preview.
final class VmReverts {
  private final RevertVm request;
  private final OperationContext context;
  private final Varve varve;
  private final VmView before;
  private final List<DiskView> disks;
  private final @Nullable Instant keepUntil;
  private final long pauseBytes;

  VmReverts(RevertVm request, OperationContext context) {
    if (request.resume() && request.restart()) {
      throw ApiException.usage("`resume` and `restart` exclude each other", "give one of them");
    }
    if (request.keepDefinition() && (request.restoreDefinition() || request.trustDefinition())) {
      throw ApiException.usage(
          "`keepDefinition` excludes `restoreDefinition` and `trustDefinition`",
          "give one of them");
    }
    if (request.allowDamage()
        || !Objects.requireNonNullElse(request.exclude(), List.of()).isEmpty()) {
      throw ApiException.usage(
          "`exclude` and `allowDamage` apply only to disks that stay in place", "omit them");
    }
    this.keepUntil = Undos.keepUntil(context, request.keepAs(), request.discard());
    this.request = request;
    this.context = context;
    this.varve = context.varve();
    this.before =
        VmHandlers.audited(Internals.of(varve).rollbacks().inspect(request.vm()), context);
    this.disks = disks(before);

    boolean mayResume =
        VmResults.isActive(before) && !request.restart() && hasMemory(before) && isCompute();
    this.pauseBytes = mayResume ? varve.vms().standstillBytes(request.vm()) : 0;
  }

  private List<DiskView> disks(VmView vm) {
    return VmResults.disksInPools(vm).stream()
        .map(disk -> varve.disks().show(DiskAddress.parseDisk(disk)))
        .toList();
  }

  BitmapWarnings bitmaps() {
    return BitmapWarnings.of("the revert invalidates", covered());
  }

  /// A disk that lacks the snapshot is not reverted.
  private List<DiskView> covered() {
    List<String> excluded = target().flatMap(snapshot -> snapshot.excluded().stream()).toList();
    return disks.stream().filter(disk -> !excluded.contains(disk.address())).toList();
  }

  private Stream<VmSnapshotView> target() {
    return before.snapshots().stream().filter(each -> each.name().equals(request.snapshot()));
  }

  private boolean isCompute() {
    return target().anyMatch(each -> each.kind() == SnapshotKind.COMPUTE);
  }

  private boolean hasMemory(VmView vm) {
    return VmResults.resumableSnapshots(vm).contains(request.snapshot());
  }

  String snapshot() {
    return request.snapshot();
  }

  VmRollbacks.Spec spec() {
    return new VmRollbacks.Spec(
            request.keepAs(),
            keepUntil,
            request.resume(),
            request.restart(),
            request.restoreDefinition(),
            request.trustDefinition())
        .withDefinition(request.keepDefinition(), !context.caller().has(Permission.ADMINISTER));
  }

  /// Fetches the snapshot if only a destination has it, and returns the revert to run.
  VmReverts withSnapshot() throws IOException {
    StateFetch fetch = StateFetch.of(context, request, before);
    return fetch == null ? this : new VmReverts(fetch.run(), context);
  }

  VmRevertPreview preview() throws IOException {
    return preview(false);
  }

  /// @param starts an interrupted revert of its group has powered the VM off
  VmRevertPreview preview(boolean starts) throws IOException {
    StateFetch fetch = StateFetch.of(context, request, before);
    if (fetch != null) {
      String obstacle =
          keepUntil == null ? null : context.internals().rollbacks().undoObstacle(request.vm());
      return fetch.preview(
          disks.stream().anyMatch(DiskView::changedSince),
          Undos.recoverableSeconds(keepUntil, obstacle),
          obstacle);
    }
    VmRollbacks.Preview plan =
        Internals.of(varve).rollbacks().preview(request.vm(), request.snapshot(), spec());
    VmRevertEffect effect =
        starts && plan.effect() == VmRollbacks.Effect.NONE
            ? VmRevertEffect.RESTART
            : VmRevertEffect.valueOf(plan.effect().name());
    String obstacle = plan.undo().obstacle();
    boolean discards = obstacle != null || (request.keepAs() == null && hasChanges(plan));
    boolean confirm =
        effect != VmRevertEffect.REFUSED
            && (VmResults.isActive(before)
                || discards
                || request.restoreDefinition()
                || !plan.changes().isEmpty());
    VarveException refusal = plan.refusal();
    return new VmRevertPreview(
        before.name(),
        request.snapshot(),
        effect,
        confirm,
        Undos.recoverableSeconds(keepUntil, obstacle),
        obstacle,
        effect == VmRevertEffect.REFUSED ? 0 : pauseBytes,
        VmResults.changes(plan.changes()),
        discards || (request.keepAs() == null && VmResults.isActive(before)),
        plan.disks(),
        VmResults.excluded(plan.excluded()),
        target().flatMap(each -> each.files().stream()).toList(),
        plan.warnings().isEmpty() ? null : String.join(" ", plan.warnings()),
        refusal == null ? null : Problems.of(refusal),
        null,
        List.of());
  }

  /// Includes the disks that the revert attaches again.
  private boolean hasChanges(VmRollbacks.Preview plan) {
    Stream<DiskView> returning =
        plan.disks().stream()
            .filter(address -> disks.stream().noneMatch(own -> own.address().equals(address)))
            .map(address -> varve.disks().show(DiskAddress.parseDisk(address)));
    return Stream.concat(disks.stream(), returning).anyMatch(DiskView::changedSince);
  }

  RevertedVm run() {
    Stopwatch time = Stopwatch.start();
    OwnJobs.Queued<VmRollbacks.Outcome> queued =
        Internals.of(varve).ownJobs().collect(this::revert);
    return result(queued.result(), queued.jobs(), time.micros());
  }

  /// Runs the merges of a revert, and describes it.
  RevertedVm result(VmRollbacks.Outcome outcome, List<UUID> jobs, long micros) {
    VmView after = outcome.vm();
    List<DiskView> reverted = disks(after);
    Map<String, String> files = new LinkedHashMap<>();
    reverted.stream()
        .filter(disk -> disk.poolKind() == PoolKind.VIRTUAL && !isCompute())
        .forEach(disk -> files.put(disk.address(), disk.file().toString()));
    List<DeletedSnapshot> recoverable =
        Undos.recoverable(varve, VmResults.disksInPools(after), outcome.undo());
    return new RevertedVm(
        VmResults.of(after),
        jobs,
        QueuedJobs.run(varve, jobs, request.background()),
        VmRevertEffect.valueOf(outcome.effect().name()),
        hasMemory(after) && after.status() != VmStatus.RUNNING && after.status() != VmStatus.PAUSED,
        reverted.stream().anyMatch(disk -> disk.poolKind() != PoolKind.VIRTUAL),
        files,
        disks.stream()
            .filter(old -> old.file().toString().equals(files.get(old.address())))
            .map(DiskView::address)
            .toList(),
        recoverable,
        outcome.undo().snapshot(),
        micros,
        VmResults.changes(outcome.changes()),
        List.of());
  }

  private VmRollbacks.Outcome revert() {
    return Internals.of(varve).rollbacks().run(request.vm(), request.snapshot(), spec());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoreVmBuilder;
import io.varve.api.recovery.RestoredDisk;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.vm.ImageAction;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.TimelineState;
import io.varve.api.vm.VmRevertEffect;
import io.varve.api.vm.VmRevertPreview;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Names;
import io.varve.ops.OperationContext;
import io.varve.ops.Stopwatch;
import io.varve.ops.auth.Authorization;
import io.varve.ops.machine.VmResults;
import io.varve.ops.recovery.Replacement;
import io.varve.ops.recovery.RestoreHandlers;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A revert of a VM whose disks were left in place: a restore to its original images, from its
/// mirrors or from the nearest destination that has the snapshot.
final class OriginalRevert {
  private final RevertVm request;
  private final OperationContext context;
  private final VmView vm;
  private final String pool;
  private final Timeline.@Nullable Copy copy;

  OriginalRevert(RevertVm request, OperationContext context) throws IOException {
    if (request.resume() || request.discard() || request.keepDefinition()) {
      throw ApiException.usage(
          "`resume`, `discard` and `keepDefinition` need a VM whose disks are in a pool",
          "omit them; the present state is always kept");
    }
    Authorization.require(
        context.caller(), Permission.ADMINISTER, "a write to images outside the pools");
    this.request = request;
    this.context = context;
    this.vm = VmHandlers.audited(context.internals().rollbacks().inspect(request.vm()), context);
    this.pool = context.internals().restores().placeOf(vm.name()).pool();
    boolean local =
        request.fetchFrom() == null
            && VmResults.disksInPools(vm).stream()
                .flatMap(
                    disk -> context.varve().snapshots().list(DiskAddress.parseDisk(disk)).stream())
                .anyMatch(each -> each.name().equals(request.snapshot()));
    Timeline timeline = local ? null : new Timeline(context, vm, request.fetchFrom());
    this.copy = timeline == null ? null : timeline.find(request.snapshot());
    requireFree(request.keepAs(), timeline);
    if (!local && copy == null) {
      throw new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "%s has no snapshot %s@%s"
              .formatted(
                  Objects.requireNonNullElse(request.fetchFrom(), "this host"),
                  vm.name(),
                  request.snapshot()),
          "See where each snapshot is stored: varve vm show " + vm.name());
    }
  }

  private void requireFree(@Nullable String name, @Nullable Timeline timeline) {
    if (name != null
        && Stream.concat(
                vm.snapshots().stream().map(VmSnapshotView::name),
                Stream.ofNullable(timeline)
                    .flatMap(it -> it.result().states().stream())
                    .map(TimelineState::name))
            .anyMatch(Names.check("snapshot", name)::equals)
        && Replacement.interrupted(vm.name(), context).isEmpty()) {
      throw new AlreadyExistsException(
          ProblemCode.SNAPSHOT_EXISTS,
          "VM '%s' already has a backup or snapshot '%s'".formatted(vm.name(), name),
          "Choose another name.");
    }
  }

  private RestoredVm restore(boolean dryRun) throws IOException {
    RestoreVmBuilder restore = RestoreVm.of(pool + "/" + vm.name()).snapshot(request.snapshot());
    if (copy != null) {
      Destination from = copy.from();
      restore
          .source(from.withDisk(vm.name()).toString())
          .snapshot(
              from.isRepository()
                  ? request.snapshot()
                  : "#" + copy.state().disks().getFirst().snapshot());
    }
    return RestoreHandlers.restore(
        restore
            .pool(pool)
            .toOriginal(true)
            .trustDefinition(request.trustDefinition())
            .exclude(request.exclude())
            .allowDamage(request.allowDamage())
            .restart(request.restart())
            .dryRun(dryRun)
            .build(),
        context,
        spec -> spec.toBuilder().keepAs(request.keepAs()).build());
  }

  private VmRevertEffect effect() {
    return request.restart() && Replacement.restarts(vm.name(), context)
        ? VmRevertEffect.RESTART
        : VmRevertEffect.NONE;
  }

  VmRevertPreview preview() throws IOException {
    RestoredVm plan = restore(true);
    return new VmRevertPreview(
        vm.name(),
        plan.snapshot(),
        effect(),
        true,
        0,
        null,
        0,
        plan.changes(),
        false,
        plan.disks().stream().map(RestoredDisk::disk).toList(),
        List.of(),
        plan.files(),
        null,
        null,
        copy == null ? null : copy.from().toString(),
        plan.images());
  }

  RevertedVm run() throws IOException {
    Stopwatch time = Stopwatch.start();
    Instant began = context.clock().instant().truncatedTo(ChronoUnit.SECONDS);
    VmRevertEffect effect = effect();
    RestoredVm restored = restore(false);
    boolean saved =
        restored.images().stream().anyMatch(each -> each.action() == ImageAction.OVERWRITE);
    VmView reverted = context.varve().vms().show(vm.name());
    return new RevertedVm(
        VmResults.of(reverted, context.varve()),
        List.of(),
        List.of(),
        effect,
        false,
        false,
        Map.of(),
        List.of(),
        List.of(),
        saved ? keptAs(reverted, began) : null,
        time.micros(),
        restored.changes(),
        restored.images());
  }

  /// The name of the state that the revert has saved; null if it is not listed.
  private @Nullable String keptAs(VmView reverted, Instant began) throws IOException {
    return request.keepAs() != null
        ? request.keepAs()
        : new Timeline(context, reverted, null)
            .result().states().stream()
                .filter(each ->
                    each.name().startsWith(Restores.Archive.SAVED_STATE)
                        && !each.taken().isBefore(began))
                .map(TimelineState::selector)
                .findFirst()
                .orElse(null);
  }
}

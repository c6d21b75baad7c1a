// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.vm.DeleteGroupSnapshot;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.GroupDeletion;
import io.varve.api.vm.GroupDeletionPreview;
import io.varve.api.vm.GroupRevertPreview;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertVmGroup;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.RevertedVmGroup;
import io.varve.api.vm.SnapshotVmGroup;
import io.varve.api.vm.TakenGroupSnapshot;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.api.vm.VmGroupOperations;
import io.varve.api.vm.VmRevertPreview;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.VmGroups;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.failover.VmMoves;
import io.varve.ops.hook.SnapshotHooks;
import io.varve.ops.snapshot.Remarks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/// The handlers of [VmGroupOperations]. Each checks all VMs before it changes one.
public final class GroupHandlers {
  private GroupHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(VmGroupOperations.RESOLVE, VmLists::resolve);
    handlers.add(VmGroupOperations.SNAPSHOT, GroupHandlers::snapshot);
    handlers.add(VmGroupOperations.REVERT, GroupHandlers::revert);
    handlers.add(VmGroupOperations.PREVIEW_REVERT, GroupHandlers::previewRevert);
    handlers.add(VmGroupOperations.CLONE, (q, context) -> new GroupCloning(q, context).run());
    handlers.add(VmGroupOperations.DELETE_SNAPSHOT, GroupHandlers::delete);
    handlers.add(VmGroupOperations.PREVIEW_DELETE_SNAPSHOT, GroupHandlers::previewDelete);
  }

  private static TakenGroupSnapshot snapshot(SnapshotVmGroup request, OperationContext context)
      throws IOException {
    VmLists.check(request.vms());
    SnapshotRemark remark = Remarks.parse(context, request.expires(), request.description());
    Set<String> exclude = Set.copyOf(Objects.requireNonNullElse(request.exclude(), List.of()));
    VmSnapshotSpec spec =
        FreezeTimeouts.apply(
            new VmSnapshotSpec(false, false, null, request.force()).coveringAllExcept(exclude),
            request.quiesce(),
            request.freezeTimeout());
    DomainAdoptions adoptions =
        DomainAdoptions.plan(request.vms(), request.adopt(), request.exclude(), context);
    adoptions.requireFreeSnapshot(request.name());
    if (!request.force()) {
      adoptions.requireComplete();
    }
    VmGroups.Outcome taken =
        SnapshotHooks.around(
            context,
            adoptions.vms(),
            request.name(),
            () ->
                adoptions.runBefore(() ->
                    context
                        .internals()
                        .groups()
                        .snapshot(adoptions.vms(), request.name(), spec, remark)));
    return new TakenGroupSnapshot(
        request.name(),
        taken.pause().toNanos() / 1000,
        taken.members().stream()
            .map(each -> VmSnapshotResults.of(each, spec, remark, adoptions.of(each.vm()), context))
            .toList());
  }

  private static RevertVm revertOf(String vm, RevertVmGroup group) {
    return RevertVm.of(vm, group.snapshot())
        .restart(group.restart())
        .keepAs(group.keepAs())
        .discard(group.discard())
        .background(group.background())
        .restoreDefinition(group.restoreDefinition())
        .keepDefinition(group.keepDefinition())
        .trustDefinition(group.trustDefinition())
        .fetchFrom(group.fetchFrom())
        .build();
  }

  private static GroupRevertPreview previewRevert(RevertVmGroup request, OperationContext context)
      throws IOException {
    VmLists.check(request.vms());
    Optional<Set<String>> unfinished = context.internals().groups().unfinishedRevert(request.vms());
    List<VmRevertPreview> previews = new ArrayList<>();
    for (String vm : request.vms()) {
      VmMoves.requireReachable(context, vm);
      boolean starts = unfinished.filter(vms -> vms.contains(vm)).isPresent();
      previews.add(new VmReverts(revertOf(vm, request), context).preview(starts));
    }
    if (unfinished.isPresent()) {
      context.warn("this continues an unfinished revert of these VMs");
    }
    VmLists.warnUnlessTogether(request.vms(), request.snapshot(), context);
    return new GroupRevertPreview(previews);
  }

  private static void requireAllowed(VmRevertPreview preview) {
    Problem refusal = preview.refusal();
    if (refusal != null) {
      throw new ApiException(refusal);
    }
  }

  private static RevertedVmGroup revert(RevertVmGroup request, OperationContext context)
      throws IOException {
    VmLists.check(request.vms());
    VmGroups groups = context.internals().groups();
    // Recovery could end an unfinished revert, whose `keepAs` would then be refused.
    if (groups.unfinishedRevert(request.vms()).isEmpty()) {
      context.varve().vms().recover();
    }
    previewRevert(request, context).vms().forEach(GroupHandlers::requireAllowed);
    List<VmReverts> reverts = new ArrayList<>();
    Map<String, String> targets = new LinkedHashMap<>();
    for (String vm : request.vms()) {
      reverts.add(new VmReverts(revertOf(vm, request), context).withSnapshot());
      targets.put(vm, reverts.getLast().snapshot());
    }
    List<BitmapWarnings> bitmaps = reverts.stream().map(VmReverts::bitmaps).toList();
    List<VmGroups.Reverted> done =
        groups.revert(request.snapshot(), targets, reverts.getFirst().spec());
    bitmaps.forEach(each -> each.report(context));
    List<RevertedVm> results = new ArrayList<>();
    for (int i = 0; i < done.size(); i++) {
      VmGroups.Reverted each = done.get(i);
      results.add(
          reverts.get(i).result(each.outcome(), each.jobs(), each.duration().toNanos() / 1000));
    }
    return new RevertedVmGroup(results);
  }

  private static VmDeleting deleting(
      String vm, DeleteGroupSnapshot group, OperationContext context) {
    return VmDeleting.of(
        new DeleteVmSnapshot(vm, group.snapshot(), group.grace(), group.background()), context);
  }

  /// Accepts VMs without the snapshot, so that an interrupted delete can be repeated.
  private static GroupDeletionPreview previewDelete(
      DeleteGroupSnapshot request, OperationContext context) {
    VmLists.check(request.vms());
    List<VmDeletionPreview> previews = new ArrayList<>();
    List<NotFoundException> missing = new ArrayList<>();
    for (String vm : request.vms()) {
      try {
        previews.add(deleting(vm, request, context).preview());
      } catch (NotFoundException e) {
        if (e.code() != ProblemCode.SNAPSHOT_NOT_FOUND) {
          throw e;
        }
        missing.add(e);
      }
    }
    if (previews.isEmpty()) {
      throw missing.getFirst();
    }
    missing.forEach(each -> context.warn(each.reason()));
    return new GroupDeletionPreview(previews);
  }

  private static GroupDeletion delete(DeleteGroupSnapshot request, OperationContext context) {
    List<VmDeletion> done = new ArrayList<>();
    for (VmDeletionPreview member : previewDelete(request, context).vms()) {
      try {
        done.add(deleting(member.vm(), request, context).run());
      } catch (VarveException | ApiException e) {
        throw VmLists.stoppedAt(
            member.vm(), e, done.stream().map(VmDeletion::vm).toList(), "have lost the snapshot");
      }
    }
    return new GroupDeletion(done);
  }
}

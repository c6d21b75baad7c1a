// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.snapshot.Remarks;
import java.io.IOException;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/// Plans the acceptance of disks that have left their VM.
final class DiskRemoval {
  private static final DateTimeFormatter STAMP = DateTimeFormatter.ofPattern("-yyyy-MM-dd-HHmmss");
  private static final String EXPIRY = "7d";

  private DiskRemoval() {}

  static ProtectionPlan plan(ProtectVm request, OperationContext context) throws IOException {
    String vm = request.vm();
    if (!request.equals(
        ProtectVm.of(vm).forgetDisk(request.forgetDisk()).dryRun(request.dryRun()).build())) {
      throw ApiException.usage("`forgetDisk` takes no other setting", "change those separately");
    }
    VmView view = context.internals().rollbacks().inspect(vm);
    VmDirectory directory = context.internals().vmDirectory();
    // A VM that is off stays recorded with them until its next snapshot.
    Set<String> gone = new TreeSet<>(directory.detachedDisks(vm).values());
    ProtectionRecords records = ProtectionRecords.of(context, vm);
    gone.addAll(records.disks());
    VmResults.disksInPools(view).forEach(gone::remove);

    ProtectionPlan plan = new ProtectionPlan(vm);
    for (String name : request.forgetDisk()) {
      List<String> named =
          gone.stream().filter(each -> each.equals(name) || each.endsWith("/" + name)).toList();
      if (named.size() != 1) {
        throw ApiException.usage(
            "`forgetDisk`: %s is not a disk that has left VM '%s'".formatted(name, vm),
            gone.isEmpty()
                ? "if it was just detached, take a snapshot of the VM first; otherwise omit"
                    + " `forgetDisk`"
                : "name one of: "
                    + String.join(", ", gone.stream().map(RecordsPool::display).toList()));
      }
      String disk = named.getFirst();
      context.concerns(Addresses.pool(disk));
      String text =
          "continue without %s; the disk stays, and its backups can expire"
              .formatted(RecordsPool.display(disk));
      plan.require(
          ProtectionPart.DISKS,
          text,
          () -> {
            directory.forgetDisk(vm, disk);
            return text;
          });
    }
    if (!records.to().isEmpty()
        && !view.snapshots().isEmpty()
        && !view.snapshots().getLast().detached().isEmpty()) {
      snapshot(plan, context);
      new ReplicaSteps(
              context,
              plan,
              VmResults.pools(view),
              VmResults.disksInPools(view).size(),
              records.history().away())
          .add(records.to(), records.to());
    }
    return plan;
  }

  private static void snapshot(ProtectionPlan plan, OperationContext context) {
    plan.attempt(
        ProtectionPart.SNAPSHOT,
        "take a snapshot of the remaining disks, which expires in " + EXPIRY,
        () ->
            takeSnapshot(context, context.internals().rollbacks().inspect(plan.vm()), "detached"));
  }

  /// A backup needs a snapshot of exactly the disks that the VM has. It is not a scheduled one,
  /// which would displace the last snapshot of the former disks.
  ///
  /// @return the text of its step
  static String takeSnapshot(OperationContext context, VmView vm, String prefix) {
    String stem = prefix + STAMP.format(context.clock().instant().atZone(ZoneId.systemDefault()));
    List<String> taken = vm.snapshots().stream().map(VmSnapshotView::name).toList();
    String name = stem;
    for (int i = 2; taken.contains(name); i++) {
      name = stem + "-" + i;
    }
    context
        .varve()
        .vms()
        .snapshot(
            vm.name(), name, VmSnapshotSpec.PLAIN, Set.of(), Remarks.parse(context, EXPIRY, null));
    return "took @%s, which expires in %s".formatted(name, EXPIRY);
  }
}

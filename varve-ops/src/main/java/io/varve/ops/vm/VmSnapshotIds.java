// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.TimelineState;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.VmView;
import io.varve.engine.view.NameWithId;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.List;

/// Checks the id in the `NAME#ID` of a VM snapshot, which is that of any of its disks' snapshots.
public record VmSnapshotIds(OperationContext context, NameWithId snapshot) {
  /// Refuses unless one of the VMs has the snapshot, and the others got theirs together with it.
  /// VMs that have no snapshot of that name are left to the operation.
  public void require(List<String> vms) {
    List<VmView> named =
        vms.stream()
            .map(context.internals().rollbacks()::inspect)
            .filter(
                vm -> vm.snapshots().stream().anyMatch(each -> each.name().equals(snapshot.name())))
            .toList();
    List<String> names = named.stream().map(VmView::name).toList();
    if (named.stream().noneMatch(this::has)
        || (names.size() > 1
            && !context.internals().groups().isGroupSnapshot(names, snapshot.name()))) {
      throw replaced(String.join(",", vms));
    }
  }

  /// What a revert takes for the snapshot, which may be only at a destination.
  public String selector(String name) throws IOException {
    VmView vm = context.internals().rollbacks().inspect(name);
    if (has(vm)) {
      return snapshot.name();
    }
    return new Timeline(context, vm, null)
        .result().states().stream()
            .filter(each -> each.name().equals(snapshot.name()) && snapshot.accepts(each.id()))
            .map(TimelineState::selector)
            .findFirst()
            .orElseThrow(() -> replaced(name));
  }

  private boolean has(VmView vm) {
    return vm.snapshots().stream()
        .filter(each -> each.name().equals(snapshot.name()))
        .anyMatch(each -> each.ids().containsValue(snapshot.id()));
  }

  private RuntimeException replaced(String vm) {
    return NameWithId.replaced(
        ProblemCode.SNAPSHOT_NOT_FOUND, "snapshot '%s@%s'".formatted(vm, snapshot.name()));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.export;

import io.varve.api.export.AttachDisk;
import io.varve.api.export.ServeVm;
import io.varve.api.export.VmServing;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.serve.DiskHost;
import io.varve.ops.Addresses;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// Switches the disks of a VM one after another. A VM with both kinds of disk works, so an
/// interrupted request needs no recovery, and repeating it switches the rest.
///
/// @param next the VM's definition before the request
record VmSwitch(OperationContext context, DiskHost host, VmView vm, DiskHost.NextStart next) {
  static VmServing run(ServeVm request, OperationContext context) throws IOException {
    VmView vm = context.varve().vms().show(request.vm());
    VmResults.pools(vm).forEach(context::concerns);
    DiskHost host = context.internals().diskHost();
    VmSwitch change = new VmSwitch(context, host, vm, host.nextStart(vm.name()));
    return request.off() ? change.toFiles() : change.toServer();
  }

  private VmServing toServer() throws IOException {
    List<String> external = VmResults.externalPools(context.internals().poolsWithoutSpace());
    List<String> own = VmResults.disksInPools(vm);
    List<String> left =
        own.stream().filter(disk -> external.contains(Addresses.pool(disk))).toList();
    if (next.files().isEmpty() && left.size() == own.size()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has no disk on virtual storage".formatted(vm.name()),
          "Move its disks there with 'varve vm adopt', or from external storage with 'varve disk"
              + " import'.");
    }
    // Fails unless a server is running.
    host.exports().list();
    String group = host.admit(vm.name(), Detach.socket(host));
    for (String disk : next.files()) {
      ExportHandlers.attach(new AttachDisk(disk, vm.name(), false, false), context);
    }
    left.forEach(disk -> context.warn(disk + " is on external storage, and is not switched"));
    BitmapWarnings.of("the next snapshot of a served disk invalidates", views(next.files()))
        .report(context);
    boolean restart = vm.status() != VmStatus.OFF && !next.files().isEmpty();
    return new VmServing(vm.name(), true, next.files(), group, restart);
  }

  /// A definition that names files would miss the snapshots that the server takes for a guest.
  private VmServing toFiles() throws IOException {
    if (next.guestIsServed()) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "the guest of VM '%s' is using served disks".formatted(vm.name()),
          "Shut the VM down first. If it was saved, resume it before that.");
    }
    List<String> served =
        Stream.concat(VmResults.disksInPools(vm).stream(), next.served().stream())
            .filter(disk -> !next.files().contains(disk))
            .distinct()
            .toList();
    views(served).forEach(this::requireStartable);
    List<String> switched = new ArrayList<>();
    for (String disk : served) {
      if (host.define(vm.name(), DiskAddress.parse(disk), Detach.socket(host), false).device()
          != null) {
        switched.add(disk);
        new Detach(context, disk, false).removeExport();
      }
    }
    return new VmServing(vm.name(), false, switched, null, false);
  }

  private List<DiskView> views(List<String> disks) {
    return disks.stream()
        .map(disk -> context.varve().disks().show(DiskAddress.parseDisk(disk)))
        .toList();
  }

  private void requireStartable(DiskView disk) {
    if (disk.depth() > next.mostLayers()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "disk '%s' has %d layers, and libvirt cannot start VM '%s' on files with more than %d"
              .formatted(disk.address(), disk.depth(), vm.name(), next.mostLayers()),
          "Delete snapshots first: varve snapshot list " + disk.address());
    }
  }
}

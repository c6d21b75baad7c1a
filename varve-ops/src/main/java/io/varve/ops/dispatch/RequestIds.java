// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.Permission;
import io.varve.api.protection.Domain;
import io.varve.api.snapshot.UndeleteSnapshot;
import io.varve.api.vm.RevertVm;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.view.NameWithId;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.json.RecordFields;
import io.varve.ops.json.RequestNames;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.vm.VmSnapshotIds;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Checks the ids of a request whose `vm`, `vms`, `disk` or `snapshot` is a [NameWithId], and
/// removes them, so that handlers see only names. The engine itself checks the ids of the snapshots
/// that it recovers, and of a list that it deletes.
final class RequestIds {
  private RequestIds() {}

  /// The request for its handler.
  ///
  /// @throws io.varve.engine.NotFoundException if a name does not belong to its id
  static <Q extends Record> Q checked(Q request, OperationContext context) throws IOException {
    if (!RequestNames.hasIds(request)) {
      return request;
    }
    Q named = RequestNames.withoutIds(request);
    List<NameWithId> vms = new ArrayList<>(RequestNames.values(request, "vm"));
    vms.addAll(RequestNames.values(request, "vms"));
    for (NameWithId vm : vms) {
      requireVm(vm, context);
    }
    DiskAddress address = null;
    if (RecordFields.value(request, "disk") instanceof String text) {
      NameWithId disk = NameWithId.parse(text);
      address = Addresses.disk((String) RecordFields.value(request, "pool"), disk.name());
      if (disk.id() != null && !disk.accepts(context.varve().disks().show(address).id())) {
        throw NameWithId.replaced(ProblemCode.DISK_NOT_FOUND, "disk '" + address + "'");
      }
    }
    if (!(RecordFields.value(request, "snapshot") instanceof String text)
        || NameWithId.parse(text).id() == null) {
      return named;
    }
    NameWithId snapshot = NameWithId.parse(text);
    if (request instanceof UndeleteSnapshot || (address == null && vms.isEmpty())) {
      return RecordFields.with(named, "snapshot", text);
    }
    if (named instanceof RevertVm revert) {
      String selector = new VmSnapshotIds(context, snapshot).selector(revert.vm());
      return RecordFields.with(named, "snapshot", selector);
    }
    if (address == null) {
      new VmSnapshotIds(context, snapshot).require(vms.stream().map(NameWithId::name).toList());
    } else if (!snapshot.accepts(
        context.varve().snapshots().show(address.at(snapshot.name())).id())) {
      throw NameWithId.replaced(
          ProblemCode.SNAPSHOT_NOT_FOUND, "snapshot '" + address.at(snapshot.name()) + "'");
    }
    return named;
  }

  /// The id is that of a registered VM, or the UUID of a domain that is not registered.
  private static void requireVm(NameWithId vm, OperationContext context) {
    UUID id = vm.id();
    VmDirectory directory = context.internals().vmDirectory();
    if (id == null || vm.accepts(directory.id(vm.name()).orElse(null))) {
      return;
    }
    if (!context.caller().has(Permission.ADMINISTER)
        || !new LibvirtDomains(context).list().contains(new Domain(vm.name(), id))) {
      throw NameWithId.replaced(ProblemCode.VM_NOT_FOUND, "VM '" + vm.name() + "'");
    }
    if (directory.find(vm.name()).isPresent()) {
      throw LibvirtDomains.ambiguous(vm.name());
    }
  }
}

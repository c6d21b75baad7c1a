// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.machine.LayerLimits;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.SocketGroup;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Switches all disks of a VM between direct file access and the server.
record VmServing(Context context, VmConnector connector) {
  /// See [DiskHost#nextStart].
  DiskHost.NextStart nextStart(String vm) throws IOException {
    try (VmSession session = connect(vm)) {
      stored(session);
      List<String> files = new ArrayList<>();
      for (DiskReference reference : session.vm().references()) {
        ResolvedDisk disk = new OwnFiles(context).disk(reference.disk().file());
        if (!reference.saved()
            && reference.disk().writable()
            && disk != null
            && disk.poolDir().virtual()) {
          files.add(disk.address());
        }
      }
      boolean guest = session.vm().state() != VmState.OFF || session.vm().managedSave() != null;
      List<String> served = new ArrayList<>();
      for (ServedDisk export : session.vm().storedDevices().served()) {
        try {
          DiskAddress address = DiskAddress.parse(export.name());
          if (address.snapshot() == null) {
            served.add(new Resolver(context).disk(address).address());
          }
        } catch (NotFoundException | InvalidRequestException _) {
          // It is an export of another server.
        }
      }
      guest |= NextStartGuard.isSavedToFile(session.vm());
      return new DiskHost.NextStart(
          files,
          new LayerLimits(context.config()).of(session.vm()),
          guest && !session.vm().served().isEmpty(),
          served);
    }
  }

  /// See [DiskHost#admit]. A group that the administrator has chosen is not replaced, because other
  /// VMs may depend on it. It is recorded, so that the VM also starts if the next server has no
  /// `--group`.
  @Nullable String admit(String vm, Path socket) throws IOException {
    String needed;
    try (VmSession session = connect(vm)) {
      needed = stored(session).groupFor(Ownership.of(socket).user());
    }
    if (needed == null) {
      return null;
    }
    SocketGroup recorded = new SocketGroup(context.config().home());
    PosixFileAttributes now = Files.readAttributes(socket, PosixFileAttributes.class);
    if (now.permissions().contains(PosixFilePermission.GROUP_WRITE)) {
      recorded.write(now.group().getName());
      return null;
    }
    // First, since the server could not start with a group that its user may not assign.
    SocketGroup.apply(socket, needed);
    recorded.write(needed);
    return needed;
  }

  private VmSession connect(String vm) throws IOException {
    connector.catalog().requireListed(vm);
    if (!connector.catalog().require(vm).hasDefinition()) {
      throw undefined(vm);
    }
    return connector.hypervisor(vm);
  }

  private static StoredVm stored(VmSession session) throws IOException {
    StoredVm stored = session.vm().stored();
    if (stored == null) {
      throw undefined(session.name());
    }
    return stored;
  }

  private static RefusedException undefined(String vm) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '" + vm + "' has no stored definition",
        "For each disk, start it with the options from: varve attach DISK");
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Creates, deletes and reverts to the compute snapshots of one disk, which is offline or open in a
/// registered VM. The caller holds the family's lock.
public record ComputeService(
    Context context,
    Resolver resolver,
    VmConnector connector,
    OfflineComputeSnapshot compute,
    TakeInside takeInside,
    DeleteInside deleteInside,
    LoadInside loadInside) {

  /// @param name an unused name
  public void create(ResolvedDisk found, String name, PendingRemark remark) throws IOException {
    try {
      compute.create(found, name, remark);
    } catch (ImageInUseException e) {
      try (VmSession session = holding(found, e)) {
        LiveDisk disk = LiveDisk.of(context, session, found);
        TakeInside.requirePossible(session, name, false);
        takeInside.take(
            session,
            List.of(disk),
            name,
            false,
            remark,
            null,
            (vm, disks) -> vm.take(disks, name, false));
      }
    }
  }

  public DeleteOutcome delete(ResolvedDisk found, InternalSnapshot snapshot) throws IOException {
    DeleteOutcome outcome = deleteInImage(found, snapshot);
    new VmStates(context).sweep(found.disk().family());
    return outcome;
  }

  private DeleteOutcome deleteInImage(ResolvedDisk found, InternalSnapshot snapshot)
      throws IOException {
    try {
      return compute.delete(found, snapshot);
    } catch (ImageInUseException e) {
      try (VmSession session = holding(found, e)) {
        LiveDisk disk = LiveDisk.of(context, session, found);
        if (session.vm().inside().deletesFromAll()) {
          requireOnly(session, disk, snapshot);
        }
        return deleteInside.delete(session, disk, snapshot);
      }
    }
  }

  /// Refuses if the VM would also delete the snapshots of that name from its other disks.
  private static void requireOnly(VmSession session, LiveDisk disk, InternalSnapshot snapshot)
      throws IOException {
    for (VmDisk other : session.vm().disks()) {
      if (!other.writable() || other.equals(disk.open())) {
        continue;
      }
      try (Qcow2Layer opened = LayerFiles.openToInspect(other.file())) {
        if (opened.snapshots().list().stream().anyMatch(of -> of.name().equals(snapshot.name()))) {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "VM '%s' is running, and libvirt would delete @%s from all of its disks"
                  .formatted(session.name(), snapshot.name()),
              "To do that: varve vm delete %s@%s. Otherwise shut the VM down first."
                  .formatted(session.name(), snapshot.name()));
        }
      }
    }
  }

  /// Reverts the disk to the snapshot. If a VM is running on it, this must be its only writable
  /// disk, and the snapshot must include its memory.
  ///
  /// @param keepAs an unused name for a snapshot of the current state, or null
  public void revert(
      ResolvedDisk found, InternalSnapshot snapshot, @Nullable String keepAs, PendingRemark remark)
      throws IOException {
    try {
      if (keepAs != null) {
        compute.create(found, keepAs, remark);
      }
      DiskAddress address = DiskAddress.parse(found.address());
      new Definitions(context, connector).renewGenerationIds(List.of(found));
      compute.apply(resolver.again(found.disk().id(), address), snapshot);
    } catch (ImageInUseException e) {
      try (VmSession session = holding(found, e)) {
        load(session, LiveDisk.of(context, session, found), snapshot, keepAs, remark);
      }
    }
  }

  private void load(
      VmSession session,
      LiveDisk disk,
      InternalSnapshot snapshot,
      @Nullable String keepAs,
      PendingRemark remark)
      throws IOException {
    boolean onlyDisk = session.vm().disks().stream().filter(VmDisk::writable).count() == 1;
    if (!onlyDisk || snapshot.vmStateSize() == 0) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '%s' is running on disk '%s', and %s"
              .formatted(
                  session.name(),
                  disk.found().address(),
                  onlyDisk ? "the snapshot has no memory" : "has other disks too"),
          "Shut it down first, or revert the whole VM: varve vm revert %s@%s%s."
              .formatted(
                  session.name(),
                  snapshot.name(),
                  snapshot.vmStateSize() == 0 ? " --restart" : ""));
    }
    if (session.vm().hasGenerationId() && session.vm().stored() == null) {
      throw Machine.generationIdRefusal(session.name(), snapshot.name());
    }
    if (keepAs != null) {
      takeInside.requireSpaceForMemory(session, List.of(disk));
      takeInside.take(
          session,
          List.of(disk),
          keepAs,
          false,
          remark,
          null,
          (vm, disks) -> vm.takeWithMemory(disks, keepAs));
    }
    loadInside.load(session, List.of(disk), snapshot.name());
  }

  private VmSession holding(ResolvedDisk found, ImageInUseException e) throws IOException {
    return connector
        .search()
        .holding(found.poolDir().file(Layers.active(context, found.disk())), e);
  }
}

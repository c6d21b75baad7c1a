// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.ServedGuests;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Refuses operations that need exclusive access to a disk, and names the VM that has it open.
public record UsedDisks(
    Context context, OperationRunner operations, VmConnector connector, ServedGuests servedGuests) {

  /// @param target the snapshot that the caller wants to revert the disk to, or null
  public void requireUnused(ResolvedDisk found, @Nullable String target) throws IOException {
    LayerRow active = context.read(tx -> tx.layer(found.disk().activeLayer())).orElse(null);
    Path file = active == null ? null : found.poolDir().file(active);
    if (file == null || !Files.isRegularFile(file)) {
      return;
    }
    try (FileStorage _ = Fence.openForWriting(file, LockMode.WRITER)) {
      // Getting the lock proves that there is no other writer.
    } catch (ImageInUseException e) {
      throw refusal(found, target, e);
    }
  }

  /// Like [OperationRunner#requireNoGuest], but the error suggests commands that free the disk.
  ///
  /// @param target the snapshot that the caller wants to revert the disk to, or null
  public void requireNoGuest(ResolvedDisk found, @Nullable String target) throws IOException {
    try {
      operations.requireNoGuest(List.of(found));
    } catch (ImageInUseException e) {
      throw refusal(found, target, e);
    }
  }

  /// @param target the snapshot that the caller wants to revert the disk to, or null
  private RefusedException served(
      ResolvedDisk found, @Nullable String target, ImageInUseException e) throws IOException {
    String address = found.address();
    return new RefusedException(
        ProblemCode.VM_RUNS,
        "a client of varve serve has disk '" + address + "' open",
        target == null
            ? "Shut its VM down first. Or unplug the disk from the running guest: varve detach "
                + address
                + " --vm VM --live."
            : "Shut its VM down first, or revert all its disks and reboot it: "
                + restart(address, target)
                + ".",
        e);
  }

  /// The command that reverts the disk's VM, preceded by the one that registers it if necessary.
  private String restart(String disk, String target) throws IOException {
    for (RegisteredVm vm : connector.catalog().all()) {
      if (vm.recordedDisks().stream().anyMatch(seen -> seen.address().equals(disk))) {
        String revert = "varve vm revert " + vm.name() + "@" + target + " --restart";
        return servedGuests.isReached(vm)
            ? revert
            : ServedGuests.addAgain(vm.name()) + ". Then: " + revert;
      }
    }
    return "varve vm add NAME --libvirt DOMAIN, or --qmp SOCKET. Then: varve vm revert NAME@%s --restart"
        .formatted(target);
  }

  /// @throws ImageInUseException `e`, if no registered VM has the disk open
  RefusedException refusal(ResolvedDisk found, @Nullable String target, ImageInUseException e)
      throws IOException {
    Path file = found.poolDir().file(Layers.active(context, found.disk()));
    try (VmSession session = connector.search().holding(file, e)) {
      if (session.isServer()) {
        return served(found, target, e);
      }
      String restart =
          target != null
              ? ", or revert all its disks and reboot it: varve vm revert "
                  + session.name()
                  + "@"
                  + target
                  + " --restart"
              : "";
      return new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '" + session.name() + "' is running on disk '" + found.address() + "'",
          "Shut it down first" + restart + ".",
          e);
    }
  }
}

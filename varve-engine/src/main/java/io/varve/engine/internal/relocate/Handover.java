// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.relocate;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.FreeSpaceGuard;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Waits;
import io.varve.engine.internal.vm.Runner;
import io.varve.engine.internal.vm.VmConnector;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Switches one device of a VM to another file with the same content.
///
/// The VM decides whether that has happened: libvirt updates the stored definition together with
/// the running one, so [#settle] gets the same answer after the VM has stopped.
///
/// @param vm its name in the registry
/// @param from the file that the device has before
/// @param to a qcow2 file
public record Handover(String vm, String device, Path from, Path to) {
  private static final Duration POLL = Duration.ofMillis(100);
  private static final int POLLS_UNTIL_ENDED = 600;

  /// What recovery finds.
  public enum Outcome {
    SWITCHED,
    NOT_SWITCHED,
    /// The VM no longer exists.
    UNKNOWN
  }

  /// @throws RefusedException unless the VM has a persistent libvirt definition
  public static VmStorage storageOf(Runner runner) throws VmException {
    VmStorage storage = runner.vm().storage();
    if (storage == null || runner.vm().stored() == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has no persistent libvirt definition".formatted(runner.name()),
          "Make a transient domain persistent with virsh define. For plain QEMU, shut the VM down"
              + " and use varve disk adopt, varve disk export or varve disk move.");
    }
    return storage;
  }

  public NewLayer asLayer(UUID id) {
    return new NewLayer(new VmDisk(device, from, true), to, id);
  }

  /// Has the hypervisor copy the device into [#to], and waits until the copy is in sync. It stays
  /// in sync until [#complete] or [#settle].
  ///
  /// @param shallow see [VmStorage#startCopy]
  public void copy(Context context, Runner runner, boolean shallow) throws IOException {
    VmStorage storage = storageOf(runner);
    Path folder = LayerFiles.folderOf(to);
    Progress progress = FreeSpaceGuard.watched(context, folder, context.progress("copy " + device));
    if (VmConnector.disk(runner, from).filter(disk -> disk.device().equals(device)).isEmpty()) {
      throw new VmException(
          "%s is in use, but not as %s of VM '%s'".formatted(from, device, vm),
          "Stop the program that writes to it, then repeat the command.");
    }
    storage.startCopy(device, to, shallow);
    while (true) {
      VmStorage.Copy copy = ownCopy(storage);
      if (copy == null) {
        throw copyEnded();
      }
      progress.advance(copy.doneBytes(), copy.totalBytes());
      if (copy.ready()) {
        return;
      }
      Waits.pause(context.config(), POLL);
    }
  }

  private VmException copyEnded() {
    return new VmException(
        "the block copy of %s of VM '%s' ended early".formatted(device, vm),
        "Check that the VM is still running and that %s has free space, then repeat the command."
            .formatted(LayerFiles.folderOf(to)));
  }

  private VmStorage.@Nullable Copy ownCopy(VmStorage storage) throws VmException {
    VmStorage.Copy copy = storage.copyOf(device);
    return copy != null && copy.target().equals(to) ? copy : null;
  }

  /// Switches the device.
  ///
  /// @param copied [#copy] was called. Otherwise the VM is off, and the caller has kept it from
  ///   opening [#from] since it filled [#to]
  public void complete(Runner runner, boolean copied) throws IOException {
    if (copied) {
      VmStorage storage = storageOf(runner);
      if (ownCopy(storage) == null) {
        throw copyEnded();
      }
      storage.endCopy(device, true);
    } else {
      updateDefinition(runner);
    }
    if (!isSwitched(runner)) {
      throw new VmException(
          "VM '%s' did not switch %s to %s".formatted(vm, device, to), "Repeat the command.");
    }
  }

  /// Makes the stored definition and the managed save name [#to], without backing files.
  public void updateDefinition(Runner runner) throws VmException {
    runner.vm().moved(List.of(asLayer(PoolSite.layerOf(to).orElse(new UUID(0, 0)))));
  }

  /// Like [#updateDefinition(Runner)], unless the VM no longer exists.
  public void updateDefinition(VmConnector runners) throws IOException {
    try (Runner runner = runners.connectGuest(vm)) {
      updateDefinition(runner);
    } catch (VmGoneException _) {
      // It has no definition.
    }
  }

  private boolean isSwitched(Runner runner) throws VmException {
    return Stream.concat(
            runner.vm().disks().stream(),
            runner.vm().references().stream().map(DiskReference::disk))
        .anyMatch(disk -> disk.file().equals(to));
  }

  /// Waits for requests that an interrupted process has left with the hypervisor, cancels its block
  /// copy, and reports which file the VM has.
  public Outcome settle(Context context, VmConnector runners) throws IOException {
    try (Runner runner = runners.connectGuest(vm)) {
      if (runner.vm().state() != VmState.OFF) {
        runner.vm().recover(List.of(), false);
        cancelCopy(context, storageOf(runner));
      }
      return isSwitched(runner) ? Outcome.SWITCHED : Outcome.NOT_SWITCHED;
    } catch (VmGoneException _) {
      return Outcome.UNKNOWN;
    }
  }

  private void cancelCopy(Context context, VmStorage storage) throws VmException {
    for (int i = 0; i < POLLS_UNTIL_ENDED; i++) {
      VmStorage.Copy copy = ownCopy(storage);
      if (copy == null) {
        return;
      }
      if (copy.ending()) {
        Waits.pause(context.config(), POLL);
      } else {
        storage.endCopy(device, false);
      }
    }
    throw new VmException(
        "the block copy of %s of VM '%s' does not end".formatted(device, vm),
        "Check it with virsh blockjob, then repeat the command.");
  }
}

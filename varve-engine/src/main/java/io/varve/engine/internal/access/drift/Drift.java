// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.drift;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmDisk;
import java.nio.file.Path;

/// How a device of a VM differs from the disk that the VM is recorded with.
public record Drift(VmDisk device, ResolvedDisk disk, Drift.Kind kind) {
  public enum Kind {
    /// The device has another program's overlay on the disk's active layer.
    OVERLAY,
    /// The device has another image, which may have been written to.
    DISPLACED,
    /// The device names a former file that is gone or frozen, and so has no data of its own.
    OUTDATED,
    /// See [LayerHeaders#isRewritten].
    REWRITTEN,
    /// The active layer has internal snapshots.
    INTERNAL,
    /// The running VM has another file open than the one that is at its path now.
    UNLINKED
  }

  public Path activeFile() {
    return disk.poolDir().file(PoolDirectory.fileName(disk.disk().activeLayer()));
  }

  /// True if the guest's newest data may be outside the disk.
  public boolean isDiverted() {
    return kind == Kind.OVERLAY || kind == Kind.DISPLACED;
  }

  public String problem() {
    String name = device.device();
    return switch (kind) {
      case OVERLAY -> "another program has put the overlay %s on %s".formatted(device.file(), name);
      case DISPLACED ->
          "%s is %s instead of disk %s".formatted(name, device.file(), disk.address());
      case OUTDATED -> "%s names the former file %s".formatted(name, device.file());
      case REWRITTEN -> "another program has changed the backing chain of " + name;
      case INTERNAL -> name + " has internal snapshots";
      case UNLINKED ->
          "the file of %s was replaced while the VM runs, so the pool lacks its writes since"
              .formatted(name);
    };
  }

  public String cure(String vm) {
    String takeIn = "varve vm take-in " + vm;
    return switch (kind) {
      case OVERLAY -> "If a backup script made it, wait for that. Otherwise: " + takeIn;
      case OUTDATED -> "Correct its definition: varve vm define " + vm;
      case DISPLACED, REWRITTEN, INTERNAL ->
          "Continue with the VM's current data, and keep the earlier states: " + takeIn;
      case UNLINKED ->
          "Do not shut it down. Save its data with 'virsh blockcopy DOMAIN %s NEW-FILE --transient-job --wait --pivot', and then run: %s"
              .formatted(device.device(), takeIn);
    };
  }

  public BusyException refusal(String vm) {
    return new BusyException(
        ProblemCode.CONFLICT, "VM '%s': %s".formatted(vm, problem()), cure(vm));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The empty mirror of a domain without disks, on the device [VmBackup#NO_DISK].
///
/// Schedules, replicas and backups belong to disks, and a VM's definition and firmware state to
/// their snapshots. This mirror gives such a domain all of that. It counts as a medium, so it is
/// dropped without a finding once the domain has a disk.
public final class Placeholder {
  /// Stands for the image that it does not have.
  public static final Path IMAGE = Path.of("/dev/null");

  static final VmBackup.Source SOURCE =
      new VmBackup.Source(VmBackup.NO_DISK, "no disk", VmBackup.Kind.MEDIUM, false, false, null);

  /// The token of a pull that has read no drive.
  static final String TOKEN = "no-disk";

  /// Its contents.
  static final VmBackup.Image EMPTY =
      new VmBackup.Image() {
        @Override
        public long size() {
          return VmBackup.BLOCK;
        }

        @Override
        public BitSet data(long offset, long length) {
          return new BitSet();
        }

        @Override
        public BitSet changed(long offset, long length) {
          return new BitSet();
        }

        @Override
        public void read(long offset, ByteBuffer target) {
          target.put(new byte[target.remaining()]);
        }
      };

  private Placeholder() {}

  public static boolean is(String device) {
    return device.equals(VmBackup.NO_DISK);
  }

  /// True if a VM had no disks at its last pull.
  public static boolean belongsTo(Context context, RegisteredVm vm) {
    return vm.isMirrored() && new VmMembership(context).mirrors(vm).containsKey(VmBackup.NO_DISK);
  }

  /// The devices that the domain really has.
  static List<String> others(Collection<String> devices) {
    return devices.stream().filter(device -> !is(device)).toList();
  }

  /// @param action what needs a disk, as in `cloned`
  public static RefusedException refusal(String vm, String action) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' has no disks, so it cannot be %s".formatted(vm, action),
        "To restore its definition and firmware state: varve vm revert %s@SNAPSHOT, or varve vm restore SOURCE/%1$s --pool POOL"
            .formatted(vm));
  }

  /// A reading without drives, which needs no job in the hypervisor.
  static VmBackup.Reading read(RunningVm vm, VmBackup.Workspace workspace) throws IOException {
    boolean off = vm.state() == VmState.OFF && vm.managedSave() == null;
    workspace.atInstant();
    return new VmBackup.Reading() {
      @Override
      public VmBackup.Image image(String device) {
        throw new IllegalArgumentException("there is no drive " + device);
      }

      @Override
      public Consistency consistency() {
        return off ? Consistency.OFF : Consistency.CRASH;
      }

      @Override
      public void verify() {}

      @Override
      public @Nullable String token() {
        return TOKEN;
      }

      @Override
      public List<String> notes() {
        return List.of();
      }

      @Override
      public void close() {}
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.HiddenPools;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import java.nio.file.Path;
import java.util.List;

/// Removes information about [HiddenPools] from the view of a VM.
public final class VmRedaction {
  private VmRedaction() {}

  /// A restricted view cannot distinguish a file of a hidden pool from any other, so it shows only
  /// the device of each disk outside its pools.
  public static VmView redact(Context context, VmView vm) {
    if (!context.rows().isRestricted()) {
      return vm;
    }
    List<VmDiskView> disks =
        vm.disks().stream()
            .map(disk ->
                disk.disk() != null
                    ? disk
                    : new VmDiskView(disk.device(), Path.of(HiddenPools.PLACEHOLDER), null))
            .toList();
    List<ExcludedDisk> excluded =
        vm.excluded().stream()
            .map(disk ->
                new ExcludedDisk(
                    disk.device(),
                    HiddenPools.PLACEHOLDER,
                    disk.writable(),
                    disk.attached(),
                    disk.kind()))
            .toList();
    // The address of a VM without a hypervisor lists its disks.
    boolean listsOthers =
        ServerAddress.is(vm.address())
            && ServerAddress.disks(vm.address()).stream()
                .anyMatch(disk -> HiddenPools.hides(context, disk));
    String address =
        listsOthers
            ? ServerAddress.server(vm.address()) + "#" + HiddenPools.PLACEHOLDER
            : vm.address();
    return new VmView(
        vm.name(),
        address,
        vm.status(),
        vm.program(),
        disks,
        vm.snapshots(),
        vm.problem(),
        vm.cure(),
        excluded);
  }
}

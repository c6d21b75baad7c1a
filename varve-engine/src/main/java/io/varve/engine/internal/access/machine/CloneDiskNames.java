// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

/// Derives the disk names of a VM clone from those of the original.
public final class CloneDiskNames {
  private CloneDiskNames() {}

  /// The disk `shop-logs` of the VM `shop` becomes `test-logs` of `test`; other names get a prefix.
  public static String of(String vm, String disk, String clone) {
    return disk.equals(vm) || disk.startsWith(vm + "-")
        ? clone + disk.substring(vm.length())
        : clone + "-" + disk;
  }
}

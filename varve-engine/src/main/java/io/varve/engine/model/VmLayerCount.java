// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// How close a disk is to the limit that libvirt sets on backing chains. While a VM runs, libvirt
/// counts every layer that the disk has had since the VM started, including merged ones.
///
/// @param disk its address, with the pool
/// @param counted layers that libvirt counts now
/// @param depth layers that the disk has, which is the count after the VM's next start
/// @param limit libvirt takes no snapshot once `counted` has reached this, and does not start a VM
///   with a greater `depth`
/// @param safe less than `limit` if this host's libvirt has the bug that keeps a VM with more
///   layers from starting, and stops a running one when its daemon restarts
public record VmLayerCount(String vm, String disk, int counted, int depth, int limit, int safe) {
  /// Snapshots that can still be taken without restarting the VM or merging layers.
  public int snapshotsLeft() {
    return Math.max(0, limit - counted);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import java.nio.file.Path;

/// Moves VMs and disks into, out of and between virtual pools. A libvirt VM may be running.
///
/// Each call is journaled. If it fails or is killed, every disk is complete in its old place or in
/// its new one, and repeating the call does the rest. Other operations on the disks wait until it
/// returns.
///
/// Thread-safe.
public interface Relocations {
  /// Registers a libvirt VM, and moves its disks with their snapshots into a pool.
  ///
  /// @throws RefusedException if a disk is encrypted or damaged, or if none can be adopted
  Relocation adopt(VmAdoptSpec spec);

  /// Gives each disk of a libvirt VM a standalone qcow2 file, and unregisters the VM. The disks and
  /// their snapshots stay in their pools.
  ///
  /// @param directory for the files, outside all pools
  Relocation release(String vm, Path directory, boolean dryRun);

  /// Moves a disk to another pool, with its snapshots and everything that is recorded about them.
  ///
  /// @param withClones also move the disks that share layers with it, instead of refusing
  /// @throws RefusedException if it is served, or its VM runs without libvirt
  /// @throws BusyException if it has an unfinished job
  Relocation moveDisk(DiskAddress disk, String pool, boolean withClones, boolean dryRun);

  /// Like [#moveDisk], for all disks of a VM that are in pools.
  Relocation moveVm(String vm, String pool, boolean withClones, boolean dryRun);
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Protects libvirt VMs whose disks stay where they are. Each snapshot of such a VM first pulls its
/// disks into *mirrors*, which are read-only disks in a pool (ADR 62). Every method may be called
/// from any thread and throws [io.varve.engine.VarveException].
public interface Mirrors {
  /// @param pool of the first mirrors; later ones join the others
  /// @param exclude the devices that get no mirror
  /// @param bitmaps read only the changes of qcow2 disks, if possible
  /// @param plain encrypted disks may have unencrypted mirrors
  record Settings(String pool, List<String> exclude, boolean bitmaps, boolean plain) {}

  /// A libvirt domain.
  ///
  /// @param vm its registered name, or null
  /// @param inPools a virtual pool has one of its disks
  /// @param drill it was restored beside its original
  /// @param manager the tool that appears to own it, such as `Vagrant`, or null
  record Domain(
      String address,
      String uuid,
      String name,
      @Nullable String vm,
      boolean persistent,
      boolean hasDisks,
      boolean inPools,
      boolean drill,
      @Nullable String manager) {}

  /// @param mirror its address
  record Disk(String device, String source, String mirror, long size, boolean supportsBitmap) {}

  record Plan(String vm, List<Disk> disks) {}

  /// Empty unless the VM is registered and has mirrors.
  Optional<Settings> settings(String vm);

  /// Empty if there is no such domain.
  Optional<Domain> domain(String address);

  /// The addresses of all domains of a hypervisor, by UUID.
  ///
  /// @param address of any domain there, which need not exist
  Map<String, String> domains(String address);

  /// Registers a domain if necessary, stores the settings and creates empty mirrors. Idempotent.
  ///
  /// @param successorOf a VM with mirrors whose domain is gone, and whose history this one
  ///   continues; or null
  Plan enable(String address, @Nullable String successorOf, Settings settings, boolean dryRun);

  /// Removes Varve's bitmaps, checkpoints and job from the domain, and turns bitmaps off.
  void cleanUp(String vm);
}

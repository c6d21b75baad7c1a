// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.List;

/// What upkeep does for a VM: its schedule, its replication and backups, and its boot tests.
public interface VmProtection {
  /// Names each part, as in `replication to vault`. Empty if there is none.
  ///
  /// @param disks also name the schedules and the replication of these disks
  List<String> parts(String vm, List<ResolvedDisk> disks) throws IOException;

  /// Where this home replicates the VM as a whole.
  List<String> destinations(String vm) throws IOException;

  /// Adds one of the [#destinations]. Idempotent.
  void follow(String vm, String destination) throws IOException;

  /// Ends all [#parts] except the VM's schedule, which ends with its record. It releases the
  /// replicas' holds, and deletes no snapshot, replica or backup. The caller must hold no lock on a
  /// disk. Idempotent.
  void end(String vm, List<ResolvedDisk> disks) throws IOException;

  /// The [#parts] that [#endReplication] keeps.
  List<String> keptParts(String vm) throws IOException;

  /// Like [#end], but the VM keeps its boot tests and its backups to repositories.
  void endReplication(String vm, List<ResolvedDisk> disks) throws IOException;

  /// Lets a disk continue the backups of the one whose place it takes in a VM. Idempotent.
  void passOn(String vm, ResolvedDisk from, ResolvedDisk to) throws IOException;

  /// Ends the replication of a disk that leaves a VM, unless another VM has it. Its replicas and
  /// backups stay. Idempotent.
  void release(String vm, ResolvedDisk disk) throws IOException;

  /// Unregisters a VM. If it has any [#parts], it becomes one of the [RemovedVms].
  void unregister(String vm) throws IOException;

  /// Call it after a VM was registered and has joined its rows.
  void resume(String vm) throws IOException;
}

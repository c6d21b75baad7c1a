// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.model.Consistency;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The saved state of a VM snapshot, apart from its disks.
///
/// @param vm the VM's name when the snapshot was taken
/// @param name the snapshot's name then; [ReplicaSnapshot#name] follows renames
/// @param program the hypervisor and its version; null if unknown
/// @param disks in the VM's order
/// @param missingDisks the device names of the VM's other disks, which the replica lacks
/// @param files sizes by name: [#DEFINITION], [#MEMORY], and [#FILE] followed by `uefi-vars` or
///   `tpm-…`
/// @param vmId the VM's permanent id; null if it was not recorded
public record ReplicaState(
    UUID id,
    String vm,
    String name,
    Instant taken,
    Consistency asked,
    Consistency reached,
    @Nullable String program,
    List<Member> disks,
    List<String> missingDisks,
    Map<String, Long> files,
    @Nullable UUID vmId) {
  public static final String DEFINITION = "definition";
  public static final String MEMORY = "memory";
  public static final String FILE = "file-";

  /// The definition to boot with, if [#DEFINITION] is the live one that saved memory needs. Older
  /// peers transfer it as a file of the VM.
  public static final String BOOT_DEFINITION = FILE + "boot-definition";

  /// The largest definition that a replica may have.
  public static final long MAX_DEFINITION_BYTES = 10L << 20;

  /// The largest other file, except [#MEMORY]. The UEFI variables of an Arm guest have 64 MiB, and
  /// a little more as a qcow2 image.
  public static final long MAX_FILE_BYTES = 256L << 20;

  /// The [#vmId] of a state that a copy has inherited. Its definition has the original's UUID and
  /// MAC addresses. All copies share this value, so it identifies no VM.
  public static final UUID INHERITED = new UUID(0, 0);

  /// @param disk a [ReplicaDisk#name]
  /// @param snapshot a [ReplicaSnapshot#id]
  /// @param device its name in the VM, such as `vda`; empty if unknown
  public record Member(String disk, UUID snapshot, String device) {}

  public boolean contains(UUID snapshot) {
    return disks.stream().anyMatch(member -> member.snapshot().equals(snapshot));
  }

  public ReplicaState withTaken(Instant changed) {
    return new ReplicaState(
        id, vm, name, changed, asked, reached, program, disks, missingDisks, files, vmId);
  }

  /// The same state for a copy of its VM, whose replicas must not pass for the original's.
  public ReplicaState inheritedBy(String copy) {
    return new ReplicaState(
        id, copy, name, taken, asked, reached, program, disks, missingDisks, files, INHERITED);
  }
}

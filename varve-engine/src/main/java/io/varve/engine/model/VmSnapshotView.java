// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A snapshot of a VM, which may be incomplete.
///
/// @param name of the snapshot on each disk
/// @param created when it was taken
/// @param asked the requested consistency level; null if the disks were snapshotted individually
/// @param reached the consistency level achieved; null in the same case
/// @param memoryBytes the size of the saved guest memory; 0 if there is none
/// @param files the VM's other saved files, such as `uefi-vars`
/// @param program the hypervisor at that time; null if it was not recorded
/// @param problem why the whole VM cannot be reverted to it, or null
/// @param parent name of the nearest ancestor that all disks have, or null for none
/// @param current true if it is the VM's current snapshot
/// @param excluded addresses of the VM's current disks that are not part of it
/// @param detached addresses of disks that are part of it, and that the VM no longer has
/// @param kind null if it has a `problem`, or if the kind differs between its disks
/// @param group the VMs that got it at one instant, by their names at that time; empty for one VM
/// @param ids the id of its snapshot on each disk that has one, by the disk's address
public record VmSnapshotView(
    String name,
    Instant created,
    @Nullable Consistency asked,
    @Nullable Consistency reached,
    long memoryBytes,
    List<String> files,
    @Nullable String program,
    @Nullable String problem,
    @Nullable String parent,
    boolean current,
    List<String> excluded,
    List<String> detached,
    @Nullable SnapshotKind kind,
    List<String> group,
    Map<String, UUID> ids) {
  public VmSnapshotView(
      String name,
      Instant created,
      @Nullable Consistency asked,
      @Nullable Consistency reached,
      long memoryBytes,
      List<String> files,
      @Nullable String program,
      @Nullable String problem,
      @Nullable String parent,
      boolean current) {
    this(
        name,
        created,
        asked,
        reached,
        memoryBytes,
        files,
        program,
        problem,
        parent,
        current,
        List.of(),
        List.of(),
        null,
        List.of(),
        Map.of());
  }

  /// Returns a copy with its position in the snapshot tree.
  public VmSnapshotView on(@Nullable String below, boolean here) {
    return new VmSnapshotView(
        name,
        created,
        asked,
        reached,
        memoryBytes,
        files,
        program,
        problem,
        below,
        here,
        excluded,
        detached,
        kind,
        group,
        ids);
  }

  /// Returns a copy for a VM whose disks have changed since.
  public VmSnapshotView withDisks(List<String> notInIt, List<String> notInVm) {
    return new VmSnapshotView(
        name,
        created,
        asked,
        reached,
        memoryBytes,
        files,
        program,
        problem,
        parent,
        current,
        notInIt,
        notInVm,
        kind,
        group,
        ids);
  }

  /// Returns a copy with the kind that it has on its disks.
  public VmSnapshotView withKind(@Nullable SnapshotKind found) {
    return new VmSnapshotView(
        name,
        created,
        asked,
        reached,
        memoryBytes,
        files,
        program,
        problem,
        parent,
        current,
        excluded,
        detached,
        found,
        group,
        ids);
  }

  /// Returns a copy that is part of a group snapshot of these VMs.
  public VmSnapshotView withGroup(List<String> vms) {
    return new VmSnapshotView(
        name,
        created,
        asked,
        reached,
        memoryBytes,
        files,
        program,
        problem,
        parent,
        current,
        excluded,
        detached,
        kind,
        vms,
        ids);
  }

  /// Returns a copy with the ids of its disks' snapshots.
  public VmSnapshotView withIds(Map<String, UUID> byDisk) {
    return new VmSnapshotView(
        name,
        created,
        asked,
        reached,
        memoryBytes,
        files,
        program,
        problem,
        parent,
        current,
        excluded,
        detached,
        kind,
        group,
        byDisk);
  }
}

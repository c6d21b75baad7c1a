// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A state that a VM can go back to, or could.
///
/// @param name of the snapshot on each disk
/// @param created when it was taken
/// @param asked what it was to reach; null where its disks were snapshotted one by one
/// @param reached what the guest finds in it; null likewise
/// @param memoryBytes that the guest's memory takes in the pool; 0 if it was not kept
/// @param files of the VM that are kept beside its disks, such as `uefi-vars`
/// @param program what ran the VM then; null where nobody noted it
/// @param problem why the VM cannot go back to it as a whole, or null
/// @param parent name of the newest state beneath it that all disks have, or null for none
/// @param current true if the VM stands on it ("you are here")
/// @param excluded addresses of the VM's current disks that are not part of it
/// @param detached addresses of disks that are part of it, and that the VM no longer has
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
    List<String> detached) {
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
        List.of());
  }

  /// The same at its place in the tree of states.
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
        detached);
  }

  /// The same for a VM whose disks have changed since.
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
        notInVm);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import java.util.List;

/// A snapshot of all disks of a VM.
///
/// @param disks the snapshot of each disk
/// @param left devices of the VM that lie in no pool, and have no snapshot
/// @param reached what the guest finds in it
/// @param pause how long the guest stood, as far as its program tells
/// @param troubles what failed and left the snapshot as it is, a sentence each
/// @param excluded the disks in `left`, with their sources
public record VmSnapshotOutcome(
    String vm,
    String name,
    List<SnapshotView> disks,
    List<String> left,
    Consistency reached,
    Duration pause,
    List<String> troubles,
    List<ExcludedDisk> excluded) {
  public VmSnapshotOutcome(
      String vm,
      String name,
      List<SnapshotView> disks,
      List<String> left,
      Consistency reached,
      Duration pause,
      List<String> troubles) {
    this(vm, name, disks, left, reached, pause, troubles, List.of());
  }
}

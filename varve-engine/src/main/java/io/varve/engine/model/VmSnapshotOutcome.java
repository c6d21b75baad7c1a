// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import java.util.List;

/// A snapshot of all disks of a VM.
///
/// @param disks the snapshot of each disk
/// @param left the VM's devices that were left out
/// @param reached the consistency level achieved
/// @param pause how long the guest was paused, according to the hypervisor
/// @param troubles failures that did not prevent the snapshot, one sentence each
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

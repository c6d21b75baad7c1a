// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// A VM as it is now.
///
/// @param address how it is reached
/// @param disks of one that cannot be reached those in pools that it had last
/// @param program what runs it, with its version; null if it cannot be reached
/// @param snapshots that all of its disks in pools have, the oldest first, and what is left of
///   others
/// @param problem why it cannot be reached, or which change of it is not finished; null for none
/// @param cure what the user can do about that; null where there is nothing to do
/// @param excluded its disks that snapshots and reverts of the VM leave out
public record VmView(
    String name,
    String address,
    VmStatus status,
    @Nullable String program,
    List<VmDiskView> disks,
    List<VmSnapshotView> snapshots,
    @Nullable String problem,
    @Nullable String cure,
    List<ExcludedDisk> excluded) {
  public VmView(
      String name,
      String address,
      VmStatus status,
      @Nullable String program,
      List<VmDiskView> disks,
      List<VmSnapshotView> snapshots,
      @Nullable String problem,
      @Nullable String cure) {
    this(name, address, status, program, disks, snapshots, problem, cure, List.of());
  }

  public VmView withStatus(VmStatus other) {
    return new VmView(name, address, other, program, disks, snapshots, problem, cure, excluded);
  }

  public VmView withProblem(String sentence) {
    return new VmView(name, address, status, program, disks, snapshots, sentence, null, excluded);
  }

  public VmView withExcluded(List<ExcludedDisk> others) {
    return new VmView(name, address, status, program, disks, snapshots, problem, cure, others);
  }
}

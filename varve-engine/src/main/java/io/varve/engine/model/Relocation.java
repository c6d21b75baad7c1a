// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// The result of an adoption, a release or a move, or of its dry run.
///
/// @param vm null if a disk was moved by itself
/// @param done false for a dry run
/// @param disks empty if there was nothing left to do
/// @param excluded the VM's devices that stay as they are
/// @param notes what was left out or left behind, as sentences
public record Relocation(
    @Nullable String vm,
    boolean done,
    List<Disk> disks,
    List<ExcludedDisk> excluded,
    List<String> notes) {
  /// One disk.
  ///
  /// @param device null if no registered VM has the disk
  /// @param from a file or a disk address
  /// @param to a file or a disk address
  /// @param snapshots that it has at its destination
  /// @param copyBytes an estimate of the data to copy; 0 if its files are only renamed
  /// @param blockCopy the hypervisor copies the file that the running VM writes to
  public record Disk(
      @Nullable String device,
      String from,
      String to,
      List<String> snapshots,
      long copyBytes,
      boolean blockCopy) {}
}

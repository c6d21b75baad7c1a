// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import java.time.Instant;
import java.util.List;

/// Follows what other programs have done to the disks and the definition of a libvirt VM. Every
/// method may be called from any thread and throws [io.varve.engine.VarveException].
public interface VmIntakes {
  /// A snapshot that an intake creates.
  ///
  /// @param source its name in libvirt or inside an image; empty for the state that a displaced
  ///   disk had
  /// @param disks their addresses
  record Snapshot(String source, String name, Instant taken, boolean memory, List<String> disks) {}

  /// @param changes what other programs have done; empty if there is nothing to take in
  /// @param losses what libvirt's snapshots have and Varve's would lack
  record Result(
      List<String> changes, List<Snapshot> snapshots, List<String> losses, List<String> notes) {}

  enum Mode {
    DRY_RUN,
    /// Refuses if there are [Result#losses].
    LOSSLESS,
    ALLOW_LOSS,
    /// Does nothing unless all changes are recorded snapshots that nobody uses, without losses.
    AUTOMATIC
  }

  /// Makes the VM's disks have its current data and libvirt's snapshots. A repeated call completes
  /// an interrupted one.
  Result takeIn(String vm, Mode mode);

  /// Points a stored definition that names gone or frozen files at the VM's disks, and updates the
  /// hook's record. Returns a sentence for each correction.
  List<String> correctDefinition(String vm);

  boolean isAutomatic(String vm);

  /// Sets whether upkeep takes libvirt's snapshots in.
  void setAutomatic(String vm, boolean on);
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.Map;

/// The definition in a snapshot, for a revert or a clone.
///
/// @param text as [RunningVm#bootDefinition] or [RunningVm#definition] returned it
/// @param disks the active layer of each disk in a pool, by its device in `text`
public record SnapshotDefinition(String text, Map<String, Path> disks, Trust trust) {
  /// Which parts of a definition may be used. Those that the VM has now always may.
  public enum Trust {
    /// Like [#FOREIGN], for a caller who is no administrator. The VM also gets no other network
    /// connection, and loses no confinement.
    RESTRICTED,
    /// Those on the driver's allow-list, because another host may have written it.
    FOREIGN,
    /// All, because this host has stored it. What a restore has withheld from it stays withheld.
    LOCAL,
    /// All, because the user trusts it.
    FULL;

    public boolean skipsAllowList() {
      return this == LOCAL || this == FULL;
    }
  }

  public SnapshotDefinition {
    disks = Map.copyOf(disks);
  }
}

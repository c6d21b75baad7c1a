// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.util.List;
import java.util.SequencedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Which snapshot each disk of a clone returns to.
///
/// @param targets by disk, in the VM's order
/// @param others the disks that stay as they are
/// @param moves the clone gets another version
/// @param preparation the settings of the preparation that this version needs; null for none
record ResetPlan(
    SequencedMap<ResolvedDisk, Target> targets,
    List<ResolvedDisk> others,
    boolean moves,
    @Nullable String preparation) {

  /// @param version the layer of the template's snapshot
  record Target(SnapshotRow snapshot, UUID version) {}

  List<ResolvedDisk> disks() {
    return List.copyOf(targets.keySet());
  }
}

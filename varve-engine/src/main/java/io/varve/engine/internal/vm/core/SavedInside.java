// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// A compute snapshot that all disks of a VM have.
///
/// @param disks the one whose image has the memory comes first
/// @param memoryBytes 0 if no memory was saved, or the disks' snapshots were taken at different
///   times
record SavedInside(String name, List<ResolvedDisk> disks, long memoryBytes) {
  /// @throws io.varve.engine.NotFoundException if a disk lacks it
  static SavedInside of(Context context, List<ResolvedDisk> disks, String name) throws IOException {
    List<ResolvedDisk> ordered = new ArrayList<>();
    Set<Instant> instants = new HashSet<>();
    long memory = 0;
    for (ResolvedDisk disk : disks) {
      DiskAddress address = DiskAddress.parse(disk.address()).at(name);
      try (Qcow2Layer layer =
          LayerFiles.openToInspect(disk.poolDir().file(Layers.active(context, disk.disk())))) {
        InternalSnapshot entry = ComputeSnapshots.find(layer, name, address);
        instants.add(entry.takenAt());
        memory += entry.vmStateSize();
        ordered.add(entry.vmStateSize() > 0 ? 0 : ordered.size(), disk);
      }
    }
    return new SavedInside(name, ordered, instants.size() == 1 ? memory : 0);
  }
}

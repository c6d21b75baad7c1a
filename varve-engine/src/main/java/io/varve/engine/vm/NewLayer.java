// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.internal.store.pool.PoolFile;
import java.nio.file.Path;
import java.util.UUID;

/// The next active layer of a VM's disk.
///
/// @param disk the disk as [RunningVm#disks()] returned it
/// @param file the layer, in the same directory as its backing files
/// @param id the layer's id; a driver derives the names of the objects that it adds to the VM from
///   it, so that recovery can find them
public record NewLayer(VmDisk disk, Path file, UUID id) {
  /// The name of the layer's pool, for messages; `POOL` if it is unknown.
  public String pool() {
    return PoolFile.nameAround(file);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.BackingReference;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// One file of a chain to adopt.
///
/// @param source its original path
/// @param layer its new layer ID
/// @param parent its backing layer's ID, or null
/// @param disk the index of its disk
/// @param snapshot its snapshot name, or null for an active layer
/// @param snapshotId its snapshot ID, or null for an active layer
/// @param backing the original backing file name, or null
/// @param format the original backing format, or null
/// @param mode the original permissions, such as `rw-r--r--`
/// @param size the virtual size
record AdoptedFile(
    Path source,
    UUID layer,
    @Nullable UUID parent,
    long disk,
    @Nullable String snapshot,
    @Nullable UUID snapshotId,
    @Nullable String backing,
    @Nullable String format,
    String mode,
    long size) {

  Path target(PoolDirectory poolDir) {
    return poolDir.file(PoolDirectory.fileName(layer));
  }

  /// The original backing reference.
  @Nullable BackingReference base() {
    return backing == null ? null : new BackingReference(backing, format);
  }
}

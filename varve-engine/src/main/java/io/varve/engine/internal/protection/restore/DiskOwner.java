// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The VM whose disks an [ExistingDisks] restore writes.
interface DiskOwner {
  /// Null if no registered VM has the disks.
  @Nullable String name();

  /// Null if there is no domain to change.
  @Nullable String address();

  /// All disks that it has now, including those that are not restored.
  List<DiskAddress> disks();

  /// False for a disk that the restore has created.
  boolean had(ResolvedDisk disk);

  /// Refuses unless nothing writes to the disks.
  void requireOff() throws IOException;
}

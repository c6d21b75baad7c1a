// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.util.List;

/// Runs the jobs that must precede a snapshot.
@FunctionalInterface
public interface BeforeSnapshot {
  /// The caller holds no lock.
  ///
  /// @return true if the disks may have new active layers
  boolean prepare(List<ResolvedDisk> disks);
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.job;

import io.varve.engine.internal.tree.ResolvedDisk;
import java.util.List;

/// Runs the jobs that must precede a snapshot.
@FunctionalInterface
public interface BeforeSnapshot {
  /// The caller holds no lock.
  ///
  /// @return true if the disks may have new active layers
  boolean prepare(List<ResolvedDisk> disks);
}

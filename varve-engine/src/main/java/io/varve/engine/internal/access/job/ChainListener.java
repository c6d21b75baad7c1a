// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.util.Set;
import java.util.UUID;

/// Is called around each job, which may change the backing chains of a family.

public interface ChainListener {
  /// Called before a job deletes layers of this family.
  ///
  /// @param unaffected see [JobKind#unaffectedDisks]
  /// @throws io.varve.engine.BusyException if a VM might not start afterwards
  void prepare(PoolDirectory poolDir, UUID family, Set<UUID> unaffected) throws IOException;

  /// Called after the job has succeeded.
  void merged(PoolDirectory poolDir, UUID family, Set<UUID> unaffected) throws IOException;
}

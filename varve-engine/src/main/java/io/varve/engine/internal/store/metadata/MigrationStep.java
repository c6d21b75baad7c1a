// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;

/// One feature's part of the migration to pool format 3.
///
/// Steps run after older programs have been locked out of the pool, and before any other change to
/// it. They run outside a transaction and may use transactions and family locks. A step that throws
/// or is killed runs again on the next use of the pool, so it must be idempotent: commit the new
/// rows first, then delete the old files.
public interface MigrationStep {
  /// Identifies the step in messages and to the step hook.
  String name();

  /// Converts files in the pool. Runs until it has succeeded once, from any home.
  default void migratePool(Context context, PoolDirectory poolDir) throws IOException {}

  /// Converts this home's files about the pool. Runs after all pool steps, when a home first uses
  /// the pool in format 3. It may run again later, and in a home that has no old files.
  default void migrateHome(Context context, PoolDirectory poolDir) throws IOException {}
}

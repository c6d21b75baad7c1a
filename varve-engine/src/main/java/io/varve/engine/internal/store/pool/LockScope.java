// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import java.util.UUID;

/// The resource that a lock protects. Its name is the prefix of its holder's work folder.
///
/// @param exclusive whether the holder may change files
record LockScope(String name, boolean exclusive) {
  static final String JOB = "job-";
  private static final String FAMILY = "family-";

  static final LockScope POOL = new LockScope("pool", true);
  static final LockScope MIGRATION = new LockScope("migration", true);
  static final LockScope LOG = new LockScope("log", true);

  static LockScope family(UUID family, boolean exclusive) {
    return new LockScope(FAMILY + family, exclusive);
  }

  static LockScope job(UUID job) {
    return new LockScope(JOB + job, true);
  }

  /// Returns true if the holder may change the files of this family.
  boolean covers(UUID family) {
    return equals(POOL) || equals(family(family, true));
  }

  /// Returns true if this lock and the exclusive lock of that name cannot be held together.
  boolean excludes(String other) {
    return name.equals(other)
        || (equals(POOL) && other.startsWith(FAMILY))
        || (name.startsWith(FAMILY) && other.equals(POOL.name));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// An operation of several idempotent steps. Its intent is journaled before it touches a file, and
/// its last transaction deletes the intent.
public interface JournaledOperation {
  /// The name that the journal stores.
  String name();

  /// True if it creates a new family. No other operation locks that family, so the next one that
  /// creates something in the pool recovers it.
  default boolean makesFamily() {
    return false;
  }

  /// True if its arguments name files outside the pool.
  default boolean reachesOut() {
    return false;
  }

  /// True if its recovery runs other operations, whose locks cannot be taken under the lock of the
  /// whole pool.
  default boolean locksOtherFamilies() {
    return false;
  }

  /// True if the recovery of one disk is followed by that of the operation's other disks, so that a
  /// VM cannot start with only some of them changed.
  default boolean recoversAllDisks() {
    return false;
  }

  /// True if recovery waits for a command that names its `disk` or `vm`.
  default boolean waitsForItsOwn() {
    return false;
  }

  /// What a read-only command reports about an interrupted run; null for the general text.
  default @Nullable VarveException interrupted(UUID family) throws IOException {
    return null;
  }

  /// Inspects the files, completes the operation or rolls it back, and deletes the intent. Runs
  /// under the family's lock, and may itself be interrupted and repeated.
  ///
  /// @param crashed true if the operation's process died or lost its lock. False if it failed or
  ///   was cancelled; a rollback is then preferred if both are possible
  void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException;
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.engine.shared.Migration;
import io.varve.engine.vm.GuestPhase;
import org.jspecify.annotations.Nullable;

/// How to end a migration that nobody is directing, by where its guest is.
enum Outcome {
  FINISH,
  ABORT,
  WAIT;

  /// @param here the guest's phase on the source; null if unknown
  /// @param there its phase on the target; null if unknown
  static Outcome of(Migration migration, @Nullable GuestPhase here, @Nullable GuestPhase there) {
    boolean managed = migration.mode() == Migration.Mode.MANAGED;
    if (here == GuestPhase.MIGRATING) {
      return WAIT;
    }
    if (migration.arrived()) {
      return FINISH;
    }
    // Varve's own transfer has ended. Another program may not have started its transfer yet.
    if (here == GuestPhase.RUNNING && managed) {
      return ABORT;
    }
    if (there == null) {
      return WAIT;
    }
    if (there == GuestPhase.OFF || there == GuestPhase.DEPARTED) {
      return ABORT;
    }
    return there.isResident() && here != GuestPhase.RUNNING ? FINISH : WAIT;
  }
}

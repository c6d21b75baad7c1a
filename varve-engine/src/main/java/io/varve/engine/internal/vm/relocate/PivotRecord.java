// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.catalog.IntentRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The progress of one [Handover], stored in the intents of its family so that it ends with them.
/// The caller holds the family's lock.
///
/// @param key distinguishes the devices of one operation
record PivotRecord(Context context, PoolDirectory poolDir, UUID family, String key) {
  /// The journal stores these names.
  enum Phase {
    /// The guest has only used the old file. Earlier releases recorded nothing.
    COPYING,
    /// QEMU may use either file, and the guest must stay paused.
    PIVOTING,
    /// The guest may have written to the new file alone.
    SWITCHED
  }

  Phase phase() {
    String stored = value(".phase");
    return stored == null ? Phase.COPYING : Phase.valueOf(stored);
  }

  /// True if the handover has paused the guest, or was about to, and has yet to resume it.
  boolean owesResume() {
    return Boolean.parseBoolean(value(".resume"));
  }

  void store(Phase phase, boolean owesResume) {
    FamilyRows.only(context, poolDir)
        .write(tx -> {
          for (IntentRow row : tx.intents(poolDir.row().id(), family)) {
            Args args =
                Args.decode(row.args())
                    .with(key + ".phase", phase)
                    .with(key + ".resume", owesResume);
            tx.deleteIntent(row.id());
            tx.insert(row.withArgs(args.encode()));
          }
        });
  }

  private @Nullable String value(String suffix) {
    return context.read(tx -> tx.intents(poolDir.row().id(), family)).stream()
        .map(row -> Args.decode(row.args()).textOrNull(key + suffix))
        .filter(Objects::nonNull)
        .findFirst()
        .orElse(null);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Operation;
import io.varve.api.Permission;

/// The operations on snapshots of single disks.
public final class SnapshotOperations {
  private static final String SNAPSHOT = "/pools/{pool}/disks/{disk}/snapshots/{snapshot}";

  public static final Operation<HoldSnapshot, Hold> HOLD =
      Operation.put("holdSnapshot", SNAPSHOT + "/hold", HoldSnapshot.class)
          .requires(Permission.OPERATE, "Protects a snapshot from deletion")
          .returns(Hold.class);

  private SnapshotOperations() {}
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.internal.diff.ReceiveSnapshot;
import io.varve.engine.internal.diff.StreamDependencies;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.merge.Reaper;
import io.varve.engine.internal.open.Sources;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.snapshot.ReplicaHolds;
import io.varve.engine.internal.snapshot.storage.RevertDisk;
import io.varve.engine.internal.space.SnapshotViews;
import io.varve.engine.internal.tree.Resolver;

/// The lower-level services that a transfer depends on.
public record ReplicationDependencies(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    Sources sources,
    SnapshotViews snapshotViews,
    RevertDisk revert,
    Reaper reaper,
    ReceiveSnapshot receive,
    ReplicaHolds replicaHolds,
    StreamDependencies streams) {
  /// See [OperationRunner#includingMirrors].
  public ReplicationDependencies includingMirrors() {
    return new ReplicationDependencies(
        context,
        journal,
        resolver,
        operations.includingMirrors(),
        sources,
        snapshotViews,
        revert,
        reaper,
        receive,
        replicaHolds,
        streams);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.diff.ReceiveSnapshot;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.ReplicaHolds;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;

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
    ReplicaHolds replicaHolds) {
  /// Its reads bypass the page cache, which the guests need.
  ReplicationDependencies uncached() {
    return new ReplicationDependencies(
        context,
        journal,
        resolver,
        operations,
        sources.withDirectIo(true),
        snapshotViews,
        revert,
        reaper,
        receive,
        replicaHolds);
  }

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
        replicaHolds);
  }
}

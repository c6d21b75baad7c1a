// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskData;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.protection.replication.ReplicationDependencies;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.replica.ReplicaReader;

/// The services that a restore is built on.
record RestoreDependencies(
    Context context,
    VmConnector connector,
    ReplicationDependencies replication,
    EngineServices services,
    DiskData data,
    Integrity integrity,
    DiskSnapshots diskSnapshots) {
  /// See [io.varve.engine.internal.access.job.OperationRunner#includingMirrors].
  RestoreDependencies includingMirrors() {
    return new RestoreDependencies(
        context,
        connector,
        replication.includingMirrors(),
        services,
        data,
        integrity,
        diskSnapshots);
  }

  TreeFetch tree(ReplicaReader source, PoolDirectory poolDir) {
    return new TreeFetch(replication, services, source, poolDir);
  }
}

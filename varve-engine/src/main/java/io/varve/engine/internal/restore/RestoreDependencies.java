// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.restore;

import io.varve.engine.DiskData;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolDirectory;
import io.varve.engine.internal.replication.ReplicationDependencies;
import io.varve.engine.internal.replication.TreeFetch;
import io.varve.engine.internal.schedule.EngineServices;
import io.varve.engine.internal.snapshot.storage.DiskSnapshots;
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
  /// See [io.varve.engine.internal.job.OperationRunner#includingMirrors].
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

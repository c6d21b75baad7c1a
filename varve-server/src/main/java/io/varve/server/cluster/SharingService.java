// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.engine.Varve;
import io.varve.engine.view.Internals;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.sharing.PoolDirectory;
import io.varve.ops.sharing.Router;
import io.varve.server.runtime.PeriodicTasks;
import java.io.Closeable;
import java.time.Duration;
import java.util.function.Consumer;

/// Adds the cluster's pools to this host, and keeps the owners of their disks up to date.
public final class SharingService {
  private static final Duration PERIOD = Duration.ofSeconds(2);

  private SharingService() {}

  public static Closeable start(Cluster cluster, Varve varve, PeriodicTasks.Group tasks) {
    Router.connect(varve, cluster);
    PoolDirectory directory = new PoolDirectory(cluster, varve);
    tasks.start(
        "shared-pools",
        PERIOD,
        round -> directory.synchronize(cluster.view().requireQuorum(), round::fail));
    // Also without a quorum: the rows describe guests, which continue.
    Consumer<Consumer<String>> owners = Internals.of(varve).owners().monitor();
    tasks.start("owners", PERIOD, round -> owners.accept(round::fail));
    // A hung pool must not keep the server from stopping.
    return () -> tasks.stopAndWait(PERIOD);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import io.varve.server.takeover.MemoryCluster.State;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// A [MemoryCluster] of three hosts as `h2` sees it. `h1` is down, and shares the pool `main` with
/// it. No server runs.
final class DecisionBed implements AutoCloseable {
  static final UUID RUN = new UUID(2, 2);

  final Varve failed;
  final Varve self;
  final UUID failedId;
  final MemoryCluster cluster;
  final TakeoverRecords records;
  final TakeoverLocks locks;

  DecisionBed(Path folder) throws IOException {
    failed = host(folder.resolve("h1"));
    self = host(folder.resolve("h2"));
    failed.pools().create(PoolSpec.virtual("main", folder.resolve("main")));
    Internals.of(failed).sharedPools().share("main", true);
    Internals.of(self).sharedPools().add(folder.resolve("main"), true);
    failedId = Internals.of(failed).owners().self().id();
    cluster = new MemoryCluster(Internals.of(self).owners().self().id());
    cluster.put("h1", failedId, State.DOWN);
    cluster.put("h2", cluster.hostId(), State.UP);
    cluster.put("h3", new UUID(3, 3), State.UP);
    records = new TakeoverRecords(cluster);
    locks = new TakeoverLocks(cluster);
  }

  private static Varve host(Path home) throws IOException {
    Files.writeString(
        Files.createDirectories(home.resolve("cluster")).resolve("id"), new UUID(1, 1).toString());
    Files.writeString(home.resolve("host-name"), home.getFileName().toString());
    return Varve.open(EngineConfig.of(home, new MemoryCatalog()));
  }

  /// Stores an armed report of `h1`.
  void report(PoolReport... pools) {
    records.putHost(failedId, new HostReport("h1", List.of(), true, List.of(pools), RUN));
  }

  @Override
  public void close() {
    failed.close();
    self.close();
  }
}

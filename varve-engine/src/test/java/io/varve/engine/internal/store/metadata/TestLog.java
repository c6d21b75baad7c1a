// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.TestPools;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.UUID;

/// One process's access to the log of a pool that has nothing else, from a home of its own.
final class TestLog {
  private final Path folder;
  private final UUID pool;
  final PoolLocks locks;
  final PoolLog log;

  TestLog(Path folder, UUID pool) throws IOException {
    this(folder, pool, StepHook.NONE);
  }

  TestLog(Path folder, UUID pool, StepHook steps) throws IOException {
    this.folder = folder;
    this.pool = pool;
    Path home = Files.createTempDirectory(folder.getParent(), "home");
    EngineConfig config = EngineConfig.of(home, new MemoryCatalog()).withSteps(steps);
    PoolRow row =
        new PoolRow(pool, "p", folder.toString(), PoolKind.VIRTUAL, QuorumProfile.QUORUM, 0);
    this.locks = new PoolLocks(config);
    this.log = new PoolLog(new PoolDirectory(row), config, locks);
  }

  static TestLog create(Path folder, UUID pool) throws IOException {
    Files.createDirectories(folder.resolve(PoolDirectory.LAYERS));
    TestPools.write(new PoolFile(pool, "p", true), folder);
    PoolLocks.prepare(folder);
    TestLog created = new TestLog(folder, pool);
    created.locks.withAnyFence(
        created.log.poolDir(), fence -> created.log.create(fence, new Tables(), 1));
    return created;
  }

  TestLog again() throws IOException {
    return new TestLog(folder, pool);
  }

  Path path() {
    return log.path();
  }

  LogState read() {
    PoolLog.Reading reading = log.read(null);
    assertThat(reading.unavailable()).isNull();
    return reading.state();
  }

  Tables begin() {
    return read().tables().fork();
  }

  void commit(Tables changed) throws IOException {
    try (LogWriter writer = Objects.requireNonNull(log.lock(true))) {
      writer.commit(writer.read(), changed);
    }
  }
}

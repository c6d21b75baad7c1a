// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.EngineConfig;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/// The parts of a pool, for tests that need no engine.
public final class TestPools {
  private TestPools() {}

  public static PoolDirectory poolDir(Path root) {
    return poolDir(new UUID(0, 1), root);
  }

  private static PoolDirectory poolDir(UUID id, Path root) {
    return new PoolDirectory(
        new PoolRow(id, "p", root.toString(), PoolKind.VIRTUAL, QuorumProfile.QUORUM, 0));
  }

  public static PoolLocks locks(Path home) {
    return new PoolLocks(EngineConfig.of(home, new MemoryCatalog()));
  }

  public static void write(PoolFile file, Path root) throws IOException {
    Files.createDirectories(poolDir(root).folder());
    locks(root)
        .withAnyFence(
            poolDir(file.id(), root),
            fence -> fence.write(root.resolve(PoolFile.FILE_NAME), file.bytes()));
  }

  public static void createImage(Path file, long size) throws IOException {
    try (FileStorage storage = FileStorage.create(file, LockMode.NONE)) {
      EmptyLayer.of(Qcow2CreateOptions.ofSize(size)).write(storage, null);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.TestPools;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Pools of version 1 get a metadata log.
class PoolV1MigrationTest {
  private static final UUID POOL = new UUID(1, 1);

  @TempDir Path root;
  private Path folder;
  private PoolRow row;

  @BeforeEach
  void begin() throws IOException {
    folder = Files.createDirectories(root.resolve("pool/layers")).getParent();
    TestPools.write(new PoolFile(POOL, "p", true).withBooks(false), folder);
    row = new PoolRow(POOL, "p", folder.toString(), PoolKind.VIRTUAL, QuorumProfile.QUORUM, 0);
  }

  /// Migrates from the home of a user who has one disk, of the same name.
  private boolean takeOver(String user, StepHook steps) throws IOException {
    Path home = Files.createDirectories(root.resolve(user));
    MemoryCatalog catalog = new MemoryCatalog();
    catalog.inTransaction(tx -> {
      tx.insert(row);
      UUID id = UUID.nameUUIDFromBytes(user.getBytes(StandardCharsets.UTF_8));
      String file = id + ".qcow2";
      tx.insert(new LayerRow(id, POOL, id, id, null, NodeRole.ACTIVE, file, 1, 0, 0));
      tx.insert(new DiskRow(id, POOL, id, user, 512, id, null, 1, 0));
      return true;
    });
    Context context = MetadataLogs.context(EngineConfig.of(home, catalog).withSteps(steps));
    assertThat(context.read(CatalogTx::disks)).as("readable, migrated or not").hasSize(1);
    return context.rows().isMigrated(new PoolDirectory(row));
  }

  private boolean takeOver(String user) throws IOException {
    return takeOver(user, StepHook.NONE);
  }

  private List<String> disks() throws IOException {
    return new TestLog(folder, POOL).begin().disks().stream().map(DiskRow::name).toList();
  }

  /// The log exists, and the version is not raised yet: an older program may have worked on.
  @Test
  void oneThatWasCutShortBeginsAnew() throws IOException {
    StepHook fails =
        (_, step) -> {
          if (step.equals("pool-file")) {
            throw new IllegalStateException("interrupted");
          }
        };
    assertThat(takeOver("before", fails)).isFalse();
    assertThat(folder.resolve("varve-books")).content().contains("before");

    assertThat(takeOver("now")).isTrue();
    assertThat(disks()).containsExactly("now");
    assertThat(PoolFile.read(folder).hasBooks()).isTrue();
  }

  @Test
  void aRestoredPoolFileDoesNotDiscardTheLog() throws IOException {
    takeOver("ann");
    TestPools.write(PoolFile.read(folder).withBooks(false), folder);
    assertThat(takeOver("ben")).isTrue();
    assertThat(disks()).containsExactly("ann");
  }

  /// Two homes saw the old version, and one was faster.
  @Test
  void aSecondOneReplacesNothing() throws IOException {
    takeOver("ann");
    assertThat(takeOver("ben")).isTrue();
    assertThat(disks()).containsExactly("ann");
  }

  @Test
  void waitsForAVerbOfAnOlderProgram() throws IOException {
    PoolLocks locks = new PoolLocks(EngineConfig.of(root, new MemoryCatalog()));
    try (PoolLocks.Held _ = locks.exclusive(new PoolDirectory(row), new UUID(5, 5))) {
      assertThat(takeOver("ann")).isFalse();
    }
    assertThat(PoolFile.read(folder).hasBooks()).isFalse();
    assertThat(takeOver("ann")).isTrue();
  }
}

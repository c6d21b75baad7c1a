// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.QuorumProfile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class TransactionTest {
  @TempDir Path root;

  @Test
  @Timeout(value = 30, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void finishesIfItsPoolIsRenamedBetweenTwoAttempts() throws IOException {
    Path home = Files.createDirectory(root.resolve("home"));
    EngineConfig config = EngineConfig.of(home, new MemoryCatalog());
    try (Varve varve = Varve.open(config)) {
      varve.pools().create(PoolSpec.virtual("p", root.resolve("pool")));
      PoolRow pool = config.catalog().inTransaction(CatalogTx::pools).getFirst();
      PoolRow renamed =
          new PoolRow(pool.id(), "q", pool.path(), PoolKind.VIRTUAL, QuorumProfile.QUORUM, 0);
      PoolMigration migration = new PoolMigration(() -> MetadataLogs.context(config), List.of());
      Transaction transaction =
          new Transaction(new OpenLogs(config, new PoolLocks(config), migration), true);
      AtomicBoolean locked = new AtomicBoolean();

      String changed =
          transaction.run(
              _ -> true,
              _ -> {
                PoolRow current = locked.get() ? renamed : pool;
                transaction.change(current);
                locked.set(true);
                // The first use of the catalog starts the transaction over.
                transaction.catalog();
                return current.name();
              });

      assertThat(changed).isEqualTo("q");
    }
  }
}

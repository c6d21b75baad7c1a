// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.metadata.MigrationStep;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// The migration step that replays what a killed server of the previous release had acknowledged.
/// Only that server's home records the location of its files.
public final class LegacyWrites implements MigrationStep {
  private static final String SCHEME = "serve:";

  @Override
  public String name() {
    return "unflushed writes";
  }

  @Override
  public void migrateHome(Context context, PoolDirectory poolDir) throws IOException {
    Path announced = context.config().home().resolve("server");
    String address = Files.exists(announced) ? Files.readString(announced).strip() : "";
    if (!address.startsWith(SCHEME)) {
      return;
    }
    Path socket = Path.of(address.substring(SCHEME.length()));
    for (DiskRow disk : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
      LegacyDisk files = new LegacyDisk(context, poolDir, disk, socket);
      if (files.isPending()) {
        try (PoolLocks.Held _ = context.locks().exclusive(poolDir, disk.family())) {
          files.replay();
        }
      }
      files.deleteLeftovers();
    }
  }
}

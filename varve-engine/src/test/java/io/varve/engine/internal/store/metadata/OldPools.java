// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.Rows;
import io.varve.engine.internal.store.pool.TestPools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Turns a pool back into what the release before format 3 wrote.
public final class OldPools {
  private OldPools() {}

  /// Also makes these homes forget that they have migrated it.
  public static void toFormat2(Path folder, Path... homes) throws IOException {
    PoolFile file = PoolFile.read(folder);
    Path log = folder.resolve(Rows.FILE_NAME);
    LogFormat format = new LogFormat(log, file.id());
    LogState state = format.decode(null, LogFile.read(log, null), _ -> {});
    Files.write(
        log, format.whole(state.tables(), LogFormat.LEGACY, state.last().number() + 1).bytes());
    TestPools.write(
        new PoolFile(file.id(), file.name(), file.extendedL2(), 2, file.reserve(), null, true, 0),
        folder);
    for (Path home : homes) {
      Files.deleteIfExists(home.resolve("migrated").resolve(file.id().toString()));
    }
  }
}

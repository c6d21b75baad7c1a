// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.catalog.SqliteCatalog;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.VarveHome;
import io.varve.engine.model.StoreReserve;
import io.varve.ops.pool.Reserves;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Puts the engine and its catalog together. In a class of its own, so that help, version and
/// mistakes load neither.
final class EngineStart {
  private EngineStart() {}

  static Varve open(@Nullable Path home, Terminal terminal, ProgressListener progress) {
    Path folder = VarveHome.resolve(home, terminal.environment());
    return Varve.open(
        EngineConfig.of(folder, SqliteCatalog.ofHome(folder))
            .withClock(terminal.clock())
            .withProgress(new EngineWarnings(terminal, progress))
            .withReserve(reserve(terminal.variable("VARVE_RESERVE"))));
  }

  private static StoreReserve reserve(String text) {
    try {
      return text.isEmpty() ? StoreReserve.USUAL : Reserves.parse(text);
    } catch (IllegalArgumentException _) {
      throw new UsageException(
          "VARVE_RESERVE: '" + text + "' is not a valid reserve", "use VARVE_RESERVE=10G or 5%");
    }
  }
}

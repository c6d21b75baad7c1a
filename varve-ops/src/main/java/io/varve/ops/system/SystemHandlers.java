// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.api.system.Health;
import io.varve.api.system.HealthStatus;
import io.varve.api.system.PoolHealth;
import io.varve.api.system.SystemOperations;
import io.varve.api.system.Version;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.health.Checks;
import io.varve.ops.pool.SpaceHistory;
import java.util.List;

/// Registers the handlers of [SystemOperations], and has those for the version and health.
public final class SystemHandlers {
  private SystemHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(SystemOperations.VERSION, (_, _) -> version());
    handlers.add(SystemOperations.HEALTH, (_, context) -> health(context));
    handlers.add(SystemOperations.OVERVIEW, new OverviewCache(Overviews::collect));
    handlers.add(SystemOperations.SPACE_HISTORY, (_, context) -> SpaceHistory.list(context));
  }

  /// The launcher reads the version and the commit from a file that the build writes.
  public static Version version() {
    String version = System.getProperty("varve.version", "");
    String commit = System.getProperty("varve.commit", "");
    return new Version(
        version.isEmpty() ? "from a source checkout" : version,
        Runtime.version().toString(),
        System.getProperty("os.name") + " " + System.getProperty("os.version"),
        commit.isEmpty() ? null : commit);
  }

  private static Health health(OperationContext context) {
    List<PoolHealth> pools =
        context.internals().poolsWithoutSpace().stream()
            .map(pool -> new PoolHealth(pool.name(), pool.problem()))
            .toList();
    boolean usable = pools.stream().allMatch(pool -> pool.problem() == null);
    return new Health(
        usable ? HealthStatus.OK : HealthStatus.DEGRADED, pools, Checks.run(context).items());
  }
}

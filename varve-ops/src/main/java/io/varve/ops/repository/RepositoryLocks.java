// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.api.backup.RepositoryLock;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Extends the Object Lock of repositories, and reports its state without contacting them.
public final class RepositoryLocks {
  /// Upkeep extends a lock before less than the period is left.
  private static final Duration DELAY = Duration.ofHours(6);

  private RepositoryLocks() {}

  /// Records a failure for the status.
  public static void extend(OperationContext context, Repositories.Entry entry) throws IOException {
    try (Repository repository = RepositoryAccess.open(context, entry)) {
      repository.extendLocks();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      RepositoryAccess.of(context).recordLockProblem(entry, e.reason());
      throw e;
    }
  }

  public static boolean isLocked(Repositories.Entry entry) {
    return entry.settings().lock() != null && entry.settings().asOf() == null;
  }

  /// The repositories with Object Lock, and those whose record cannot be read. Empty for a caller
  /// who is limited to pools.
  public static List<RepositoryLock> states(OperationContext context) {
    List<RepositoryLock> states = new ArrayList<>();
    Repositories home = RepositoryAccess.of(context);
    try {
      for (String name : context.caller().pools().isEmpty() ? home.names() : List.<String>of()) {
        try {
          Repositories.Entry entry = home.get(name);
          if (isLocked(entry)) {
            states.add(new RepositoryLock(name, home.lockedUntil(entry), problem(context, entry)));
          }
        } catch (VarveException | IOException e) {
          states.add(new RepositoryLock(name, null, Problems.of(e).detail()));
        }
      }
    } catch (IOException e) {
      context.warn("cannot read the repositories: " + Problems.of(e).detail());
    }
    return states;
  }

  public static @Nullable String problem(OperationContext context, Repositories.Entry entry)
      throws IOException {
    Repositories home = RepositoryAccess.of(context);
    Duration period = entry.settings().lock();
    if (period == null || !isLocked(entry)) {
      return null;
    }
    String recorded = home.lockProblem(entry);
    Instant until = home.lockedUntil(entry);
    if (recorded != null || until == null) {
      return recorded != null ? recorded : "its objects have not been locked yet";
    }
    Instant now = context.clock().instant();
    return until.isBefore(now) || until.isBefore(now.plus(period).minus(DELAY))
        ? "its locks were not extended; the first one ends at " + until
        : null;
  }
}

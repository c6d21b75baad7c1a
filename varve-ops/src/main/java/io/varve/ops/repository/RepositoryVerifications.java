// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.api.backup.RepositoryVerification;
import io.varve.backup.ReadBackSchedule;
import io.varve.backup.Repositories;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.text.TimeSpan;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// Reports how far repositories have been read back, without contacting them.
public final class RepositoryVerifications {
  private RepositoryVerifications() {}

  public static RepositoryVerification of(Repositories home, Repositories.Entry entry)
      throws IOException {
    Duration period = entry.settings().verify();
    ReadBackSchedule.State state = home.verification(entry).state();
    return new RepositoryVerification(
        entry.name(),
        period.isZero() || entry.settings().asOf() != null ? null : TimeSpan.text(period),
        home.storedBytes(entry),
        state == null ? null : state.last(),
        state == null ? null : state.complete(),
        home.inventory(entry).damagedBackups());
  }

  /// Those that this host has written to. Empty for a caller who is limited to pools.
  public static List<RepositoryVerification> list(OperationContext context) {
    List<RepositoryVerification> all = new ArrayList<>();
    Repositories home = RepositoryAccess.of(context);
    try {
      for (String name : context.caller().isLimitedToPools() ? List.<String>of() : home.names()) {
        try {
          Repositories.Entry entry = home.get(name);
          if (home.inventory(entry).hasBackups()) {
            all.add(of(home, entry));
          }
        } catch (RefusedException _) {
          // The checks report the repository's own record if it cannot be read.
        } catch (VarveException e) {
          context.warn("the verification of '%s' is unknown: %s".formatted(name, e.reason()));
        }
      }
    } catch (IOException e) {
      context.warn("cannot read the repositories: " + Problems.of(e).detail());
    }
    return all;
  }
}

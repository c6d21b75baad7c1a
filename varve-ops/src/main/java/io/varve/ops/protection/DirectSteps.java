// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Schedule;
import io.varve.image.words.ShellWord;
import io.varve.ops.peer.Destinations;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What the plan of a VM with direct backups does differently from that of one with mirrors.
final class DirectSteps {

  private DirectSteps() {}

  /// A replica needs snapshots in a pool.
  ///
  /// @param vm null for a rule, and for a domain that is not registered
  static void requireRepositories(List<String> destinations, @Nullable String vm) {
    String mirrors =
        vm == null
            ? "mirrors, which --no-direct selects"
            : "mirrors: varve vm protect %s --no-direct".formatted(ShellWord.of(vm));
    if (destinations.isEmpty()) {
      throw ApiException.usage(
          "`direct` needs a repository, because it keeps no snapshot on this host",
          "add: `to` repo::NAME; create one with: varve repo add NAME DIR. Snapshots need "
              + mirrors);
    }
    for (String to : destinations) {
      if (!Destinations.parse(to).isRepository()) {
        throw ApiException.usage(
            "`direct` backs up only to repositories, and '%s' is a pool".formatted(to),
            "name only repositories in `to`, as repo::NAME; replicas in a pool need " + mirrors);
      }
    }
  }

  /// Its retention applies to its backups, unless they have their own.
  static Schedule withRetentionOfBackups(Schedule schedule) {
    HistoryPolicy history = schedule.history();
    return history.destKeep() != null
        ? schedule
        : schedule.withHistory(new HistoryPolicy(schedule.keep(), false, history.away()));
  }
}

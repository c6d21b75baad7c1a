// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.recovery.RestoreOperations;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.ops.peer.Destination;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/// The newest replica or backup that has all of some disks.
///
/// @param time when its snapshot was taken
record RestoreSource(String destination, Instant time) {
  static Optional<RestoreSource> of(Inventory inventory, List<String> disks) {
    Map<String, List<Instant>> times = new TreeMap<>();
    for (String disk : disks) {
      for (CopyView copy : inventory.replicasOf(disk)) {
        Instant time = copy.last();
        if (time != null && !isDamagedHere(inventory, copy)) {
          times.computeIfAbsent(copy.to(), _ -> new ArrayList<>()).add(time);
        }
      }
    }
    return times.entrySet().stream()
        .filter(each -> each.getValue().size() == disks.size())
        .map(each -> new RestoreSource(each.getKey(), Collections.min(each.getValue())))
        .max(Comparator.comparing(RestoreSource::time));
  }

  /// A replica in a pool of this host may have been lost with the original.
  private static boolean isDamagedHere(Inventory inventory, CopyView copy) {
    DiskView replica =
        inventory.disks().get(copy.to() + copy.disk().substring(copy.disk().indexOf('/')));
    return replica != null && replica.problem() != null;
  }

  String describe() {
    return "%s has its state of %s".formatted(destination, time.truncatedTo(ChronoUnit.SECONDS));
  }

  FixCommand replace(String vm) {
    Destination to = Destination.parse(destination);
    return FixCommand.of(RestoreOperations.RESTORE, "vm restore")
        .operand("source", new Destination(to.host(), to.port(), to.pool(), vm).toString())
        .flag("replace");
  }
}

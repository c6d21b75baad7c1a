// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.recovery.RestoreOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.CopyView;
import io.varve.engine.replica.Destination;
import io.varve.ops.Addresses;
import io.varve.ops.peer.Destinations;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/// A replica or backup that has all of some disks.
///
/// @param time when its snapshot was taken
/// @param failing the last transfer to it has failed, so it may no longer have that snapshot
record RestoreSource(String destination, Instant time, boolean failing) {
  static Optional<RestoreSource> of(Findings found, List<String> disks) {
    return all(found, disks).stream().findFirst();
  }

  /// Best first. Of two with the same snapshot that is the replica, which restores the history too.
  static List<RestoreSource> all(Findings found, List<String> disks) {
    Set<String> failing = new HashSet<>();
    Map<String, List<Instant>> times = new TreeMap<>();
    for (String disk : disks) {
      for (CopyView copy : found.inventory().replicasOf(disk)) {
        if (copy.problem() != null) {
          failing.add(copy.to());
        }
        Instant time = Inventory.stateTime(copy);
        // A replica in a pool of this host may have been lost with the original.
        if (time != null && !found.isUnreadable(Inventory.localReplica(copy))) {
          times.computeIfAbsent(copy.to(), _ -> new ArrayList<>()).add(time);
        }
      }
    }
    return times.entrySet().stream()
        .filter(each -> each.getValue().size() == disks.size())
        .map(each ->
            new RestoreSource(
                each.getKey(), Collections.min(each.getValue()), failing.contains(each.getKey())))
        .sorted(
            Comparator.comparing(RestoreSource::failing)
                .thenComparing(RestoreSource::time, Comparator.reverseOrder())
                .thenComparing(each -> Destinations.parse(each.destination).isRepository()))
        .toList();
  }

  String describe() {
    return "%s got a snapshot from %s%s"
        .formatted(
            destination,
            time.truncatedTo(ChronoUnit.SECONDS),
            failing ? ", but its last transfer failed" : "");
  }

  FixCommand replace(String vm) {
    return replace(destination, vm);
  }

  static FixCommand replace(String destination, String vm) {
    Destination to = Destinations.parse(destination);
    return FixCommand.of(RestoreOperations.RESTORE, "vm restore")
        .operand("source", to.withDisk(vm).toString())
        .flag("replace");
  }

  /// Restores a disk without a VM into its pool, under an unused name.
  FixCommand beside(Inventory inventory, String disk) {
    String pool = Addresses.pool(disk);
    String name = DiskAddress.parse(disk).disk();
    String unused = name + "-restored";
    for (int i = 2; inventory.disks().containsKey(pool + "/" + unused); i++) {
      unused = name + "-restored-" + i;
    }
    Destination to = Destinations.parse(destination);
    String replica = Objects.requireNonNullElse(to.disk(), name);
    return FixCommand.of(RestoreOperations.RESTORE, "vm restore")
        .operand("source", to.withDisk(replica).toString())
        .option("pool", pool)
        .option("as", unused)
        .flag("disksOnly");
  }
}

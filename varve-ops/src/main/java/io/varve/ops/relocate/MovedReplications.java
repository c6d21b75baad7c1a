// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.relocate;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Keeps replicating the disks that leave a followed pool.
final class MovedReplications {
  private MovedReplications() {}

  /// If this is interrupted, or a limited token is involved, upkeep reports that the replication
  /// has stopped.
  ///
  /// @param before the former addresses of the disks
  /// @param replicas the pools in which they have left replicas, which are sent on in their place
  static void keep(
      Relocation moved, List<String> before, List<String> replicas, OperationContext context) {
    if (!moved.done() || before.isEmpty() || !context.caller().pools().isEmpty()) {
      return;
    }
    Copies copies = context.varve().copies();
    List<Copies.Followed> all = copies.followed();
    for (Copies.Followed source : all) {
      String pool = ScheduleSubject.nameOf(ScheduleSubject.Kind.POOL, source.what()).orElse(null);
      if (pool == null || !source.pools().isEmpty()) {
        continue;
      }
      List<String> disks =
          moved.disks().stream()
              .map(Relocation.Disk::to)
              .filter(disk ->
                  before.contains(pool + "/" + DiskAddress.parseDisk(disk).disk())
                      && !Addresses.pool(disk).equals(source.to()))
              .filter(disk ->
                  all.stream()
                      .noneMatch(
                          each -> each.to().equals(source.to()) && each.disks().contains(disk)))
              .toList();
      if (replicas.contains(pool)) {
        disks.forEach(disk -> copies.forget(DiskAddress.parseDisk(disk), source.to()));
        continue;
      }
      for (String what : subjects(copies, moved.vm(), disks)) {
        copies.follow(what, source.to(), true);
        context.warn(
            "%s has left %s, and is now sent to %s by itself"
                .formatted(what, source.what(), source.to()));
      }
    }
  }

  /// A whole VM is followed as one, which includes the disks that it gets later.
  private static List<String> subjects(Copies copies, @Nullable String vm, List<String> disks) {
    return vm != null
            && !disks.isEmpty()
            && Set.copyOf(disks).equals(Set.copyOf(copies.disks(ScheduleSubject.vm(vm).argument())))
        ? List.of(ScheduleSubject.vm(vm).argument())
        : disks.stream().map(disk -> ScheduleSubject.disk(disk).argument()).toList();
  }
}

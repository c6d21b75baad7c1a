// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.UpkeepEvent.Kind;
import java.io.IOException;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// Applies a VM's retention to the mirrors of the disks that it no longer has.
///
/// They get no new snapshots, which alone would displace the old ones. So the rule counts the VM's
/// later snapshots too.
record FormerMirrors(
    Context context, EngineServices services, UpkeepReporter events, Retention retention) {
  /// @param unit of a VM with mirrors
  void expire(
      ScheduleTarget unit, ClockJumps clock, Instant now, SnapshotPruner pruner, boolean dryRun)
      throws IOException {
    String vm = Objects.requireNonNull(unit.vm()).name();

    if (unit.schedule().keep().isNone()
        || !Retention.jumps(clock, unit.schedule().every()).isEmpty()) {
      return;
    }
    for (ResolvedDisk mirror : services.mirrors().expiring(vm)) {
      if (!dryRun) {
        services.mirrors().release(vm, mirror);
      }
      List<RetentionCandidate> own = retention.managed(unit, mirror);
      Map<String, RetentionCandidate> all = new HashMap<>();
      retention.managed(unit, unit.disks().getFirst()).forEach(each -> all.put(each.name(), each));
      Set<String> ofVm = Set.copyOf(all.keySet());
      own.forEach(each -> all.putIfAbsent(each.name(), each));
      Set<UUID> expendable =
          retention.expendable(
              all.values().stream()
                  .sorted(Comparator.comparingLong(each -> each.remark().mark().sequence()))
                  .toList(),
              retention.rules(unit),
              now);
      // A state that the VM's other disks keep, for any reason, must stay complete.
      pruner.delete(
          ScheduleTarget.address(mirror),
          own.stream()
              .filter(each ->
                  !each.needed() && !ofVm.contains(each.name()) && expendable.contains(each.id()))
              .toList(),
          Kind.DELETED,
          "beyond retention (" + unit.schedule().keep() + ")",
          null);
      // The record of a direct backup has no data, and its backups stay.
      boolean direct = MirrorRow.isDirect(context, mirror.disk());
      if (!dryRun && services.mirrors().deleteIfEmpty(vm, mirror) && !direct) {
        events.add(
            Kind.NOTE,
            EventSubject.of(mirror.address()),
            List.of(),
            "deleted: no snapshot of VM '%s' has this disk any more".formatted(vm));
      }
    }
  }
}

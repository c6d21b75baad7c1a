// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.history.Timestamps;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.VmSchedules.FutureSnapshot;
import io.varve.ops.OperationContext;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/// Reports snapshots that are dated in the future. Either the clock was ahead then, or it is behind
/// now.
record FutureDateCheck(OperationContext context, Inventory inventory, Findings found) {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'manual-'yyyyMMdd-HHmmss");

  void run() {
    Map<ScheduleSubject, List<FutureSnapshot>> bySubject = new LinkedHashMap<>();
    for (String pool : new TreeSet<>(inventory.usablePools())) {
      for (FutureSnapshot each :
          context
              .internals()
              .vmSchedules()
              .datedAfter(pool, inventory.time().plus(Timestamps.SKEW))) {
        String vm = inventory.vmsByDisk().get(each.disk());
        bySubject
            .computeIfAbsent(
                vm == null ? ScheduleSubject.disk(each.disk()) : ScheduleSubject.vm(vm),
                _ -> new ArrayList<>())
            .add(each);
      }
    }
    bySubject.forEach(this::report);
  }

  private void report(ScheduleSubject subject, List<FutureSnapshot> snapshots) {
    Set<String> needed =
        snapshots.stream()
            .filter(FutureSnapshot::needed)
            .map(FutureSnapshot::name)
            .collect(Collectors.toSet());
    FutureSnapshot unneeded =
        snapshots.stream().filter(each -> !needed.contains(each.name())).findFirst().orElse(null);
    List<String> names = snapshots.stream().map(each -> "@" + each.name()).distinct().toList();
    String message =
        "dated in the future, up to %s: %s"
            .formatted(
                snapshots.getLast().date().truncatedTo(ChronoUnit.SECONDS), Findings.some(names));
    if (snapshots.stream().anyMatch(FutureSnapshot::newest)) {
      Fix take =
          take(subject).to("Check the clock. Once it is right, take a snapshot with the true date");
      found.add(FindingCode.FUTURE_DATE, subject, message, take).advice();
    } else if (unneeded != null) {
      Fix check =
          FixCommand.manual(
              "Correct the clock if it is behind. Otherwise retention deletes scheduled snapshots"
                  + " in their turn, whatever their dates");
      found
          .add(FindingCode.FUTURE_DATE, subject, message, check)
          .or(
              delete(subject, unneeded)
                  .discarding("that snapshot", "If the clock is right, delete one now"))
          .advice();
    }
  }

  private FixCommand take(ScheduleSubject subject) {
    String name = NAME.format(inventory.time().atZone(ZoneId.systemDefault()));
    String word = subject.name() + "@" + name;
    if (subject.kind() == ScheduleSubject.Kind.VM) {
      return FixCommand.of(VmOperations.SNAPSHOT, "vm snapshot")
          .word(word)
          .field("vm", subject.name())
          .field("name", name);
    }
    DiskAddress disk = DiskAddress.parseDisk(subject.name());
    return FixCommand.of(SnapshotOperations.CREATE, "snapshot create")
        .word(word)
        .field("pool", disk.pool())
        .field("disk", disk.disk())
        .field("name", name);
  }

  private FixCommand delete(ScheduleSubject subject, FutureSnapshot snapshot) {
    boolean ofVm =
        subject.kind() == ScheduleSubject.Kind.VM
            && inventory.vms().stream()
                .filter(vm -> vm.name().equals(subject.name()))
                .flatMap(vm -> vm.snapshots().stream())
                .anyMatch(each -> each.name().equals(snapshot.name()));
    return ofVm
        ? FixCommand.of(VmOperations.DELETE_SNAPSHOT, "vm delete")
            .word(subject.name() + "@" + snapshot.name())
            .field("vm", subject.name())
            .field("snapshot", snapshot.name())
        : FixCommand.of(SnapshotOperations.DELETE, "snapshot delete")
            .address(snapshot.disk() + "@" + snapshot.name());
  }
}

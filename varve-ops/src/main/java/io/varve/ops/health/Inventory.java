// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.engine.Varve;
import io.varve.engine.history.Timestamps;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.Absences;
import io.varve.ops.goal.Difference;
import io.varve.ops.goal.Differences;
import io.varve.ops.sharing.OwnerHosts;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// What the checks, the overview and the metrics read once.
///
/// @param disks by address
/// @param recorded by VM. Unlike `vms`, it also has the disks that a VM can no longer open
/// @param vmsByDisk the reverse of `recorded`
/// @param replicas by the disk's address
/// @param jobs including the finished ones
/// @param differences from what restores were asked for
public record Inventory(
    Instant time,
    List<PoolView> pools,
    Map<String, DiskView> disks,
    List<VmView> vms,
    Map<String, VmDirectory.Listing> recorded,
    Map<String, String> vmsByDisk,
    Map<String, List<CopyView>> replicas,
    List<JobView> jobs,
    OwnerHosts owners,
    Promises promises,
    Absences absences,
    List<Difference> differences,
    Gaps gaps) {
  /// The clocks of a cluster's hosts may differ by this much.

  public static Inventory read(OperationContext context, List<PoolView> pools) {
    Varve varve = context.varve();
    Gaps gaps = new Gaps();
    Map<String, DiskView> disks = new TreeMap<>();
    List<VmView> vms = gaps.list("VMs", varve.vms()::list);
    Map<String, VmDirectory.Listing> recorded = new TreeMap<>();
    Map<String, String> vmsByDisk = new HashMap<>();
    for (VmDirectory.Listing vm : gaps.list("VMs", Internals.of(varve).vmDirectory()::list)) {
      recorded.put(vm.name(), vm);
      vm.disks().forEach(disk -> vmsByDisk.putIfAbsent(disk, vm.name()));
    }
    Promises promises = Promises.read(context, pools, vms, gaps);
    List<Schedule> schedules = promises.schedules().stream().map(ScheduleView::schedule).toList();
    Absences absences =
        gaps.attempt(
            "replicas",
            null,
            () -> Absences.of(context, schedules, promises.replicas()),
            Absences.NONE);
    for (PoolView pool : pools) {
      if (!absences.isAbsentPool(pool.name())) {
        gaps.attempt(
                "disks", pool.name(), () -> varve.disks().list(pool.name()), List.<DiskView>of())
            .forEach(disk -> disks.put(disk.address(), disk));
      }
    }
    OwnerHosts owners = gaps.attempt("disks", null, () -> OwnerHosts.of(context), OwnerHosts.NONE);
    return new Inventory(
        context.clock().instant(),
        pools,
        disks,
        gaps.list("VMs", () -> vms.stream().map(owners::located).toList()),
        recorded,
        vmsByDisk,
        promises.replicas().stream()
            .collect(Collectors.groupingBy(CopyView::disk, TreeMap::new, Collectors.toList())),
        gaps.list("jobs", () -> varve.jobs().list(null, true)),
        owners,
        promises,
        absences,
        gaps.list("restores", () -> Differences.read(context, _ -> true)),
        gaps);
  }

  public long ageSeconds(Instant since) {
    return Math.max(0, Duration.between(since, time).toSeconds());
  }

  boolean isFuture(Instant event) {
    return event.isAfter(time.plus(Timestamps.SKEW));
  }

  /// A time in the future is no evidence of a recent event.
  boolean isRecent(@Nullable Instant event, Duration age) {
    return event != null && !isFuture(event) && !event.isBefore(time.minus(age));
  }

  /// The names of the pools that can be read.
  public Set<String> usablePools() {
    return pools.stream()
        .filter(pool -> pool.problem() == null)
        .map(PoolView::name)
        .collect(Collectors.toSet());
  }

  public List<String> disksOf(String vm) {
    VmDirectory.Listing listing = recorded.get(vm);
    return listing == null ? List.of() : listing.disks();
  }

  /// The time of the state that a replica has; null if it has none. A snapshot that is dated after
  /// its transfer was taken with a wrong clock.
  public static @Nullable Instant stateTime(CopyView copy) {
    Instant created = copy.baseCreated();
    Instant sent = copy.last();
    return created != null && sent != null && created.isBefore(sent) ? created : sent;
  }

  /// The address of the replica, if its destination is a pool of this host.
  static String localReplica(CopyView copy) {
    return copy.to().contains("/")
        ? copy.to()
        : copy.to() + copy.disk().substring(copy.disk().indexOf('/'));
  }

  List<CopyView> replicasOf(String disk) {
    return replicas.getOrDefault(disk, List.of());
  }

  /// The subject, with the disks and VMs that fail with it, as in [ScheduleSubject#argument].
  Set<String> withDependents(ScheduleSubject subject) {
    Set<String> all = new TreeSet<>(Set.of(subject.argument()));
    List<String> own =
        switch (subject.kind()) {
          case VM -> disksOf(subject.name());
          case DISK -> List.of(subject.name());
          case POOL ->
              Stream.concat(disks.keySet().stream(), vmsByDisk.keySet().stream())
                  .filter(disk -> disk.startsWith(subject.name() + "/"))
                  .toList();
        };
    for (String disk : own) {
      all.add(ScheduleSubject.disk(disk).argument());
      String vm = vmsByDisk.get(disk);
      if (vm != null) {
        all.add(ScheduleSubject.vm(vm).argument());
        disksOf(vm).forEach(each -> all.add(ScheduleSubject.disk(each).argument()));
      }
    }
    return all;
  }
}

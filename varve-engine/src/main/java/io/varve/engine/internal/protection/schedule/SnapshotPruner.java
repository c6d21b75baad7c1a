// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.Keep;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.text.Count;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Deletes the snapshots that retention does not keep, and those that have expired.
final class SnapshotPruner {
  private static final int NAMED = 6;

  private final Context context;
  private final EngineServices services;

  private final UpkeepReporter events;
  private final boolean dryRun;
  private @Nullable List<VmLayerCount> layerCounts;

  SnapshotPruner(Context context, EngineServices services, UpkeepReporter events, boolean dryRun) {
    this.context = context;
    this.services = services;

    this.events = events;
    this.dryRun = dryRun;
  }

  /// Applies a unit's retention. A snapshot of several disks stays on all of them while one of them
  /// keeps it.
  ///
  /// @param clocks by pool id
  /// @param mayThin false if the VM's destinations have not yet had a chance to catch up
  void ofSchedule(
      ScheduleTarget unit,
      Retention retention,
      Map<UUID, ClockJumps> clocks,
      Instant now,
      boolean mayThin) {
    if (unit.schedule().keep().isNone()) {
      return;
    }
    List<Keep> rules = retention.rules(unit);
    Cadence every = unit.schedule().every();
    Map<ResolvedDisk, List<RetentionCandidate>> past = new LinkedHashMap<>();
    Set<String> kept = new HashSet<>();
    Set<String> postponed = new TreeSet<>();
    Duration wait = Duration.ZERO;
    for (ResolvedDisk disk : unit.disks()) {
      List<RetentionCandidate> all = new ArrayList<>(retention.managed(unit, disk));
      Set<UUID> expendable = retention.expendable(all, rules, now);
      all.stream()
          .filter(each -> each.needed() || !expendable.contains(each.id()))
          .forEach(each -> kept.add(each.name()));
      if (!expendable.isEmpty()) {
        kept.addAll(new LastGoodSnapshots(context, services).of(disk, all));
      }
      ClockJumps clock = Objects.requireNonNull(clocks.get(disk.poolDir().row().id()));
      for (ClockJumps.Jump jump : Retention.jumps(clock, every)) {
        // Keep the snapshots that the rules retained before the jump, until the new time is
        // trusted.
        Set<UUID> before = retention.expendable(all, rules, jump.from());
        for (RetentionCandidate each : all) {
          if (!each.taken().isAfter(jump.from())
              && expendable.contains(each.id())
              && !before.contains(each.id())) {
            postponed.add(each.name());
            wait = wait.compareTo(jump.remaining()) < 0 ? jump.remaining() : wait;
          }
        }
      }

      past.put(disk, all);
    }
    postponed.removeAll(kept);
    postpone(
        unit.subject(),
        List.copyOf(postponed),
        "for another "
            + Count.of(Math.ceilDiv(wait.toSeconds(), Duration.ofHours(1).toSeconds()), "hour"));
    kept.addAll(postponed);
    String why = "beyond retention (" + unit.schedule().keep() + ")";
    if (unit.schedule().history().offload() && unit.isVirtual()) {
      Offload offload = new Offload(context, unit, retention, now);
      if (offload.hasDestination()) {
        offload(offload, past, kept, why, mayThin);
        return;
      }
    }
    past.values().forEach(all -> all.removeIf(each -> kept.contains(each.name())));
    VmView vm = unit.vm();
    if (vm != null && unit.isVm() && unit.disks().size() == ScheduleTarget.disksOf(vm).size()) {
      deleteOnAll(vm, List.copyOf(past.values()), Kind.DELETED, why);
    }
    past.forEach(
        (disk, each) -> delete(ScheduleTarget.address(disk), each, Kind.DELETED, why, null));
  }

  private void offload(
      Offload offload,
      Map<ResolvedDisk, List<RetentionCandidate>> all,
      Set<String> kept,
      String why,
      boolean mayThin) {
    OptionalInt limit = layerLimit(all.keySet());
    Offload.Plan plan = offload.plan(kept, limit.orElse(Integer.MAX_VALUE));
    // A snapshot that can be undeleted keeps its layer in the chain.
    Duration grace = limit.isPresent() ? Duration.ZERO : null;
    deleteNamed(all, name -> !kept.contains(name) && !plan.waiting().contains(name), why, grace);
    deleteNamed(all, plan.moved()::contains, "stored at a destination", grace);
    if (mayThin && !plan.lost().isEmpty()) {
      if (!dryRun) {
        offload.recordLost(plan.lost());
      }
      deleteNamed(all, plan.lost()::contains, "lost because the chain is full", grace);
    }
  }

  private void deleteNamed(
      Map<ResolvedDisk, List<RetentionCandidate>> all,
      Predicate<String> names,
      String why,
      @Nullable Duration grace) {
    all.forEach((disk, ofDisk) ->
        delete(
            ScheduleTarget.address(disk),
            ofDisk.stream().filter(each -> names.test(each.name())).toList(),
            Kind.DELETED,
            why,
            grace));
  }

  /// Empty unless libvirt opens the files of these disks, and answers.
  private OptionalInt layerLimit(Set<ResolvedDisk> disks) {
    if (layerCounts == null) {
      layerCounts = services.vms().layerCounts();
    }
    List<String> addresses = disks.stream().map(ResolvedDisk::address).toList();
    return layerCounts.stream()
        .filter(each -> addresses.contains(each.disk()))
        .mapToInt(VmLayerCount::safe)
        .min();
  }

  private void postpone(EventSubject subject, List<String> names, String howLong) {
    if (!names.isEmpty()) {
      events.add(
          Kind.NOTE,
          subject,
          names,
          "the clock jumped or the host was off; keeping %s %s: %s"
              .formatted(Count.of(names.size(), "snapshot"), howLong, named(names)));
    }
  }

  /// Deletes through the VM its compute snapshots that are in all of these lists, and removes them
  /// from the lists. A running VM may be able to delete one only from all its disks at once.
  private void deleteOnAll(VmView vm, List<List<RetentionCandidate>> disks, Kind kind, String why) {
    for (VmSnapshotView snapshot : vm.snapshots()) {
      String name = snapshot.name();
      if (disks.stream()
          .allMatch(of ->
              of.stream()
                  .anyMatch(each -> each.compute() && snapshot.ids().containsValue(each.id())))) {
        delete(
            EventSubject.vm(vm.name()),
            List.of(name),
            kind,
            why,
            () -> services.vms().delete(vm.name(), name, null).values());
        disks.forEach(of -> of.removeIf(each -> each.name().equals(name)));
      }
    }
  }

  void expired(PoolDirectory poolDir, ClockJumps clock, VmCatalog catalog) {
    Instant now = Objects.requireNonNull(clock.last());
    Map<UUID, Instant> expired = new HashMap<>();
    Set<UUID> disks = new HashSet<>();
    for (RemarkRow row : context.read(tx -> RemarkRow.ROWS.in(tx, poolDir.row().id()).list())) {
      Instant expires = row.expiry();
      if (expires != null && !expires.isAfter(now)) {
        expired.put(row.snapshot(), expires);
        disks.add(row.disk());
      } else if (expires == null && row.expires() != null) {
        events.failed(
            EventSubject.of(poolDir.row().name()),
            "invalid-expiry",
            "snapshot %s has an invalid expiry time: %s"
                .formatted(row.snapshot(), StoredValues.printable(row.expires())),
            "Set it again: varve snapshot set DISK@NAME --expires TIME");
      }
    }
    deleteAll(poolDir, expired, disks, clock::doubts, "expired", null, catalog);
  }

  /// Deletes the states that reverts have kept, oldest first, for as long as space is short.
  void undoSnapshots(PoolDirectory poolDir, BooleanSupplier isShort, VmCatalog catalog) {
    Map<Instant, List<RemarkRow>> byRevert = new TreeMap<>();
    for (RemarkRow row : context.read(tx -> RemarkRow.ROWS.in(tx, poolDir.row().id()).list())) {
      Instant expires = row.expiry();
      if (expires != null && row.mark().origin() == RemarkRow.Origin.REVERT) {
        byRevert.computeIfAbsent(expires, _ -> new ArrayList<>()).add(row);
      }
    }
    byRevert.forEach((expires, rows) -> {
      if (isShort.getAsBoolean()) {
        deleteAll(
            poolDir,
            rows.stream().collect(Collectors.toMap(RemarkRow::snapshot, _ -> expires)),
            rows.stream().map(RemarkRow::disk).collect(Collectors.toSet()),
            _ -> false,
            "kept by a revert, because space is short",
            Duration.ZERO,
            catalog);
      }
    });
  }

  /// Deletes snapshots that have an expiry time, unless something needs them.
  ///
  /// @param expired those times, by the ids of the snapshots
  /// @param disks the ids of their disks
  /// @param doubted true for a time that the clock may have reached only by a jump
  private void deleteAll(
      PoolDirectory poolDir,
      Map<UUID, Instant> expired,
      Set<UUID> disks,
      Predicate<Instant> doubted,
      String why,
      @Nullable Duration grace,
      VmCatalog catalog) {
    if (expired.isEmpty()) {
      return;
    }
    Map<String, List<RetentionCandidate>> past = new LinkedHashMap<>();
    for (DiskRow disk : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
      ResolvedDisk found = new ResolvedDisk(poolDir, disk);
      List<RetentionCandidate> due = new ArrayList<>();
      List<String> postponed = new ArrayList<>();
      // An image is opened only if it has an expired snapshot.
      if (poolDir.virtual() || disks.contains(disk.id())) {
        events.attempt(
            EventSubject.of(found.address()),
            "expired snapshots were not deleted",
            () -> {
              for (RetentionCandidate each : RetentionCandidate.of(context, services, found)) {
                Instant expires = expired.get(each.id());
                if (expires == null || each.needed()) {
                  continue;
                }
                if (doubted.test(expires)) {
                  postponed.add(each.name());
                } else {
                  due.add(each);
                }
              }
            });
      }
      postpone(EventSubject.of(found.address()), postponed, "for up to another day");
      past.put(found.address(), due);
    }
    if (past.values().stream().allMatch(List::isEmpty)) {
      return;
    }
    for (VmView vm : services.vms().list()) {
      List<List<RetentionCandidate>> ofVm =
          ScheduleTarget.disksOf(vm).stream()
              .map(disk -> past.getOrDefault(disk, new ArrayList<>()))
              .toList();
      if (ofVm.stream().allMatch(List::isEmpty)) {
        continue;
      }
      if (!events.attempt(
          EventSubject.vm(vm.name()),
          "expired snapshots were not deleted",
          () -> spareNeeded(vm, ofVm, catalog))) {
        ofVm.forEach(List::clear);
      }
      if (ofVm.size() > 1) {
        deleteOnAll(vm, ofVm, Kind.EXPIRED, why);
      }
    }
    past.forEach(
        (disk, each) -> delete(DiskAddress.parseDisk(disk), each, Kind.EXPIRED, why, grace));
  }

  /// An expiring snapshot of a VM stays on all its disks, in any pool, while one of them needs it.
  private void spareNeeded(VmView vm, List<List<RetentionCandidate>> due, VmCatalog catalog)
      throws IOException {
    // A disk in a pool that is not available may need it.
    catalog.requirePools(vm.name());
    for (String address : ScheduleTarget.disksOf(vm)) {
      ResolvedDisk disk = new Resolver(context).disk(DiskAddress.parseDisk(address));

      for (RetentionCandidate each : RetentionCandidate.of(context, services, disk)) {
        if (each.needed() && each.remark().expiry() != null) {
          due.forEach(of -> of.removeIf(other -> other.name().equals(each.name())));
        }
      }
    }
  }

  void delete(
      DiskAddress disk,
      List<RetentionCandidate> past,
      Kind kind,
      String why,
      @Nullable Duration grace) {
    if (past.isEmpty()) {
      return;
    }
    List<String> names = past.stream().map(RetentionCandidate::name).toList();
    List<DiskAddress> snapshots = names.stream().map(disk::at).toList();
    unlessRead(
        disk,
        names,
        () ->
            delete(
                EventSubject.of(disk.toString()),
                names,
                kind,
                why,
                () -> List.of(services.snapshots().delete(snapshots, grace))));
  }

  /// Runs a delete unless a restore or another reader has pinned the disk's snapshots.
  private void unlessRead(DiskAddress address, List<String> names, Runnable delete) {
    if (dryRun) {
      delete.run();
      return;
    }
    events.attempt(
        EventSubject.of(address.toString()),
        "old snapshots could not be deleted",
        () -> {
          ResolvedDisk disk = new Resolver(context).disk(address);
          try (PoolLocks.Held lock =
              context.locks().tryExpiring(disk.poolDir(), disk.disk().id())) {
            if (lock == null) {
              String text = "keeping %s while the disk is read: %s";
              events.add(
                  Kind.NOTE,
                  EventSubject.of(address.toString()),
                  names,
                  text.formatted(Count.of(names.size(), "snapshot"), named(names)));
            } else {
              delete.run();
            }
          }
        });
  }

  private void delete(
      EventSubject subject,
      List<String> names,
      Kind kind,
      String why,
      Supplier<Collection<DeleteOutcome>> work) {
    String text =
        "%s %s, %s: %s"
            .formatted(
                dryRun ? "would delete" : "deleted",
                Count.of(names.size(), "snapshot"),
                why,
                named(names));
    if (dryRun) {
      events.add(kind, subject, names, text);
      return;
    }
    events.attempt(
        subject,
        "old snapshots could not be deleted",
        () -> events.deleted(kind, subject, names, text, work.get()));
  }

  private static String named(List<String> names) {
    String some =
        names.stream().limit(NAMED).map(name -> "@" + name).collect(Collectors.joining(", "));
    return names.size() <= NAMED ? some : some + " and %d more".formatted(names.size() - NAMED);
  }
}

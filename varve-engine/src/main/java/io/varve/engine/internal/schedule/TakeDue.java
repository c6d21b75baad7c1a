// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.EngineServices;
import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.AutomaticNames;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Takes the snapshots that are due, in three steps:
///
/// 1. Record the name of each snapshot that is about to be taken.
/// 2. Take the snapshots.
/// 3. Record that they belong to their schedule.
///
/// After a crash, the next run uses the records of step 1 to complete step 3.
final class TakeDue {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'auto-'yyyy-MM-dd-HHmm");

  private final Context context;
  private final EngineServices services;
  private final PoolNotes notes;
  private final Events events;

  TakeDue(Context context, EngineServices services, PoolNotes notes, Events events) {
    this.context = context;
    this.services = services;
    this.notes = notes;
    this.events = events;
  }

  /// When a disk's next snapshot is due. Null means now: none was taken yet, or the last one has a
  /// time in the future.
  static @Nullable Instant next(
      Unit unit, Notes noted, Resolver.Found disk, Instant now, ZoneId zone) {
    Instant last = noted.get(PoolNotes.SEEN, disk.disk().id()).time("at");
    if (last == null) {
      return null;
    }
    Instant next = unit.schedule().every().next(last, zone);
    Instant after = unit.schedule().every().next(now, zone);
    return last.isAfter(after) ? null : next;
  }

  boolean isDue(Unit unit, Instant now) throws IOException {
    if (unit.schedule().keep().isNone()) {
      return false;
    }
    for (Resolver.Found disk : unit.disks()) {
      Notes noted = notes.read(disk.site());
      Instant next = next(unit, noted, disk, now, context.config().zone());
      if (next == null || !next.isAfter(now)) {
        return true;
      }
    }
    return false;
  }

  /// Units that get one snapshot together.
  private record Batch(List<Unit> units, List<Resolver.Found> disks, String name) {
    @Nullable VmView vm() {
      return units.size() > 1 || units.getFirst().isVm() ? units.getFirst().vm() : null;
    }

    String label() {
      VmView vm = vm();
      return vm == null ? disks.getFirst().address() : "VM " + vm.name();
    }
  }

  void run(List<Unit> units, Instant now) {
    List<Batch> batches = batches(units, now);
    Map<UUID, Note> making = new HashMap<>();
    for (Batch batch : batches) {
      for (Unit unit : batch.units) {
        String vm = unit.is(ScheduleSubject.Kind.VM) ? unit.schedule().subject().name() : null;
        for (Resolver.Found disk : unit.disks()) {
          making.put(
              disk.disk().id(),
              Note.of(PoolNotes.MAKING, disk.disk().id())
                  .with("name", batch.name)
                  .with("at", now)
                  .with(PoolNotes.VM, vm));
        }
      }
    }
    List<Resolver.Found> recorded =
        record(
            batches.stream().flatMap(batch -> batch.disks.stream()).toList(),
            "no snapshots",
            (noted, disk) -> noted.put(Objects.requireNonNull(making.get(disk.disk().id()))));
    Set<Resolver.Found> ready = new HashSet<>(recorded);
    Map<String, UUID> taken = new HashMap<>();
    Set<Resolver.Found> done = new HashSet<>();
    for (Batch batch : batches) {
      if (ready.containsAll(batch.disks)
          && events.attempt(batch.units, batch.label(), "no snapshot", () -> take(batch, taken))) {
        done.addAll(batch.disks);
      }
    }
    // A failed snapshot may exist all the same, so its record stays for the next run to settle.
    record(
        recorded.stream().filter(done::contains).toList(),
        "new snapshots were not recorded",
        (noted, disk) -> {
          UUID id = disk.disk().id();
          UUID snapshot = taken.get(disk.address());
          if (snapshot != null) {
            noted.put(scheduled(snapshot, Objects.requireNonNull(making.get(id))));
          }
          noted.remove(PoolNotes.MAKING, id);
          noted.put(Note.of(PoolNotes.SEEN, id).with("at", now));
        });
  }

  /// Changes the notes of disks, in one write for each pool. Returns the disks whose pool
  /// succeeded.
  private List<Resolver.Found> record(
      List<Resolver.Found> disks, String consequence, PoolNotes.Change change) {
    List<Resolver.Found> recorded = new ArrayList<>();
    disks.stream()
        .collect(Collectors.groupingBy(disk -> disk.site().row().name()))
        .forEach((pool, ofPool) -> {
          if (events.attempt(pool, consequence, () -> notes.change(ofPool, change))) {
            recorded.addAll(ofPool);
          }
        });
    return recorded;
  }

  /// The disks of a VM that are due get one atomic snapshot, whichever schedules they have.
  private List<Batch> batches(List<Unit> units, Instant now) {
    Map<Object, List<Unit>> groups = new LinkedHashMap<>();
    for (Unit unit : units) {
      VmView vm = unit.vm();
      boolean joins = vm != null && vm.status() != VmStatus.UNREACHABLE && unit.isVirtual();
      groups
          .computeIfAbsent(vm != null && joins ? vm.name() : unit, _ -> new ArrayList<>())
          .add(unit);
    }
    List<Batch> batches = new ArrayList<>();
    for (List<Unit> group : groups.values()) {
      List<Resolver.Found> disks = group.stream().flatMap(unit -> unit.disks().stream()).toList();
      batches.add(new Batch(group, disks, freeName(disks, now)));
    }
    return batches;
  }

  private static Note scheduled(UUID snapshot, Note making) {
    return new Note(PoolNotes.SNAPSHOT, snapshot.toString(), making.values())
        .with("scheduled", "yes")
        .with("disk", making.id());
  }

  private String freeName(List<Resolver.Found> disks, Instant now) {
    return AutomaticNames.free(
        NAME.format(now.atZone(context.config().zone())),
        name ->
            context.read(tx ->
                disks.stream().anyMatch(disk -> tx.snapshot(disk.disk().id(), name).isPresent())));
  }

  /// @param taken receives the id of each new snapshot, by disk address
  private void take(Batch batch, Map<String, UUID> taken) {
    if (batch.disks.stream().allMatch(disk -> Rest.isUnchanged(services, Unit.address(disk)))) {
      events.add(Kind.UNCHANGED, batch.label(), List.of(), "unchanged since its last snapshot");
      return;
    }
    VmView vm = batch.vm();
    Set<DiskAddress> excluded = new HashSet<>();
    if (vm != null) {
      Unit.disksOf(vm).forEach(disk -> excluded.add(DiskAddress.parse(disk)));
      batch.disks.forEach(disk -> excluded.remove(Unit.address(disk)));
    }
    if (vm != null && (excluded.isEmpty() || batch.units.getFirst().isVirtual())) {
      takeVm(batch, vm, excluded).forEach(view -> taken.put(view.disk(), view.id()));
    } else {
      for (Resolver.Found disk : batch.disks) {
        taken.put(
            disk.address(),
            services
                .snapshots()
                .create(Unit.address(disk), batch.name, SnapshotKindChoice.AUTO)
                .id());
      }
      if (vm != null
          && vm.status() == VmStatus.RUNNING
          && (batch.disks.size() > 1 || wantsQuiesce(batch))) {
        events.failed(
            batch.label(),
            "@%s is neither atomic nor quiesced: on external storage that needs all disks of the VM"
                .formatted(batch.name),
            "Give all its disks the same schedule: varve schedule list");
      }
    }
    events.add(Kind.TAKEN, batch.label(), List.of(batch.name), "took @" + batch.name);
  }

  private static boolean wantsQuiesce(Batch batch) {
    return batch.units.stream().anyMatch(unit -> unit.schedule().quiesce());
  }

  /// The longest that one of the schedules sets.
  private static @Nullable Duration freezeTimeout(Batch batch) {
    return batch.units.stream()
        .map(unit -> unit.schedule().freezeTimeout())
        .filter(Objects::nonNull)
        .max(Duration::compareTo)
        .orElse(null);
  }

  private List<SnapshotView> takeVm(Batch batch, VmView vm, Set<DiskAddress> excluded) {
    boolean quiesce = wantsQuiesce(batch) && vm.status() == VmStatus.RUNNING;
    VmSnapshotOutcome outcome;
    try {
      outcome =
          services
              .vms()
              .snapshot(
                  vm.name(),
                  batch.name,
                  new VmSnapshotSpec(quiesce, false, freezeTimeout(batch)),
                  excluded);
    } catch (AlreadyExistsException | BusyException | CancelledException e) {
      throw e;
    } catch (VarveException e) {
      if (!quiesce) {
        throw e;
      }
      // A crash-consistent snapshot is better than none.
      outcome = services.vms().snapshot(vm.name(), batch.name, VmSnapshotSpec.PLAIN, excluded);
      events.failed(
          batch.label(),
          "@%s is only crash-consistent, the guest was not quiesced: %s"
              .formatted(batch.name, e.reason()),
          e.cure());
    }
    if (!outcome.left().isEmpty()) {
      events.add(
          Kind.NOTE,
          batch.label(),
          List.of(batch.name),
          "not in a pool and not included: " + String.join(", ", outcome.left()));
    }
    outcome
        .troubles()
        .forEach(trouble -> events.add(Kind.NOTE, batch.label(), List.of(batch.name), trouble));
    return outcome.disks();
  }

  /// Records the snapshots that an interrupted run has taken.
  void settle(PoolSite site) throws IOException {
    Notes noted = notes.read(site);
    Map<UUID, Note> found = new LinkedHashMap<>();
    List<Note> settled = new ArrayList<>();
    for (Note making : noted.all(PoolNotes.MAKING)) {
      Instant at = making.time("at");
      UUID id = Note.uuid(making.id());
      DiskRow disk = id == null ? null : context.read(tx -> tx.disk(id)).orElse(null);
      if (at == null || disk == null) {
        settled.add(making);
        continue;
      }
      Resolver.Found there = new Resolver.Found(site, disk);
      events.attempt(
          there.address(),
          "an interrupted snapshot was not recovered",
          () -> {
            services.disks().finish(Unit.address(there));
            Shown.of(context, services, noted, there).stream()
                .filter(
                    each -> each.name().equals(making.text("name")) && !each.taken().isBefore(at))
                .forEach(each -> found.put(disk.id(), scheduled(each.id(), making)));
            settled.add(making);
          });
    }
    if (settled.isEmpty()) {
      return;
    }
    notes.change(
        site,
        now -> {
          for (Note making : settled) {
            now.remove(PoolNotes.MAKING, making.id());
          }
          found.forEach((disk, note) -> {
            now.put(note);
            now.put(Note.of(PoolNotes.SEEN, disk).with("at", note.text("at")));
          });
          return true;
        });
  }
}

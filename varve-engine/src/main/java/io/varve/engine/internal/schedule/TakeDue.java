// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.AutomaticNames;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.model.VmSnapshotSpec;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Takes the snapshots that are due. Order:
///
/// 1. a note of each that is about to be taken, with its name
/// 2. the snapshots
/// 3. notes that they are the schedule's
///
/// A run that died after 1 left notes by which the next one knows what is the schedule's.
final class TakeDue {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'auto-'yyyy-MM-dd-HHmm");

  private final Context context;
  private final Varve varve;
  private final PoolNotes notes;
  private final Events events;

  TakeDue(Context context, Varve varve, PoolNotes notes, Events events) {
    this.context = context;
    this.varve = varve;
    this.notes = notes;
    this.events = events;
  }

  /// When a disk's next snapshot is due. Null, which is at once, where none was taken yet, and
  /// where the last one is from the future: the clock was wrong then, or is.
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

  void run(List<Unit> units, Instant now) throws IOException {
    Map<UUID, String> names = new LinkedHashMap<>();
    List<Resolver.Found> disks = new ArrayList<>();
    for (Unit unit : units) {
      String name = freeName(unit, now);
      unit.disks().forEach(disk -> names.put(disk.disk().id(), name));
      disks.addAll(unit.disks());
    }
    notes.change(
        disks,
        (noted, disk) ->
            noted.put(
                Note.of(PoolNotes.MAKING, disk.disk().id())
                    .with("name", names.get(disk.disk().id()))
                    .with("at", now)));
    Map<UUID, UUID> taken = new LinkedHashMap<>();
    List<Resolver.Found> seen = new ArrayList<>();
    for (Unit unit : units) {
      try {
        take(unit, String.valueOf(names.get(unit.disks().getFirst().disk().id())), taken);
        seen.addAll(unit.disks());
      } catch (VarveException e) {
        events.failed(unit.label(), "no snapshot: " + e.reason(), e.cure());
      }
    }
    notes.change(
        disks,
        (noted, disk) -> {
          UUID id = disk.disk().id();
          noted.remove(PoolNotes.MAKING, id);
          if (taken.get(id) != null) {
            noted.put(scheduled(taken.get(id), id, String.valueOf(names.get(id)), now));
          }
          if (seen.contains(disk)) {
            noted.put(Note.of(PoolNotes.SEEN, id).with("at", now));
          }
        });
  }

  private static Note scheduled(UUID snapshot, UUID disk, String name, Instant at) {
    return Note.of(PoolNotes.SNAPSHOT, snapshot)
        .with("scheduled", "yes")
        .with("disk", disk)
        .with("name", name)
        .with("at", at);
  }

  private String freeName(Unit unit, Instant now) {
    return AutomaticNames.free(
        NAME.format(now.atZone(context.config().zone())),
        name ->
            context.read(tx ->
                unit.disks().stream()
                    .anyMatch(disk -> tx.snapshot(disk.disk().id(), name).isPresent())));
  }

  private void take(Unit unit, String name, Map<UUID, UUID> taken) {
    if (unit.disks().stream().allMatch(disk -> Rest.isUnchanged(varve, Unit.address(disk)))) {
      events.add(
          Kind.UNCHANGED, unit.label(), List.of(), "nothing has changed since its last snapshot");
      return;
    }
    if (unit.vm() == null) {
      DiskAddress disk = Unit.address(unit.disks().getFirst());
      note(varve.snapshots().create(disk, name, SnapshotKindChoice.AUTO), unit, taken);
    } else {
      boolean quiesce = unit.schedule().quiesce() && unit.runs();
      for (SnapshotView view : takeVm(unit.vm(), name, quiesce)) {
        note(view, unit, taken);
      }
    }
    events.add(Kind.TAKEN, unit.label(), List.of(name), "took @" + name);
  }

  private List<SnapshotView> takeVm(String vm, String name, boolean quiesce) {
    try {
      return varve.vms().snapshot(vm, name, new VmSnapshotSpec(quiesce, false)).disks();
    } catch (AlreadyExistsException | BusyException e) {
      throw e;
    } catch (VarveException e) {
      if (!quiesce) {
        throw e;
      }
      List<SnapshotView> plain = varve.vms().snapshot(vm, name, VmSnapshotSpec.PLAIN).disks();
      events.add(Kind.NOTE, "VM " + vm, List.of(name), "its guest was not quiesced: " + e.reason());
      return plain;
    }
  }

  private static void note(SnapshotView view, Unit unit, Map<UUID, UUID> taken) {
    unit.disks().stream()
        .filter(disk -> disk.address().equals(view.disk()))
        .forEach(disk -> taken.put(disk.disk().id(), view.id()));
  }

  /// Finds out what a run that died has taken.
  void settle(PoolSite site) throws IOException {
    Notes noted = notes.read(site);
    Map<UUID, Note> found = new LinkedHashMap<>();
    for (Note making : noted.all(PoolNotes.MAKING)) {
      Instant at = making.time("at");
      UUID id = Note.uuid(making.id());
      DiskRow disk = id == null ? null : context.read(tx -> tx.disk(id)).orElse(null);
      if (at == null || disk == null) {
        continue;
      }
      Resolver.Found there = new Resolver.Found(site, disk);
      // It may have died within the snapshot, which is finished or undone first.
      varve.disks().finish(Unit.address(there));
      Shown.of(context, varve, noted, there).stream()
          .filter(each -> each.name().equals(making.text("name")) && !each.taken().isBefore(at))
          .forEach(each -> found.put(disk.id(), scheduled(each.id(), disk.id(), each.name(), at)));
    }
    notes.change(
        site,
        now -> {
          for (Note making : noted.all(PoolNotes.MAKING)) {
            now.remove(PoolNotes.MAKING, making.id());
          }
          found.forEach((disk, note) -> {
            now.put(note);
            now.put(noted.get(PoolNotes.MAKING, disk).as(PoolNotes.SEEN).with("name", null));
          });
          return true;
        });
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.Names;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Schedules;
import io.varve.engine.internal.EngineServices;
import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.NotesFile;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.UpkeepEvent;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Schedules, and the descriptions and expiry times of snapshots.
public final class SchedulesImpl implements Schedules {
  private final Context context;
  private final EngineServices services;
  private final Resolver resolver;
  private final PoolNotes notes;

  public SchedulesImpl(Context context, EngineServices services) {
    this.context = context;
    this.services = services;
    this.resolver = new Resolver(context);
    this.notes = new PoolNotes(context);
  }

  @Override
  public ScheduleSubject subject(String name) {
    return Problems.guard(() -> new Subjects(context, services).find(name));
  }

  /// Where the note of a schedule lies, and under which id.
  private record Place(NotesFile file, Object id) {}

  private Place place(ScheduleSubject subject) {
    return switch (subject.kind()) {
      case POOL -> new Place(notes.of(resolver.pool(subject.name())), PoolNotes.POOL);
      case DISK -> {
        Resolver.Found disk = resolver.disk(DiskAddress.parseDisk(subject.name()));
        yield new Place(notes.of(disk.site()), disk.disk().id());
      }
      case VM -> new Place(notes.ofVms(), subject.name());
    };
  }

  @Override
  public Schedule set(Schedule schedule) {
    return Problems.guard(() -> {
      if (schedule.subject().kind() == ScheduleSubject.Kind.VM) {
        services.vms().show(schedule.subject().name());
      }
      Place place = place(schedule.subject());
      return place.file.change(all -> {
        all.put(PoolNotes.note(place.id, schedule));
        return schedule;
      });
    });
  }

  @Override
  public void remove(ScheduleSubject subject) {
    Problems.guard(() -> {
      Place place = place(subject);
      if (place.file.read().find(PoolNotes.SCHEDULE, place.id).isEmpty()) {
        throw new NotFoundException(
            ProblemCode.INVALID_REQUEST,
            subject + " has no schedule",
            "List the schedules: varve schedule list.");
      }
      // First, because another schedule may apply to the disks once this one is gone.
      release(subject);
      place.file.change(all -> all.remove(PoolNotes.SCHEDULE, place.id));
      return true;
    });
  }

  @Override
  public Set<String> dailyDisks() {
    return Problems.guard(() ->
        Units.resolve(context, new PoolNotes(context), services.vms()).all().stream()
            .filter(unit -> !unit.schedule().keep().isNone())
            .filter(unit ->
                Retention.period(unit.schedule().every()).compareTo(Duration.ofDays(1)) <= 0)
            .flatMap(unit -> unit.disks().stream())
            .map(Resolver.Found::address)
            .collect(Collectors.toSet()));
  }

  /// Turns the snapshots of a schedule into manual ones.
  private void release(ScheduleSubject subject) throws IOException {
    PoolNotes read = new PoolNotes(context);
    Units units = Units.resolve(context, read, services.vms());
    Retention retention = new Retention(context, services, read, units);
    boolean vm = subject.kind() == ScheduleSubject.Kind.VM;
    boolean untraceable =
        vm
            && units.withoutDisks().containsKey(subject.name())
            && !retention.hasClaims(subject.name());
    Set<String> disks = new HashSet<>();
    Set<String> snapshots = new HashSet<>();
    if (subject.kind() == ScheduleSubject.Kind.DISK) {
      disks.add(place(subject).id.toString());
    }
    for (Unit unit : units.all()) {
      Schedule schedule = unit.schedule();
      for (Resolver.Found disk : unit.disks()) {
        if (schedule.subject().equals(subject)) {
          disks.add(disk.disk().id().toString());
        } else if (untraceable && unit.is(ScheduleSubject.Kind.POOL) && !schedule.keep().isNone()) {
          // What the pool's rule would delete has been kept for this VM.
          retention
              .expendable(
                  retention.managed(unit, disk),
                  List.of(schedule.keep()),
                  schedule.every(),
                  context.config().clock().instant())
              .forEach(id -> snapshots.add(id.toString()));
        }
      }
    }
    Predicate<Note> released =
        note ->
            note.flag("scheduled")
                && (disks.contains(note.text("disk"))
                    || snapshots.contains(note.id())
                    || (vm && note.text(PoolNotes.VM).equals(subject.name())));
    for (PoolSite site : units.sites()) {
      if (read.read(site).all(PoolNotes.SNAPSHOT).stream().anyMatch(released)) {
        read.change(
            site,
            noted -> {
              noted.all(PoolNotes.SNAPSHOT).stream()
                  .filter(released)
                  .forEach(note ->
                      noted.put(
                          note.with("scheduled", null)
                              .with("name", null)
                              .with("at", null)
                              .with(PoolNotes.VM, null)));
              return true;
            });
      }
    }
  }

  @Override
  public List<String> unreadable() {
    return Problems.guard(() -> {
      Units units = Units.resolve(context, new PoolNotes(context), services.vms());
      Set<String> listed = new HashSet<>();
      units.schedules().forEach(each -> listed.add(each.subject().toString()));
      return units.problems().stream()
          .filter(each -> !listed.contains(each.subject()))
          .map(each -> each.subject() + ": " + each.text())
          .toList();
    });
  }

  @Override
  public List<ScheduleView> list() {
    return Problems.guard(() -> new ScheduleViews(context, services, new PoolNotes(context)).all());
  }

  @Override
  public void run(@Nullable String pool, boolean dryRun, Consumer<UpkeepEvent> heard) {
    Problems.guard(() -> {
      PoolSite only = pool == null ? null : resolver.pool(pool);
      PoolNotes read = new PoolNotes(context);
      new UpkeepRun(context, services, read, new Events(heard), dryRun).run(only);
      return true;
    });
  }

  @Override
  public void describe(DiskAddress snapshot, String text) {
    Names.checkText("description", text);
    change(snapshot, note -> note.with("text", text.isBlank() ? null : text.strip()));
  }

  @Override
  public void expire(DiskAddress snapshot, @Nullable Instant when) {
    if (when != null && !when.isAfter(context.config().clock().instant())) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'" + snapshot + "' cannot expire at " + when + ": that time has passed",
          "To delete it now: varve snapshot delete " + snapshot + ".");
    }
    change(snapshot, note -> note.with("expires", when));
  }

  private void change(DiskAddress snapshot, UnaryOperator<Note> change) {
    Problems.guard(() -> {
      SnapshotView view = services.snapshots().show(snapshot);
      Resolver.Found disk = resolver.disk(DiskAddress.parseDisk(view.disk()));
      return notes
          .of(disk.site())
          .change(all -> {
            Note note = change.apply(all.get(PoolNotes.SNAPSHOT, view.id()));
            if (note.with("disk", null).values().isEmpty()) {
              all.remove(PoolNotes.SNAPSHOT, view.id());
            } else {
              all.put(note.with("disk", disk.disk().id()));
            }
            return true;
          });
    });
  }

  @Override
  public Map<UUID, SnapshotRemark> remarks(DiskAddress disk) {
    return Problems.guard(() -> {
      Map<UUID, SnapshotRemark> remarks = new LinkedHashMap<>();
      for (Note note : notes.of(resolver.disk(disk).site()).read().all(PoolNotes.SNAPSHOT)) {
        UUID id = Note.uuid(note.id());
        if (id != null) {
          remarks.put(
              id,
              new SnapshotRemark(note.text("text"), note.time("expires"), note.flag("scheduled")));
        }
      }
      return remarks;
    });
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.copies;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.EngineServices;
import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.notes.NotesFile;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// The pools, disks and VMs that upkeep replicates. They are recorded in the home and never in a
/// pool, because a record names a host to connect to.
///
/// | kind | id | values |
/// |---|---|---|
/// | `follow` | subject and destination | `disk`: the id of a followed disk, which survives a rename |
final class Follows {
  private static final String FOLLOW = "follow";

  private final Context context;
  private final EngineServices services;
  private final Schedules schedules;

  Follows(Context context, EngineServices services, Schedules schedules) {
    this.context = context;
    this.services = services;
    this.schedules = schedules;
  }

  private static String name(ScheduleSubject subject) {
    return subject.kind().name().toLowerCase(Locale.ROOT) + ":" + subject.name();
  }

  private static String destination(Note note) {
    return note.id().substring(note.id().indexOf(' ') + 1);
  }

  /// The subject by its current name. If a followed disk was deleted, its name is followed.
  private String subject(Note note) {
    UUID id = Note.uuid(note.text("disk"));
    DiskRow disk = id == null ? null : context.read(tx -> tx.disk(id)).orElse(null);
    PoolRow pool = disk == null ? null : context.read(tx -> tx.pool(disk.pool())).orElse(null);
    return disk == null || pool == null
        ? note.id().substring(0, Math.max(0, note.id().indexOf(' ')))
        : "disk:" + pool.name() + "/" + disk.name();
  }

  /// @return false if it was followed already
  boolean add(String what, String to) throws IOException {
    ScheduleSubject subject = schedules.subject(what);
    UUID disk =
        subject.kind() == ScheduleSubject.Kind.DISK
            ? new Resolver(context).disk(DiskAddress.parseDisk(subject.name())).disk().id()
            : null;
    return NotesFile.ofHome(context)
        .change(notes -> {
          List<Note> same = matching(notes, to, name(subject)::equals);
          String id = name(subject) + " " + to;
          Note wanted = Note.of(FOLLOW, id).with("disk", disk);
          if (same.equals(List.of(wanted))) {
            return false;
          }
          same.forEach(note -> notes.remove(FOLLOW, note.id()));
          // A followed disk that had this name before keeps its record, under its current name.
          notes
              .find(FOLLOW, id)
              .ifPresent(renamed ->
                  notes.put(new Note(FOLLOW, subject(renamed) + " " + to, renamed.values())));
          notes.put(wanted);
          return same.isEmpty();
        });
  }

  /// @param what may no longer exist
  /// @return false if it was not followed
  boolean remove(String what, String to) throws IOException {
    try {
      return remove(to, name(schedules.subject(what))::equals);
    } catch (NotFoundException e) {
      if (remove(to, name -> name.equals(what) || name.endsWith(":" + what))) {
        return true;
      }
      throw e;
    }
  }

  private boolean remove(String to, Predicate<String> subject) throws IOException {
    return NotesFile.ofHome(context)
        .change(notes -> {
          List<Note> same = matching(notes, to, subject);
          same.forEach(note -> notes.remove(FOLLOW, note.id()));
          return !same.isEmpty();
        });
  }

  private List<Note> matching(Notes notes, String to, Predicate<String> subject) {
    return notes.all(FOLLOW).stream()
        .filter(note -> destination(note).equals(to) && subject.test(subject(note)))
        .toList();
  }

  List<Copies.Followed> all() throws IOException {
    List<Copies.Followed> all = new ArrayList<>();
    for (Note note : NotesFile.ofHome(context).read().all(FOLLOW)) {
      String what = subject(note);
      try {
        all.add(new Copies.Followed(what, destination(note), disks(what)));
      } catch (VarveException e) {
        all.add(new Copies.Followed(what, destination(note), List.of(), e.reason()));
      }
    }
    return all;
  }

  /// The addresses of a subject's disks.
  ///
  /// @throws RefusedException for a VM without a known disk in a pool
  List<String> disks(String what) {
    ScheduleSubject subject = schedules.subject(what);
    return switch (subject.kind()) {
      case DISK -> List.of(subject.name());
      case POOL -> {
        PoolSite site = new Resolver(context).pool(subject.name());
        Problems.guard(() -> {
          site.requirePresent();
          return true;
        });
        yield context.read(tx -> tx.disksOfPool(site.row().id())).stream()
            .map(disk -> subject.name() + "/" + disk.name())
            .toList();
      }
      case VM -> disks(services.vms().show(subject.name()));
    };
  }

  private static List<String> disks(VmView vm) {
    // SourceGroup names the disks that are not in the VM's snapshots.
    List<String> disks =
        Stream.concat(
                vm.disks().stream().map(VmDiskView::disk),
                vm.excluded().stream().map(ExcludedDisk::served))
            .filter(Objects::nonNull)
            .distinct()
            .toList();
    if (disks.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has no known disk in a pool%s"
              .formatted(vm.name(), vm.problem() == null ? "" : ": " + vm.problem()),
          "See its disks: varve vm show " + vm.name() + ".");
    }
    return disks;
  }
}

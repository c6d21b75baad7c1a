// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.notes.NotesFile;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// The notes of pools as schedules use them.
///
/// | kind | id | values |
/// |---|---|---|
/// | `schedule` | `pool`, or of a disk; in the home the name of a VM | `keep`, `every`, `stop`,
///   `quiesce`, `freeze-timeout` |
/// | `seen` | of a disk | `at`: when its schedule was last seen to |
/// | `making` | of a disk | `name`, `at`: a snapshot that a schedule is about to take |
/// | `snapshot` | of a snapshot | `disk`; `name`, `at`, `scheduled`, `vm` of one that a schedule took;
///   `expires`, `text` |
final class PoolNotes {
  static final String SCHEDULE = NotesFile.SCHEDULE;
  static final String SEEN = "seen";
  static final String MAKING = "making";
  static final String SNAPSHOT = "snapshot";
  static final String POOL = "pool";
  static final String VM = "vm";

  private final Context context;

  /// What was read: a pool of thousands of snapshots is asked for each of its disks.
  private final Map<UUID, Notes> known = new HashMap<>();

  /// For one run or one look.
  PoolNotes(Context context) {
    this.context = context;
  }

  NotesFile of(PoolSite site) {
    return new NotesFile(context, site);
  }

  /// The notes of a pool as they were when they were first read, or last changed here.
  Notes read(PoolSite site) throws IOException {
    UUID pool = site.row().id();
    Notes notes = known.get(pool);
    if (notes == null) {
      notes = of(site).read();
      known.put(pool, notes);
    }
    return notes;
  }

  void reload(PoolSite site) {
    known.remove(site.row().id());
  }

  <T> T change(PoolSite site, NotesFile.Change<T> change) throws IOException {
    known.remove(site.row().id());
    return of(site).change(change);
  }

  NotesFile ofVms() {
    return NotesFile.ofHome(context);
  }

  /// Changes what is noted of a disk.
  interface Change {
    void run(Notes notes, Resolver.Found disk);
  }

  /// Changes what is noted of several disks, each pool's at once.
  void change(Collection<Resolver.Found> disks, Change change) throws IOException {
    Map<UUID, List<Resolver.Found>> byPool = new LinkedHashMap<>();
    for (Resolver.Found disk : disks) {
      byPool.computeIfAbsent(disk.site().row().id(), _ -> new ArrayList<>()).add(disk);
    }
    for (List<Resolver.Found> ofPool : byPool.values()) {
      change(
          ofPool.getFirst().site(),
          notes -> {
            ofPool.forEach(disk -> change.run(notes, disk));
            return true;
          });
    }
  }

  static Note note(Object id, Schedule schedule) {
    return Note.of(SCHEDULE, id)
        .with("keep", schedule.keep())
        .with("every", schedule.every())
        .with("stop", schedule.stopAt())
        .with("quiesce", schedule.quiesce() ? "yes" : null)
        .with(
            "freeze-timeout",
            schedule.freezeTimeout() == null ? null : schedule.freezeTimeout().toSeconds());
  }

  /// @throws IllegalArgumentException if this version cannot parse it
  static Schedule schedule(Note note, ScheduleSubject subject) {
    int timeout = note.number("freeze-timeout", 0);
    return new Schedule(
        subject,
        Keep.parse(note.text("keep")),
        Cadence.parse(note.text("every")),
        note.number("stop", Schedule.USUAL_STOP),
        note.flag("quiesce"),
        timeout == 0 ? null : Duration.ofSeconds(timeout));
  }
}

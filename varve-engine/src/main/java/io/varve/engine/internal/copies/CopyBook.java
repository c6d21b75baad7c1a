// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.copies;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.notes.NotesFile;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.schedule.Rest;
import io.varve.engine.internal.tree.AutomaticNames;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What the sending side knows of copies. The newest snapshot that both sides have is held, so that
/// no schedule and no person deletes what the next copy goes on from.
///
/// | kind | id | values |
/// |---|---|---|
/// | `copy` | of a disk, and where to | `disk`, `to`, `base`: the snapshot that both have, `last`,
///   `problem` |
/// | `snapshot` | of a snapshot | `copy` of one that was taken for a copy; `name` |
final class CopyBook {
  static final String COPY = NotesFile.COPY;
  private static final String SNAPSHOT = "snapshot";
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'copy-'yyyy-MM-dd-HHmmss");

  private final Context context;
  private final Varve varve;

  CopyBook(Context context, Varve varve) {
    this.context = context;
    this.varve = varve;
  }

  private Resolver.Found found(DiskAddress disk) {
    return new Resolver(context).disk(disk);
  }

  NotesFile notes(DiskAddress disk) {
    return new NotesFile(context, found(disk).site());
  }

  private static String id(Resolver.Found disk, String to) {
    return disk.disk().id() + " " + to;
  }

  /// Takes a snapshot to send, where the disk has changed since its last. A disk that cannot be
  /// snapshotted now is sent as far as it has snapshots.
  void takeFor(DiskAddress disk) throws IOException {
    if (Rest.isUnchanged(varve, disk)) {
      return;
    }
    Instant now = Instant.ofEpochMilli(context.now());
    List<String> names = varve.snapshots().list(disk).stream().map(SnapshotView::name).toList();
    String name =
        AutomaticNames.free(NAME.format(now.atZone(context.config().zone())), names::contains);
    SnapshotView taken;
    try {
      taken = varve.snapshots().create(disk, name, SnapshotKindChoice.AUTO);
    } catch (BusyException e) {
      if (line(disk).isEmpty()) {
        throw e;
      }
      return;
    }
    Note note =
        Note.of(SNAPSHOT, taken.id())
            .with("copy", "yes")
            .with("disk", found(disk).disk().id())
            .with("name", name);
    notes(disk)
        .change(notes -> {
          notes.put(note);
          return true;
        });
  }

  /// The snapshots that the disk stands on, the oldest first.
  List<SnapshotView> line(DiskAddress disk) {
    return line(disk, varve.disks().show(disk).parent());
  }

  /// Those of the disk that a fast clone was made from, up to the one that it stands on. None for
  /// any other disk.
  List<SnapshotView> beneath(DiskAddress disk) {
    DiskView view = varve.disks().show(disk);
    if (view.clonedFrom() == null) {
      return List.of();
    }
    try {
      DiskAddress from = DiskAddress.parseSnapshot(view.pool() + "/" + view.clonedFrom());
      return line(from.diskOnly(), from.snapshot());
    } catch (VarveException _) {
      // That disk is deleted.
      return List.of();
    }
  }

  private List<SnapshotView> line(DiskAddress disk, @Nullable String newest) {
    Map<String, SnapshotView> byName = new HashMap<>();
    varve.snapshots().list(disk).forEach(view -> byName.put(view.name(), view));
    List<SnapshotView> line = new ArrayList<>();
    SnapshotView at = newest == null ? null : byName.remove(newest);
    while (at != null) {
      line.add(at);
      at = at.parent() == null ? null : byName.remove(at.parent());
    }
    return line.reversed();
  }

  /// True for a snapshot that nobody took by hand.
  boolean isByClock(DiskAddress disk, SnapshotView snapshot) throws IOException {
    Note note = notes(disk).read().get(SNAPSHOT, snapshot.id());
    return note.text("name").equals(snapshot.name())
        && (note.flag("copy") || note.flag("scheduled"));
  }

  /// Both sides have this one now.
  void common(DiskAddress disk, String to, SnapshotView base) throws IOException {
    Resolver.Found found = found(disk);
    Note before = notes(disk).read().get(COPY, id(found, to));
    if (!before.text("base").equals(base.id().toString())) {
      hold(disk, to, base);
    }
    Instant now = Instant.ofEpochMilli(context.now());
    notes(disk)
        .change(notes -> {
          notes.put(
              before
                  .with("disk", found.disk().id())
                  .with("to", to)
                  .with("base", base.id())
                  .with("last", now)
                  .with("problem", null));
          return true;
        });
  }

  /// Holds one and lets the others go, those of a run that died too.
  private void hold(DiskAddress disk, String to, @Nullable SnapshotView base) {
    String holder = "copy to " + to;
    List<HoldView> holds = varve.snapshots().holds(disk);
    String address = base == null ? "" : base.disk() + "@" + base.name();
    if (base != null
        && base.kind() == SnapshotKind.STORAGE
        && holds.stream().noneMatch(hold -> hold.snapshot().equals(address))) {
      varve.snapshots().hold(DiskAddress.parse(address), holder, "the next copy goes on from it");
    }
    for (HoldView hold : holds) {
      if (hold.holder().equals(holder) && !hold.snapshot().equals(address)) {
        varve.snapshots().release(DiskAddress.parse(hold.snapshot()));
      }
    }
  }

  /// Deletes snapshots that were taken for copies, once no copy goes on from them.
  List<UUID> deleteUnneeded(DiskAddress disk) throws IOException {
    Notes notes = notes(disk).read();
    List<String> bases = notes.all(COPY).stream().map(note -> note.text("base")).toList();
    List<DiskAddress> unneeded =
        line(disk).stream()
            .filter(view -> notes.get(SNAPSHOT, view.id()).flag("copy"))
            .filter(view -> notes.get(SNAPSHOT, view.id()).text("name").equals(view.name()))
            .filter(view -> !bases.contains(view.id().toString()) && view.clones().isEmpty())
            .map(view -> disk.at(view.name()))
            .toList();
    try {
      return unneeded.isEmpty() ? List.of() : varve.snapshots().delete(unneeded).jobs();
    } catch (VarveException _) {
      // A user holds one, or a program is at work on the disk. The next copy tries again.
      return List.of();
    }
  }

  /// @param wanted the user wants the copy to follow; else a place that never worked was a slip
  void failed(DiskAddress disk, String to, String why, boolean wanted) throws IOException {
    Resolver.Found found = found(disk);
    notes(disk)
        .change(notes -> {
          if (!wanted && notes.find(COPY, id(found, to)).isEmpty()) {
            return false;
          }
          notes.put(
              notes
                  .get(COPY, id(found, to))
                  .with("disk", found.disk().id())
                  .with("to", to)
                  .with("problem", why));
          return true;
        });
  }

  void forget(DiskAddress disk, String to) throws IOException {
    Resolver.Found found = found(disk);
    hold(disk, to, null);
    notes(disk).change(notes -> notes.remove(COPY, id(found, to)));
  }
}

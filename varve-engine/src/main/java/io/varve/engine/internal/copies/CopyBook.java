// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.copies;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.notes.NotesFile;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The sender's records of its replicas, in the notes of the source's pool.
///
/// | kind | id | values |
/// |---|---|---|
/// | `copy` | disk id and destination | `disk`, `to`, `name` of the replica, `base`: the snapshot
///   sent last, `pending` while the replica is not on it, `others`: the replicated snapshots that
///   are not its ancestors, `last`, `problem` |
/// | `snapshot` | snapshot id | `copy` if it was taken for replication; `disk`, `name` |
final class CopyBook {
  private static final String COPY = NotesFile.COPY;
  private static final String SNAPSHOT = "snapshot";

  private final Context context;

  CopyBook(Context context) {
    this.context = context;
  }

  private NotesFile notes(Resolver.Found disk) {
    return new NotesFile(context, disk.site());
  }

  private static String id(Resolver.Found disk, String to) {
    return disk.disk().id() + " " + to;
  }

  /// The records of a pool, without those of deleted disks.
  List<Note> all(PoolSite site) throws IOException {
    return new NotesFile(context, site)
        .read().all(COPY).stream().filter(note -> disk(note) != null).toList();
  }

  @Nullable DiskRow disk(Note record) {
    UUID id = Note.uuid(record.text("disk"));
    return id == null ? null : context.read(tx -> tx.disk(id)).orElse(null);
  }

  boolean exists(Resolver.Found disk, String to) throws IOException {
    return notes(disk).read().find(COPY, id(disk, to)).isPresent();
  }

  @Nullable UUID base(Resolver.Found disk, String to) throws IOException {
    return Note.uuid(notes(disk).read().get(COPY, id(disk, to)).text("base"));
  }

  /// The name under which the disk was last sent; null if it is not known.
  @Nullable String replicaName(Resolver.Found disk, String to) throws IOException {
    String name = notes(disk).read().get(COPY, id(disk, to)).text("name");
    if (!name.isEmpty()) {
      return name;
    }
    // Older versions recorded no name, but a frozen layer keeps the name that its disk had.
    UUID base = base(disk, to);
    for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.disk().id()))) {
      if (row.id().equals(base) && row.kind() == SnapshotKind.STORAGE) {
        LayerRow layer = context.read(tx -> Layers.require(tx, row.layer()));
        return LayerFiles.identity(disk.site().file(layer))
            .map(VarveIdentity::diskName)
            .orElse(null);
      }
    }
    return null;
  }

  /// Records that the receiver has a snapshot.
  ///
  /// @param others the snapshots that it also has, except the ancestors of `base`
  /// @param current the replica has been moved to it
  void replicated(
      Resolver.Found disk,
      String to,
      String name,
      UUID base,
      List<UUID> others,
      boolean current,
      @Nullable String problem)
      throws IOException {
    Instant now = Instant.ofEpochMilli(context.now());
    String ids = others.stream().map(UUID::toString).collect(Collectors.joining(","));
    change(
        disk,
        to,
        true,
        note ->
            note.with("name", name)
                .with("base", base)
                .with("others", ids.isEmpty() ? null : ids)
                .with("pending", current ? null : "yes")
                .with("last", now)
                .with("problem", problem));
  }

  /// The snapshots that a record shows the receiver to have.
  static Set<UUID> received(Note record, History history) {
    Set<UUID> ids = new HashSet<>();
    history.upTo(history.find(Note.uuid(record.text("base")))).forEach(view -> ids.add(view.id()));
    String others = record.text("others");
    history.all().stream()
        .map(SnapshotView::id)
        .filter(id -> others.contains(id.toString()))
        .forEach(ids::add);
    return ids;
  }

  /// The names of the snapshots on other branches than the current one that the receiver lacks.
  /// Those that were taken only to be replicated do not count.
  List<String> omitted(Resolver.Found disk, History history, Set<UUID> received)
      throws IOException {
    List<SnapshotView> omitted = new ArrayList<>(history.besides(history.current()));
    omitted.removeIf(view -> received.contains(view.id()));
    if (!omitted.isEmpty()) {
      omitted.removeAll(temporary(disk, omitted));
    }
    return omitted.stream().map(SnapshotView::name).toList();
  }

  void renamed(Resolver.Found disk, String to, String name) throws IOException {
    change(disk, to, false, note -> note.with("name", name));
  }

  /// @param followed record it even if the disk was never sent to this destination
  void failed(Resolver.Found disk, String to, String why, boolean followed) throws IOException {
    change(disk, to, followed, note -> note.with("problem", why));
  }

  private void change(Resolver.Found disk, String to, boolean create, UnaryOperator<Note> change)
      throws IOException {
    notes(disk)
        .change(notes -> {
          if (create || notes.find(COPY, id(disk, to)).isPresent()) {
            Note note = notes.get(COPY, id(disk, to));
            notes.put(change.apply(note.with("disk", disk.disk().id()).with("to", to)));
          }
          return true;
        });
  }

  void forget(Resolver.Found disk, String to) throws IOException {
    notes(disk).change(notes -> notes.remove(COPY, id(disk, to)));
  }

  /// Records that a snapshot was taken only to be replicated.
  void markTemporary(Resolver.Found disk, SnapshotView snapshot) throws IOException {
    notes(disk)
        .change(notes -> {
          notes.put(
              Note.of(SNAPSHOT, snapshot.id())
                  .with("copy", "yes")
                  .with("disk", disk.disk().id())
                  .with("name", snapshot.name()));
          return true;
        });
  }

  /// Those of `snapshots` that were taken only to be replicated.
  List<SnapshotView> temporary(Resolver.Found disk, List<SnapshotView> snapshots)
      throws IOException {
    Notes notes = notes(disk).read();
    return snapshots.stream().filter(view -> hasFlag(notes, view, "copy")).toList();
  }

  boolean isScheduled(Resolver.Found disk, SnapshotView snapshot) throws IOException {
    return hasFlag(notes(disk).read(), snapshot, "scheduled");
  }

  /// When a snapshot was taken. For a received one, `created` is the time of its arrival.
  Instant taken(Resolver.Found disk, SnapshotView snapshot) throws IOException {
    Instant recorded = notes(disk).read().get(SNAPSHOT, snapshot.id()).time("at");
    return recorded == null ? snapshot.created() : recorded;
  }

  /// True for a snapshot that no user took.
  boolean isAutomatic(Resolver.Found disk, SnapshotView snapshot) throws IOException {
    Notes notes = notes(disk).read();
    return hasFlag(notes, snapshot, "copy") || hasFlag(notes, snapshot, "scheduled");
  }

  /// A snapshot that a user has renamed belongs to that user.
  private static boolean hasFlag(Notes notes, SnapshotView snapshot, String flag) {
    Note note = notes.get(SNAPSHOT, snapshot.id());
    return note.flag(flag) && note.text("name").equals(snapshot.name());
  }
}

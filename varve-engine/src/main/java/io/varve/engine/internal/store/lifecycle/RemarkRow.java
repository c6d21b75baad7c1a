// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// A snapshot's description and expiry time, and who took it.
///
/// @param disk the disk that had the snapshot when the row was written
/// @param expires an ISO 8601 instant. It is kept as text so that upkeep can report an invalid one
/// @param group null unless it was taken at one instant with the snapshots of other VMs
public record RemarkRow(
    UUID snapshot,
    UUID disk,
    String description,
    @Nullable String expires,
    Mark mark,
    @Nullable Group group) {
  public static final RowType<RemarkRow> ROWS =
      RowType.<RemarkRow>of(
              "remark",
              RemarkRow::snapshot,
              (row, out) -> {
                out.id(row.snapshot)
                    .id(row.disk)
                    .text(row.description)
                    .text(row.expires)
                    .constant(row.mark.origin)
                    .text(row.mark.name)
                    .number(StoredValues.millis(row.mark.taken))
                    .number(row.mark.sequence)
                    .text(row.mark.vm);
                if (row.group != null) {
                  out.id(row.group.id).texts(row.group.vms);
                }
              },
              in ->
                  new RemarkRow(
                      in.id(),
                      in.id(),
                      StoredValues.printable(in.text()),
                      in.textOrNull(),
                      new Mark(
                          Origin.of(in.text()),
                          in.text(),
                          StoredValues.time(in.numberOrNull()),
                          in.number(),
                          in.text()),
                      Group.read(in)))
          .ownedBy(RemarkRow::snapshot);

  public RemarkRow(
      UUID snapshot, UUID disk, String description, @Nullable String expires, Mark mark) {
    this(snapshot, disk, description, expires, mark, null);
  }

  /// A snapshot of several VMs.
  ///
  /// @param vms their names at that time
  public record Group(UUID id, List<String> vms) {
    private static @Nullable Group read(FieldReader in) {
      UUID id = in.idOrNull();
      return id == null
          ? null
          : new Group(id, in.texts().stream().map(StoredValues::printable).toList());
    }
  }

  /// Who took a snapshot, and may therefore delete it. The names are stored.
  public enum Origin {
    USER,
    /// A schedule, or on a replica any automatic process of the sender. Retention deletes it.
    SCHEDULE,
    /// Replication, which deletes it when no replica needs it.
    REPLICATION,
    /// A clone of a disk's current state. The job that flattens a full clone deletes it.
    CLONE,
    /// Clones of a VM's current state. It is deleted with the last of them.
    VM_CLONE,

    /// A command that reads a running disk, and deletes it afterwards.
    READ,
    /// A job that merges into an active layer, and deletes it at once.
    JOB,
    /// A revert or the delete of a VM, which keeps the state that it replaces until the snapshot
    /// expires. It is not replicated, and upkeep deletes it earlier if space is short.
    REVERT;

    /// True if the snapshot is taken only as a step of another operation.
    boolean isIncidental() {
      return this == CLONE || this == READ || this == JOB;
    }

    /// True if the snapshot is part of a schedule's or a replica's history.
    boolean isUnattended() {
      return this == SCHEDULE || this == REPLICATION;
    }

    /// An origin from a later version counts as a user, so that nothing deletes its snapshot.
    static Origin of(String name) {
      return Arrays.stream(values())
          .filter(each -> each.name().equals(name))
          .findAny()
          .orElse(USER);
    }
  }

  /// The claim of its origin on a snapshot.
  ///
  /// @param name the snapshot's original name. A user who renames the snapshot takes it over
  /// @param taken when it was taken, on the sender if it was received
  /// @param sequence orders the scheduled snapshots of a pool, even if the clock went back
  /// @param vm the VM whose schedule manages it; empty for none
  public record Mark(
      Origin origin, String name, @Nullable Instant taken, long sequence, String vm) {
    public static final Mark NONE = new Mark(Origin.USER, "", null, 0, "");

    public Mark withVm(String owner) {
      return new Mark(origin, name, taken, sequence, owner);
    }
  }

  public static RemarkRow empty(UUID snapshot, UUID disk) {
    return new RemarkRow(snapshot, disk, "", null, Mark.NONE);
  }

  /// The stored row, or an empty one.
  public static RemarkRow of(CatalogTx tx, DiskRow disk, UUID snapshot) {
    return ROWS.in(tx, disk.pool()).get(snapshot).orElse(empty(snapshot, disk.id()));
  }

  /// When a snapshot was taken; see [Timestamps#corrected].
  public static Instant dateOf(CatalogTx tx, UUID pool, SnapshotRow snapshot) {
    return Timestamps.corrected(
        Instant.ofEpochMilli(snapshot.createdMillis()),
        ROWS.in(tx, pool).get(snapshot.id()).map(row -> row.mark.taken).orElse(null));
  }

  /// True if a schedule or a replication took the snapshot, and no user has renamed it.
  public boolean isAutomatic(String currentName) {
    return mark.origin.isUnattended() && mark.name.equals(currentName);
  }

  /// True if Varve took the snapshot as a step of another operation, and no user has renamed it.
  public boolean isIncidental(String currentName) {
    return mark.origin.isIncidental() && mark.name.equals(currentName);
  }

  /// Null if the snapshot never expires, or if the stored time is invalid.
  public @Nullable Instant expiry() {
    return StoredValues.instant(expires);
  }

  /// True if the snapshot has this origin and has not been renamed.
  public boolean isFrom(Origin origin, String currentName) {
    return mark.origin == origin && mark.name.equals(currentName);
  }

  /// Like [#isFrom(Origin, String)]; false for a snapshot without a row.
  public static boolean isFrom(CatalogTx tx, UUID pool, SnapshotRow snapshot, Origin origin) {
    return ROWS.in(tx, pool)
        .get(snapshot.id())
        .filter(row -> row.isFrom(origin, snapshot.name()))
        .isPresent();
  }

  /// The ids of a disk's snapshots that exist only to undo a revert.
  public static Set<UUID> undoSnapshots(CatalogTx tx, DiskRow disk) {
    return tx.snapshots(disk.id()).stream()
        .filter(row -> isFrom(tx, disk.pool(), row, Origin.REVERT))
        .map(SnapshotRow::id)
        .collect(Collectors.toSet());
  }

  public RemarkRow withDescription(String text) {
    return new RemarkRow(snapshot, disk, text.strip(), expires, mark, group);
  }

  /// A user who changes the expiry of the state that a revert has kept takes it over.
  public RemarkRow withExpiry(@Nullable Instant time) {
    Mark claim = mark.origin == Origin.REVERT ? Mark.NONE : mark;
    return new RemarkRow(
        snapshot, disk, description, time == null ? null : time.toString(), claim, group);
  }

  public RemarkRow withMark(Mark changed) {
    return new RemarkRow(snapshot, disk, description, expires, changed, group);
  }

  /// Stores this row, or deletes it if it is empty.
  public void store(CatalogTx tx, UUID pool) {
    if (equals(empty(snapshot, disk))) {
      ROWS.in(tx, pool).delete(snapshot);
    } else {
      ROWS.in(tx, pool).put(this);
    }
  }

  /// Draws the next [Mark#sequence] of a pool.
  public static long nextSequence(CatalogTx tx, UUID pool) {
    RowTable<Long> counter = SEQUENCE.in(tx, pool);
    long next = counter.get(SEQUENCE_KEY).orElse(0L) + 1;
    counter.put(next);
    return next;
  }

  /// Makes the next [Mark#sequence] follow those of snapshots that came from another pool.
  public static void continueSequence(CatalogTx tx, UUID pool) {
    long highest =
        ROWS.in(tx, pool).list().stream().mapToLong(row -> row.mark.sequence).max().orElse(0);
    RowTable<Long> counter = SEQUENCE.in(tx, pool);
    if (highest > counter.get(SEQUENCE_KEY).orElse(0L)) {
      counter.put(highest);
    }
  }

  private static final String SEQUENCE_KEY = "pool";
  private static final RowType<Long> SEQUENCE =
      RowType.of(
          "remark-sequence",
          _ -> SEQUENCE_KEY,
          (last, out) -> out.number(last),
          FieldReader::number);
}

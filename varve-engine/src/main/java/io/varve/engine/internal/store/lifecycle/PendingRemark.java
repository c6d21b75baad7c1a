// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.text.Names;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The rows that commit in the same transaction as a new snapshot. They travel in the operation's
/// journal entry, so recovery commits them too.
///
/// Immutable.
public final class PendingRemark {
  /// The name of the journal field that holds [#encode].
  public static final String FIELD = "remark";

  public static final PendingRemark NONE = new PendingRemark(new Args());

  private static final String DESCRIPTION = "description";
  private static final String EXPIRES = "expires";
  private static final String ORIGIN = "origin";
  private static final String TAKEN = "taken";
  private static final String VM = "vm";
  private static final String VM_DISKS = "vm-disks";
  private static final String GROUP = "group";
  private static final String GROUP_VMS = "group-vms";
  private static final String REPLICA_OF = "replica-of";
  private static final String SENDER = "sender";

  private final Args values;

  private final OptionalLong instant;

  private PendingRemark(Args values) {
    this(values, OptionalLong.empty());
  }

  private PendingRemark(Args values, OptionalLong instant) {
    this.values = values;
    this.instant = instant;
  }

  /// A user's description and expiry time.
  ///
  /// @throws InvalidRequestException if the description is invalid or the time has passed
  public static PendingRemark of(SnapshotRemark remark, Instant now) {
    Names.checkText("description", remark.text());
    Instant expires = remark.expires();
    if (expires != null && !expires.isAfter(now)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a new snapshot cannot expire at " + expires + ": that time has passed",
          "Give a later time.");
    }
    if (remark.scheduled()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "only a schedule can take a scheduled snapshot",
          "Give the snapshot an expiry time instead.");
    }

    return new PendingRemark(
        new Args()
            .with(DESCRIPTION, remark.text().isBlank() ? null : remark.text().strip())
            .with(EXPIRES, expires));
  }

  /// Marks a snapshot as scheduled, and records the run of its disk's schedule.
  ///
  /// @param vmDisks the disks that the schedule of `vm` manages
  public static PendingRemark scheduled(Instant run, String vm, List<UUID> vmDisks) {
    return new PendingRemark(
        new Args()
            .with(ORIGIN, RemarkRow.Origin.SCHEDULE)
            .with(TAKEN, run.toEpochMilli())
            .with(VM, vm)
            .withList(VM_DISKS, vmDisks));
  }

  /// Marks a snapshot that Varve takes for its own use. For a schedule, see [#scheduled].
  public static PendingRemark takenBy(RemarkRow.Origin origin) {
    return new PendingRemark(new Args().with(ORIGIN, origin));
  }

  /// For the state that a revert replaces.
  ///
  /// @param expires null if the user has named it, which makes it an ordinary snapshot
  public static PendingRemark replaced(@Nullable Instant expires) {
    return expires == null
        ? NONE
        : new PendingRemark(
            new Args().with(ORIGIN, RemarkRow.Origin.REVERT).with(EXPIRES, expires));
  }

  /// For the copy of a snapshot.
  ///
  /// @param automatic when the original was taken, if no user took it
  public static PendingRemark copied(String description, @Nullable Instant automatic) {
    return new PendingRemark(
        new Args()
            .with(DESCRIPTION, description.isBlank() ? null : description.strip())
            .with(ORIGIN, automatic == null ? null : RemarkRow.Origin.SCHEDULE)
            .with(TAKEN, StoredValues.millis(automatic)));
  }

  /// Also records the disk as a replica.
  ///
  /// @param source null for a superseded source, which only adds a side branch
  /// @param sender the name to record for a new replica, or null
  public PendingRemark received(@Nullable SourceId source, @Nullable String sender) {
    return new PendingRemark(
        Args.decode(values.encode())
            .with(REPLICA_OF, source == null ? "" : source)
            .with(SENDER, sender));
  }

  /// Also records the snapshot as part of a group snapshot.
  public PendingRemark in(RemarkRow.Group group) {
    return new PendingRemark(
        Args.decode(values.encode()).with(GROUP, group.id()).withList(GROUP_VMS, group.vms()));
  }

  /// Extends a VM's schedule to the disks that it has gained since the run began.
  public PendingRemark withVmDisks(List<UUID> disks) {
    return values.textOrNull(VM) == null
        ? this
        : new PendingRemark(Args.decode(values.encode()).withList(VM_DISKS, disks));
  }

  /// For a snapshot of contents that were read earlier. Apply it last; it is not encoded, because
  /// the journal has the snapshot's time.
  public PendingRemark at(long millis) {
    return new PendingRemark(values, OptionalLong.of(millis));
  }

  /// The time of the snapshot, unless that is the present.
  public OptionalLong instant() {
    return instant;
  }

  /// True if a schedule or a replication takes the snapshot.
  public boolean isUnattended() {
    return origin(values).isUnattended();
  }

  /// True if Varve takes the snapshot as a step of another operation.
  public boolean isIncidental() {
    return origin(values).isIncidental();
  }

  private static RemarkRow.Origin origin(Args values) {
    return RemarkRow.Origin.of(String.valueOf(values.textOrNull(ORIGIN)));
  }

  /// The value for the journal; null if there is nothing to commit.
  public @Nullable String encode() {
    String text = values.encode();
    return text.isEmpty() ? null : text;
  }

  /// The inverse of [#encode].
  public static PendingRemark decode(@Nullable String encoded) {
    return encoded == null ? NONE : new PendingRemark(Args.decode(encoded));
  }

  /// Writes the rows, in the transaction that inserts the snapshot.
  ///
  /// @param encoded from [#encode]
  public static void commit(
      CatalogTx tx, @Nullable String encoded, DiskRow disk, UUID snapshot, String name) {
    if (encoded == null) {
      return;
    }

    Args values = Args.decode(encoded);
    RemarkRow.Mark mark = mark(tx, values, disk, name);
    String description = Objects.requireNonNullElse(values.textOrNull(DESCRIPTION), "");
    UUID groupId = values.idOrNull(GROUP);
    RemarkRow.Group group =
        groupId == null ? null : new RemarkRow.Group(groupId, values.list(GROUP_VMS));
    new RemarkRow(snapshot, disk.id(), description, values.textOrNull(EXPIRES), mark, group)
        .store(tx, disk.pool());

    String source = values.textOrNull(REPLICA_OF);
    if (source != null) {
      SourceId id = source.isEmpty() ? null : SourceId.parse(source);
      ReplicaRow.update(tx, disk, row -> row.withSource(id).withSender(values.textOrNull(SENDER)));
    } else if (mark.taken() != null) {
      ScheduleRunRow.ROWS.in(tx, disk.pool()).put(new ScheduleRunRow(disk.id(), mark.taken()));
    }
  }

  private static RemarkRow.Mark mark(CatalogTx tx, Args values, DiskRow disk, String name) {
    RemarkRow.Origin origin = origin(values);
    return switch (origin) {
      // The name shows later whether a received snapshot was renamed here.
      case USER ->
          values.textOrNull(REPLICA_OF) == null
              ? RemarkRow.Mark.NONE
              : new RemarkRow.Mark(origin, name, null, 0, "");
      case REPLICATION, CLONE, VM_CLONE, READ, JOB, REVERT ->
          new RemarkRow.Mark(origin, name, null, 0, "");
      case SCHEDULE -> {
        String vm = values.textOrNull(VM);
        yield new RemarkRow.Mark(
            origin,
            name,
            Instant.ofEpochMilli(values.number(TAKEN)),
            RemarkRow.nextSequence(tx, disk.pool()),
            vm != null && values.ids(VM_DISKS).contains(disk.id()) ? vm : "");
      }
    };
  }
}

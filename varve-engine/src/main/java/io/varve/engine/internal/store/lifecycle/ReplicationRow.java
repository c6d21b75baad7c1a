// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.row.RowType;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The sender's state of one replica.
///
/// @param destination a label for messages and lookups. Varve connects only to a destination that
///   the user gives or that the home follows
/// @param followed some home updates the replica during upkeep
/// @param name the replica's name; empty if unknown
/// @param problem why the last attempt failed; empty if it succeeded
/// @param memory the guest's memory is sent with the snapshots that have it
/// @param code the name of the problem's [ProblemCode]; empty if it has none
/// @param firstFailure when a transfer first failed, if none had succeeded before
public record ReplicationRow(
    UUID disk,
    String destination,
    boolean followed,
    String name,
    Position position,
    String problem,
    boolean memory,
    String code,
    @Nullable Instant firstFailure) {
  public static final RowType<ReplicationRow> ROWS =
      RowType.<ReplicationRow>of(
              "replication",
              row -> key(row.disk, row.destination),
              (row, out) ->
                  out.id(row.disk)
                      .text(row.destination)
                      .flag(row.followed)
                      .text(row.name)
                      .id(row.position.base)
                      .flag(row.position.pending)
                      .texts(row.position.others.stream().map(UUID::toString).toList())
                      .number(StoredValues.millis(row.position.time))
                      .text(row.problem)
                      .flag(row.memory)
                      .text(row.code)
                      .number(StoredValues.millis(row.firstFailure))
                      .text(row.position.direct == null ? null : row.position.direct.name)
                      .number(
                          row.position.direct == null
                              ? null
                              : row.position.direct.taken.toEpochMilli()),
              in ->
                  withDirect(
                      new ReplicationRow(
                          in.id(),
                          StoredValues.printable(in.text()),
                          in.flag(),
                          StoredValues.printable(in.text()),
                          new Position(
                              in.idOrNull(),
                              in.flag(),
                              in.texts().stream().map(UUID::fromString).toList(),
                              StoredValues.time(in.numberOrNull())),
                          StoredValues.printable(in.text()),
                          Boolean.parseBoolean(in.textOrNull()),
                          Objects.requireNonNullElse(in.textOrNull(), ""),
                          StoredValues.time(in.numberOrNull())),
                      in.textOrNull(),
                      StoredValues.time(in.numberOrNull())))
          .ownedBy(ReplicationRow::disk);

  private static ReplicationRow withDirect(
      ReplicationRow row, @Nullable String name, @Nullable Instant taken) {
    Position at = row.position;
    return name == null || taken == null
        ? row
        : row.withPosition(
            new Position(
                at.base,
                at.pending,
                at.others,
                at.time,
                new Direct(StoredValues.printable(name), taken)));
  }

  /// Describes the base of a direct backup, which is no snapshot in the pool.
  public record Direct(String name, Instant taken) {}

  /// The replica's recorded position on the receiver.
  ///
  /// @param base the snapshot that was sent last
  /// @param pending the replica has not been moved to `base`
  /// @param others the replicated snapshots that are not ancestors of `base`
  /// @param time when this was last confirmed
  public record Position(
      @Nullable UUID base,
      boolean pending,
      List<UUID> others,
      @Nullable Instant time,
      @Nullable Direct direct) {

    public Position(
        @Nullable UUID base, boolean pending, List<UUID> others, @Nullable Instant time) {
      this(base, pending, others, time, null);
    }
  }

  public static String key(UUID disk, String destination) {
    return disk + " " + destination;
  }

  /// The state before anything was sent.
  public static ReplicationRow empty(UUID disk, String destination) {
    return new ReplicationRow(
        disk,
        destination,
        false,
        "",
        new Position(null, false, List.of(), null),
        "",
        false,
        "",
        null);
  }

  /// The rows of a pool, without those of disks in the trash.
  public static List<ReplicationRow> ofPool(CatalogTx tx, UUID pool) {
    return ROWS.in(tx, pool).list().stream()
        .filter(row -> tx.disk(row.disk).filter(disk -> disk.pool().equals(pool)).isPresent())
        .toList();
  }

  public @Nullable UUID base() {
    return position.base;
  }

  public ReplicationRow withFollowed(boolean changed) {
    return new ReplicationRow(
        disk, destination, changed, name, position, problem, memory, code, firstFailure);
  }

  public ReplicationRow withName(String changed) {
    return new ReplicationRow(
        disk, destination, followed, changed, position, problem, memory, code, firstFailure);
  }

  public ReplicationRow withPosition(Position changed) {
    return new ReplicationRow(
        disk, destination, followed, name, changed, problem, memory, code, firstFailure);
  }

  public ReplicationRow withProblem(String changed, @Nullable ProblemCode cause) {
    return new ReplicationRow(
        disk,
        destination,
        followed,
        name,
        position,
        changed,
        memory,
        Objects.toString(cause, ""),
        firstFailure);
  }

  /// Records the time of a failure, if it is the first and nothing was ever sent.
  public ReplicationRow withFailureAt(Instant time) {
    return firstFailure != null || position.time != null
        ? this
        : new ReplicationRow(
            disk, destination, followed, name, position, problem, memory, code, time);
  }

  /// Null also for a code of a later release.
  public @Nullable ProblemCode problemCode() {
    return Stream.of(ProblemCode.values())
        .filter(each -> each.name().equals(code))
        .findFirst()
        .orElse(null);
  }

  public ReplicationRow withMemory(boolean changed) {
    return new ReplicationRow(
        disk, destination, followed, name, position, problem, changed, code, firstFailure);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.UpkeepEvent;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Scheduled snapshots, retention and expiry. Nothing runs by itself: a timer calls [#run].
///
/// Schedules are stored in the pools and move with them. Every method may be called from any thread
/// and any process, and throws [VarveException].
public interface Schedules {
  /// What a name is: `pool:main`, `disk:main/shop`, `vm:web`, or without the first word what alone
  /// has the name.
  ///
  /// @throws NotFoundException if nothing has
  ScheduleSubject subject(String name);

  /// Sets the schedule of a pool, a disk or a VM, in the place of the one that it has.
  Schedule set(Schedule schedule);

  /// Ends a schedule. The snapshots that it took stay, and belong to people from then on.
  ///
  /// @throws NotFoundException if there is none
  void remove(ScheduleSubject subject);

  /// All schedules, those of pools first.
  List<ScheduleView> list();

  /// The addresses of the disks that a schedule snapshots at least daily.
  default Set<String> dailyDisks() {
    return Set.of();
  }

  /// One line for each pool or schedule that [#list] omits because it cannot be read.
  default List<String> unreadable() {
    return List.of();
  }

  /// Takes the snapshots that are due, then applies retention and expiry. If several were missed,
  /// one is taken. A failure is reported as an event and stops nothing else.
  ///
  /// Retention deletes only snapshots that a schedule took, and none that is held, has clones or
  /// was renamed. After a jump of the clock, deletes are postponed for at least a day.
  ///
  /// @param pool of this pool alone, or null for all
  /// @param dryRun change nothing and tell what would be done
  void run(@Nullable String pool, boolean dryRun, Consumer<UpkeepEvent> heard);

  /// Like [#run(String, boolean, Consumer)], and calls hooks around each snapshot.
  default void run(
      @Nullable String pool, boolean dryRun, Consumer<UpkeepEvent> heard, Hooks hooks) {
    throw Unsupported.by(this, "call hooks");
  }

  /// A snapshot that is due.
  ///
  /// @param vm the registered VM that the disks belong to, if any
  /// @param disks their addresses
  record Target(@Nullable String vm, List<String> disks, String snapshot) {}

  /// Is called around each scheduled snapshot, while no disk is locked and no guest is frozen. What
  /// it passes to `failures` is reported as an event.
  interface Hooks {
    Hooks NONE = new Hooks() {};

    /// @throws VarveException to skip the snapshot
    default void before(Target target, Consumer<String> failures) {}

    /// Follows every call of [#before], even one that threw.
    default void after(Target target, boolean taken, Consumer<String> failures) {}
  }

  /// Notes a line for people on a snapshot; an empty one takes it away.
  void describe(DiskAddress snapshot, String text);

  /// Lets a snapshot be deleted by the first run of upkeep after a time; null for never.
  void expire(DiskAddress snapshot, @Nullable Instant when);

  /// What is noted of the snapshots of a disk, by their ids.
  Map<UUID, SnapshotRemark> remarks(DiskAddress disk);
}

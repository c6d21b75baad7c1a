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
  /// Resolves a name such as `pool:main`, `disk:main/shop` or `vm:web`. The prefix may be omitted
  /// if the name is unambiguous.
  ///
  /// @throws NotFoundException if nothing has this name
  ScheduleSubject subject(String name);

  /// Creates or replaces the schedule of a pool, a disk or a VM.
  Schedule set(Schedule schedule);

  /// Removes a schedule. Its snapshots are kept, and count as manual snapshots from then on.
  ///
  /// @throws NotFoundException if there is none
  void remove(ScheduleSubject subject);

  /// All schedules, those of pools first.
  List<ScheduleView> list();

  /// The addresses of the disks that a schedule snapshots at least daily.
  Set<String> dailyDisks();

  /// One line for each pool or schedule that [#list] omits because it cannot be read.
  List<String> unreadable();

  /// Takes the snapshots that are due, then applies retention and expiry. If several were missed,
  /// one is taken. A failure is reported as an event and stops nothing else.
  ///
  /// Retention deletes only snapshots that a schedule took, and none that is held, has clones or
  /// was renamed. After a jump of the clock, deletes are postponed for at least a day.
  ///
  /// @param pool a pool's name, or null for all pools
  /// @param dryRun only report what would be done
  /// @param hooks called around each snapshot
  void run(@Nullable String pool, boolean dryRun, Consumer<UpkeepEvent> events, Hooks hooks);

  /// A snapshot that is due.
  ///
  /// @param vm the registered VM that the disks belong to, if any
  /// @param disks their addresses
  record Target(@Nullable String vm, List<String> disks, String snapshot) {}

  /// Called before and after each scheduled snapshot, while no disk is locked and no guest is
  /// frozen. Each message passed to `failures` is reported as an event.
  interface Hooks {
    Hooks NONE = new Hooks() {};

    /// @throws VarveException to skip the snapshot
    default void before(Target target, Consumer<String> failures) {}

    /// Follows every call of [#before], even one that threw.
    default void after(Target target, boolean taken, Consumer<String> failures) {}
  }

  /// Sets a snapshot's one-line description. An empty string removes it.
  void describe(DiskAddress snapshot, String text);

  /// Sets the time after which upkeep deletes a snapshot; null for never.
  void expire(DiskAddress snapshot, @Nullable Instant when);

  /// Returns the descriptions and expiry times of a disk's snapshots, by snapshot ID.
  Map<UUID, SnapshotRemark> remarks(DiskAddress disk);
}

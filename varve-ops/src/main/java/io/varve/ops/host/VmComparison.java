// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.recovery.RestoreHost;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.LocalVms.Condition;
import io.varve.engine.recovery.LocalVms.Domain;
import io.varve.engine.recovery.LocalVms.Observation;
import io.varve.engine.recovery.LocalVms.Registration;
import io.varve.engine.recovery.Restores.Target;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Turns the difference between what was asked for and what this host has of a VM into steps. It is
/// a pure function (ADR 74).
///
/// @param steps in order; empty if nothing differs, and with an `obstacle`
/// @param obstacle why the request does not allow the difference to be closed, or null
record VmComparison(List<Step> steps, @Nullable Obstacle obstacle) {
  /// How the VM's data relates to the state that the request selects.
  enum Data {
    /// No earlier state was asked for, so any intact data is right.
    ANY,
    /// No earlier state was asked for, but see [LocalVms#isBehind].
    BEHIND,
    EQUAL,
    /// An earlier run of the request has produced that state, and the VM has been used since.
    CONTINUED,
    DIFFERENT
  }

  /// @param devices of the selected state's disks
  /// @param existingDisks there is no VM, but the pool has disks with the selected snapshots
  /// @param unfinished the target of an interrupted restore, or null
  record Wanted(
      RestoreHost request,
      List<String> devices,
      Data data,
      boolean existingDisks,
      @Nullable Target unfinished) {}

  sealed interface Step {}

  /// See [LocalVms#connect].
  record Connect() implements Step {}

  /// See [LocalVms#relocate].
  record Relocate() implements Step {}

  /// See [LocalVms#define].
  record Define() implements Step {}

  /// Copies data from the source.
  ///
  /// @param keep the devices whose disks are used as they are
  record Restore(Target target, List<String> keep) implements Step {}

  enum Obstacle {
    /// Another host may be running it.
    SHARED_POOL,
    /// One of its pools may only be unmounted, or not rescanned yet.
    POOL_UNAVAILABLE,
    /// A pool that was not rescanned may have newer data of it.
    POOL_UNKNOWN,
    /// Another host has continued it.
    BEHIND,
    /// Its disks would have to be written.
    RUNNING,
    /// It has other data, and the request does not allow overwriting that.
    DIFFERENT,
    /// The request does not allow overwriting a damaged image or a blank device.
    UNREADABLE,
    /// It has no domain, and some of its disks are lost, so the others would be restored too.
    PARTLY_LOST,
    /// The selected state lacks a disk that is lost.
    NOT_IN_SOURCE,
    /// Its domain has lost its disks, but is not registered, so only the source ties it to the VM.
    UNREGISTERED,
    /// Only the source claims that an existing image is the VM's.
    UNCONFIRMED,
    /// Its domain names other files than its disks.
    MISDIRECTED
  }

  static boolean wantsEarlierState(RestoreHost request) {
    return request.before() != null || request.asOf() != null;
  }

  static boolean mayOverwrite(RestoreHost request) {
    return request.replace() || request.toOriginal();
  }

  static VmComparison of(Wanted wanted, Observation seen) {
    if (wanted.unfinished != null) {
      return run(new Restore(wanted.unfinished, List.of()));
    }
    if (wanted.existingDisks) {
      return wanted.data == Data.DIFFERENT ? refuse(Obstacle.DIFFERENT) : run();
    }
    if (wanted.data == Data.BEHIND) {
      return refuse(Obstacle.BEHIND);
    }
    if (wanted.data == Data.ANY && !seen.unknownPools().isEmpty()) {
      return refuse(Obstacle.POOL_UNKNOWN);
    }
    RestoreHost request = wanted.request;
    if (isNew(seen) && (wanted.data != Data.ANY || disks(seen, Condition.INTACT).isEmpty())) {
      boolean toOriginal = request.toOriginal() && seen.inPlace();
      return run(new Restore(toOriginal ? Target.ORIGINAL_IMAGES : Target.NEW_DISKS, List.of()));
    }
    Obstacle obstacle = obstacle(wanted, seen);
    return obstacle == null ? new VmComparison(steps(wanted, seen), null) : refuse(obstacle);
  }

  private static VmComparison run(Step... steps) {
    return new VmComparison(List.of(steps), null);
  }

  private static VmComparison refuse(Obstacle obstacle) {
    return new VmComparison(List.of(), obstacle);
  }

  private static boolean isNew(Observation seen) {
    return seen.registration() == Registration.NONE
        && (seen.domain() == Domain.MISSING || seen.domain() == Domain.NONE);
  }

  private static List<LocalVms.Disk> disks(Observation seen, Condition condition) {
    return seen.disks().stream().filter(disk -> disk.condition() == condition).toList();
  }

  /// The disks that are missing or unreadable.
  static List<LocalVms.Disk> lost(Observation seen) {
    return seen.disks().stream().filter(disk -> disk.condition() != Condition.INTACT).toList();
  }

  /// The existing files that neither local records nor the request name.
  static List<String> unconfirmed(RestoreHost request, Observation seen) {
    return seen.disks().stream()
        .flatMap(disk -> disk.unconfirmed().stream())
        .map(Path::toString)
        .filter(path -> !request.attach().contains(path))
        .distinct()
        .toList();
  }

  /// A restore over a VM in the pools can leave a disk out only if the domain keeps it attached.
  private static boolean canKeepDisks(Observation seen) {
    return seen.inPlace() || (seen.domain() != Domain.MISSING && seen.domain() != Domain.NONE);
  }

  private static @Nullable Obstacle obstacle(Wanted wanted, Observation seen) {
    RestoreHost request = wanted.request;
    List<LocalVms.Disk> lost = lost(seen);
    boolean differs = wanted.data == Data.DIFFERENT;
    boolean hasData = !disks(seen, Condition.INTACT).isEmpty() || lost.isEmpty();
    if (seen.registration() == Registration.IN_SHARED_POOLS) {
      return Obstacle.SHARED_POOL;
    }
    if (!request.replace() && !seen.lostPools().stream().allMatch(request.pool()::equals)) {
      return Obstacle.POOL_UNAVAILABLE;
    }
    if (seen.domain() == Domain.RUNNING && (differs || !lost.isEmpty())) {
      return Obstacle.RUNNING;
    }
    if (lost.stream().anyMatch(disk -> disk.device() == null)) {
      return Obstacle.NOT_IN_SOURCE;
    }
    if (!differs && !unconfirmed(request, seen).isEmpty()) {
      return Obstacle.UNCONFIRMED;
    }
    if (seen.domain() == Domain.MISDIRECTED) {
      return Obstacle.MISDIRECTED;
    }
    if (mayOverwrite(request)) {
      return null;
    }
    if (seen.registration() == Registration.NONE && !seen.inPlace()) {
      return Obstacle.UNREGISTERED;
    }
    if (differs && hasData) {
      return Obstacle.DIFFERENT;
    }
    if (!disks(seen, Condition.UNREADABLE).isEmpty()) {
      return Obstacle.UNREADABLE;
    }
    return !lost.isEmpty() && hasData && !canKeepDisks(seen) ? Obstacle.PARTLY_LOST : null;
  }

  private static List<Step> steps(Wanted wanted, Observation seen) {
    List<Step> steps = new ArrayList<>();
    List<String> lost =
        lost(seen).stream().map(disk -> Objects.requireNonNull(disk.device())).toList();
    boolean differs = wanted.data == Data.DIFFERENT;
    boolean restores = differs || !lost.isEmpty() || seen.lacksMirrors();
    if (seen.registration() == Registration.IN_POOLS
        && (restores || seen.domain() != Domain.NONE)) {
      steps.add(new Connect());
    }
    if (!seen.lostPools().isEmpty()
        || (seen.registration() == Registration.NONE && !seen.inPlace())) {
      steps.add(new Relocate());
    }
    if (restores) {
      steps.add(
          new Restore(
              seen.inPlace() ? Target.ORIGINAL_IMAGES : Target.EXISTING_DISKS,
              differs || !canKeepDisks(seen)
                  ? List.of()
                  : wanted.devices.stream().filter(device -> !lost.contains(device)).toList()));
    } else if (seen.domain() == Domain.MISSING || seen.domain() == Domain.WITHOUT_FIRMWARE) {
      steps.add(new Define());
    }
    return steps;
  }

  /// Empty if nothing is copied.
  Optional<Restore> restore() {
    return steps.stream().filter(Restore.class::isInstance).map(Restore.class::cast).findFirst();
  }
}

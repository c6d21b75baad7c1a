// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmView;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The operations on schedules that depend on VMs.
public interface VmSchedules extends Schedules {
  /// @param code see [FailureCause#problem]
  record Unreadable(String subject, String code, String text) {}

  /// The results of [Schedules#list] and [Schedules#unreadable].
  record Survey(List<ScheduleView> schedules, List<Unreadable> unreadable) {
    public static final Survey NONE = new Survey(List.of(), List.of());
  }

  /// Lists the schedules without connecting to any VM again.
  ///
  /// @param vms all VMs, as the caller has listed them
  Survey survey(List<VmView> vms);

  /// Like [#survey(List)]; it lists the VMs only if there is a schedule.
  Survey survey();

  /// The readable schedules, without their state. It asks no VM.
  List<Schedule> stored();

  /// Like [#stored()], without the schedules of other VMs, which it does not read.
  List<Schedule> stored(String vm);

  /// The schedule of one VM; empty if it has none that is readable. It reads no other schedule.
  Optional<Schedule> ofVm(String vm);

  /// The names of the VMs with [io.varve.engine.model.HistoryPolicy#offload].
  default Set<String> offloading() {
    return stored().stream()
        .filter(each -> each.history().offload())
        .map(each -> each.subject().name())
        .collect(Collectors.toSet());
  }

  /// The destinations that have yet to record a retention which a command has named. Empty unless
  /// the VM's schedule has this retention for its destinations.
  List<String> named(String vm, Keep destKeep);

  /// Replaces [#named]. It does nothing unless the VM's schedule has this retention.
  void setNamed(String vm, Keep destKeep, List<String> destinations);

  /// What a retention does to the scheduled snapshots that exist now.
  ///
  /// @param kept the times of those that stay, oldest first
  /// @param expiring the part of `kept` that later snapshots can displace
  record Expiry(int stored, List<Instant> kept, List<Instant> expiring) {
    public static final Expiry NONE = new Expiry(0, List.of(), List.of());

    public int deleted() {
      return stored - kept.size();
    }
  }

  /// Changes nothing. The snapshots of one name count once.
  ///
  /// @param disks their addresses; those that do not exist are ignored
  Expiry expiry(List<String> disks, Keep keep);

  /// A snapshot with a date in the future.
  ///
  /// @param disk its address
  /// @param newest no other snapshot of the disk follows it
  /// @param needed it is held, has a clone, or is the base of a replica
  record FutureSnapshot(String disk, String name, Instant date, boolean newest, boolean needed) {}

  /// Oldest first for each disk. Replicas are left out: their snapshots are those of their sources.
  List<FutureSnapshot> datedAfter(String pool, Instant limit);

  /// Like [Schedules#run], for the disks of one VM. Snapshots do not expire in this run.
  void runFor(
      String vm, Consumer<UpkeepEvent> events, Schedules.Hooks hooks, DirectBackups backups);

  /// Writes the scheduled backups of [DirectVms], whose repositories the engine cannot open.
  interface DirectBackups {
    DirectBackups NONE =
        (vm, _) -> {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "VM '%s' is backed up directly, which only upkeep can do".formatted(vm),
              "Run: varve upkeep");
        };

    /// Fails unless a destination has got the backup. It reports its notes itself.
    ///
    /// @param name is given a number if a destination has it already
    /// @return the name of the backup
    String take(String vm, String name);
  }

  /// A VM with mirrors whose snapshot is due.
  ///
  /// @param disks the addresses of its mirrors
  /// @param initial one of them has never been read
  /// @param direct it is a direct backup
  record Pull(String vm, String pool, List<String> disks, boolean initial, boolean direct) {}

  /// Like [Schedules#run], but returns the snapshots that need a pull, which may take hours.
  List<Pull> runWithoutPulls(
      @Nullable String pool, boolean dryRun, Consumer<UpkeepEvent> events, Schedules.Hooks hooks);

  /// Takes that snapshot if it is still due, and applies the VM's retention. Any thread may call
  /// it.
  void pull(Pull pull, Consumer<UpkeepEvent> events, Schedules.Hooks hooks, DirectBackups backups);
}

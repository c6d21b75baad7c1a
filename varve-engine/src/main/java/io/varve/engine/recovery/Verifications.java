// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.replica.Destination;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Boot tests of VM snapshots. Thread-safe; throws [io.varve.engine.VarveException].
public interface Verifications {
  /// The VM to boot, and the sign of success to wait for.
  ///
  /// @param pool selects the snapshots in one pool, such as replicas; null for a registered VM, or
  ///   if only one pool has the VM
  /// @param pattern a regular expression for the serial console; null for the guest agent
  /// @param libvirt the daemon's URI; null for that of the registered VM, or the system's
  /// @param exclude the devices of disks to boot without
  /// @param repository has the backup to boot, which is restored into `pool`; null for a snapshot
  record Spec(
      @Nullable String pool,
      String vm,
      @Nullable String pattern,
      Duration timeout,
      @Nullable String libvirt,
      List<String> exclude,
      @Nullable String repository) {
    /// `VM`, `POOL/VM` or `repo::NAME/VM`.
    public String subject() {
      return subject(repository, pool, vm);
    }

    public static String subject(@Nullable String repository, @Nullable String pool, String vm) {
      return repository != null
          ? Destination.repository(repository).withDisk(vm).toString()
          : pool == null ? vm : pool + "/" + vm;
    }
  }

  /// Reads the backups that specs with a repository refer to.
  interface Backups {
    /// Returns the [Restores.Spec#source] of one backup.
    ///
    /// @param snapshot null for the newest one
    String select(Spec spec, @Nullable String snapshot) throws IOException;

    Restores.Transport transport(Restores.Spec restore);

    /// A VM with direct backups has no snapshot to boot, so its test names a repository instead.
    default Spec resolve(Spec spec) {
      return spec;
    }
  }

  /// The latest test of one snapshot. It is deleted with the snapshot.
  ///
  /// @param disk the VM's first disk in that snapshot
  record Result(
      String pool,
      String disk,
      String vm,
      String snapshot,
      Instant time,
      Duration duration,
      boolean passed,
      String detail) {}

  /// @param changes how the temporary VM differed from the stored definition
  record Outcome(Result result, List<VmCloneChange> changes) {}

  /// Tests the newest snapshot of a VM periodically. It is stored in the home.
  ///
  /// @param last when it last ran
  /// @param problem why that run failed
  /// @param passed when it last ran and passed; null if that is not known
  record Schedule(
      Spec spec,
      Cadence every,
      @Nullable Instant last,
      @Nullable String problem,
      @Nullable Instant passed) {}

  /// Boots a temporary clone without a network, and records the result. A guest that does not boot
  /// is a result, not an exception. A backup is restored first; its disks and its result are then
  /// deleted.
  ///
  /// @param snapshot null for the newest one of the current branch
  Outcome verify(Spec spec, @Nullable String snapshot, Backups backups);

  /// Restores VMs under temporary names, boots them in batches on an isolated network, and deletes
  /// them. A VM that fails is a result, not an exception. The source is only read.
  ///
  /// @param events receives each result as soon as it is known
  Drill.Report drill(Drill drill, Consumer<Drill.Result> events);

  /// The last drill of this home that ran to its end.
  Optional<Drill.Summary> lastDrill();

  /// The results in all pools, oldest first.
  List<Result> results();

  /// Creates or replaces the schedule of a subject.
  Schedule schedule(Spec spec, Cadence every, Backups backups);

  /// Returns false if the subject had no schedule.
  boolean unschedule(String subject);

  List<Schedule> schedules();

  /// Runs the schedules that are due, and deletes what killed tests and drills have left.
  ///
  /// @param pool only the VMs in this pool; null for all
  /// @param here false for a test that another host runs
  void runDue(
      @Nullable String pool, Predicate<Spec> here, Backups backups, Consumer<UpkeepEvent> events);
}

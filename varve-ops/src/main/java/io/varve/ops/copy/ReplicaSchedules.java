// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import io.varve.ops.retention.RetentionGate;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// Records the retention that the [RetentionGate] permits in the replicas of one VM in a local
/// pool. Each replica gets a schedule of its own, so that the retention covers no other VM.
public record ReplicaSchedules(OperationContext context, String vm, Destination to) {
  private RetentionGate gate() {
    return new RetentionGate(context, vm);
  }

  private HistoryPolicy policy() {
    return to.isLocalPool()
            && context.internals().vmDirectory().destinations(vm).contains(to.toString())
        ? context
            .internals()
            .vmSchedules()
            .ofVm(vm)
            .map(Schedule::history)
            .orElse(HistoryPolicy.NONE)
        : HistoryPolicy.NONE;
  }

  ReplicaRetention stored() {
    return new ReplicaRetention(context.varve(), context.internals().vmSchedules().stored(vm));
  }

  /// Runs a transfer, and then records the retention that `vm protect` could not: in the replicas
  /// that the transfer has created, and in a pool that was away. It does so even if the transfer
  /// has failed, because the pool may be full.
  ///
  /// @param known may be outdated; it only saves reading the schedules
  /// @return true if it has changed a schedule
  boolean around(Runnable transfer, List<String> disks, ReplicaRetention known) {
    Keep wanted = policy().destKeep();
    List<String> missing = new ArrayList<>();
    for (String disk : wanted == null || isAbsent() ? List.<String>of() : disks) {
      String replica = known.address(disk, to);
      if (!known.rule(replica).equals(wanted) && !exists(replica)) {
        missing.add(replica);
      }
    }
    transfer.run();
    HistoryPolicy policy = policy();
    Keep destKeep = policy.destKeep();
    if (destKeep == null || isAbsent()) {
      return false;
    }
    boolean due =
        gate().isNamed(to, destKeep)
            || !missing.isEmpty()
            || (policy.away().of(to.toString()).isPresent()
                && disks.stream()
                    .anyMatch(disk -> !known.rule(known.address(disk, to)).equals(destKeep)));
    try {
      return due && record(disks, destKeep, missing);
    } catch (StoreException e) {
      // The drive has just been removed. Its next transfer sets the retention.
      if (!isAbsent()) {
        throw e;
      }
      return false;
    }
  }

  /// Call it before a take-over: the other host may have extended the retention.
  void cancelNaming() {
    Keep destKeep = policy().destKeep();
    if (destKeep != null) {
      gate().recorded(to, destKeep);
    }
  }

  /// See [RetentionGate#notice].
  Optional<String> notice(List<String> disks, ReplicaRetention known) {
    Keep policy = policy().destKeep();
    if (policy == null
        || disks.stream().allMatch(disk -> known.rule(known.address(disk, to)).equals(policy))) {
      return Optional.empty();
    }
    return gate().notice(to, stored().longest(disks, to), policy);
  }

  /// Skips the disks that have no replica yet.
  ///
  /// @param created the replicas that have no history of their own
  /// @return true if it has changed a schedule
  public boolean record(List<String> disks, Keep policy, List<String> created) {
    ReplicaRetention stored = stored();
    boolean named = gate().isNamed(to, policy);
    boolean changed = false;
    for (String disk : disks) {
      String replica = stored.address(disk, to);
      if (!hasReplica(disk) || !exists(replica)) {
        continue;
      }
      Keep recorded = stored.rule(replica);
      Keep keep = gate().retention(to, created.contains(replica) ? null : recorded, policy);
      ScheduleSubject subject = ScheduleSubject.disk(replica);
      boolean inherits =
          stored.schedule(replica).filter(each -> !each.subject().equals(subject)).isPresent();
      if (!keep.equals(recorded) || (named && inherits && !keep.isNone())) {
        context.varve().schedules().set(new Schedule(subject, keep, Cadence.of(keep), 100, false));
        changed = true;
      }
    }
    if (named
        && disks.stream().allMatch(this::hasReplica)
        && context.internals().vmDirectory().find(vm).stream()
            .allMatch(listing -> disks.containsAll(listing.disks()))) {
      gate().recorded(to, policy);
    }
    return changed;
  }

  /// Until the first transfer, a disk with the replica's name may be somebody else's.
  public boolean hasReplica(String disk) {
    return context.internals().restores().histories().replicaName(disk, to.toString()).isPresent();
  }

  /// False only if the pool is known to have no such disk.
  private boolean exists(String replica) {
    try {
      context.varve().schedules().subject(ScheduleSubject.disk(replica).argument());
      return true;
    } catch (NotFoundException e) {
      return e.code() != ProblemCode.DISK_NOT_FOUND;
    }
  }

  private boolean isAbsent() {
    return LocalDrive.absent(context, to).isPresent();
  }
}

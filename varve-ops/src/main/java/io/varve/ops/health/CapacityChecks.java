// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.job.Job;
import io.varve.api.job.JobOperations;
import io.varve.api.job.JobState;
import io.varve.api.pool.LowSpace;
import io.varve.api.pool.PoolOperations;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.text.Count;
import io.varve.engine.view.OwnJobs;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.job.JobResults;
import io.varve.ops.machine.LibvirtWarnings;
import io.varve.ops.pool.LowSpaceCheck;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Free space, the depth of chains, and the jobs that reclaim both.
record CapacityChecks(OperationContext context, Inventory inventory, Findings found) {
  static final FailureCause BLOCKED_JOB = FailureCause.of(FailureCause.Step.JOB, "blocked");

  private static final Duration JOB_AGE = Duration.ofHours(1);

  /// Half of the depth at which QEMU 10 crashes.
  private static final int QEMU_DEPTH = 450;

  static Fix freeSpace() {
    return FixCommand.of(SnapshotOperations.FIND, "snapshot find")
        .option("by", "space")
        .listing("Grow the file system, or delete snapshots", "the largest");
  }

  void space() {
    for (PoolView pool : inventory.pools()) {
      for (LowSpace low :
          LowSpaceCheck.of(
              Stream.of(pool).filter(each -> each.problem() == null).map(PoolView::path))) {
        found
            .add(
                FindingCode.LOW_SPACE,
                ScheduleSubject.pool(pool.name()),
                "its file system is nearly full: %s free of %s"
                    .formatted(ByteSize.human(low.freeBytes()), ByteSize.human(low.totalBytes())),
                hasPostponedMerges(pool) ? collect(pool) : freeSpace())
            .advice();
      }
    }
  }

  private boolean hasPostponedMerges(PoolView pool) {
    OwnJobs jobs = context.internals().ownJobs();
    return inventory.disks().values().stream()
        .filter(disk -> disk.pool().equals(pool.name()))
        .anyMatch(disk -> jobs.postponedLayers(DiskAddress.parseDisk(disk.address())) > 0);
  }

  private static Fix collect(PoolView pool) {
    return FixCommand.of(PoolOperations.COLLECT, "pool collect")
        .operand("pool", pool.name())
        .to("Free what is left of deleted snapshots, which pauses their VMs briefly");
  }

  void jobs() {
    Map<String, Long> old = new TreeMap<>();
    for (JobView view : inventory.jobs()) {
      Job job = JobResults.listed(context.varve(), view);
      if (job.needsAction()) {
        failed(view, job);
      } else if (!view.state().ended() && !inventory.isRecent(view.created(), JOB_AGE)) {
        old.merge(view.pool(), 1L, Long::sum);
      }
    }
    Map<String, Long> bytes = old.isEmpty() ? Map.of() : context.internals().diskHost().backlog();
    old.forEach((pool, count) ->
        found
            .add(
                FindingCode.MERGE_BACKLOG,
                ScheduleSubject.pool(pool),
                "%s queued more than an hour ago; %s left to move"
                    .formatted(
                        Count.of(count, "job"), ByteSize.human(bytes.getOrDefault(pool, 0L))),
                FixCommand.of(JobOperations.RUN_MANY, "job run")
                    .option("pool", pool)
                    .after("Resume paused jobs"))
            .advice()
            .asConsequence());
  }

  private void failed(JobView view, Job job) {
    FixCommand retry =
        job.state() == JobState.FAILED
            ? FixCommand.of(JobOperations.RESUME, "job resume")
            : FixCommand.of(JobOperations.RUN, "job run");
    String disk = view.pool() + "/" + job.subject().replaceAll("^.*/|@.*", "");
    ScheduleSubject subject =
        inventory.disks().containsKey(disk)
            ? ScheduleSubject.disk(disk)
            : ScheduleSubject.pool(view.pool());
    Finding finding =
        found
            .add(
                FindingCode.JOB_FAILED,
                SubjectKind.JOB,
                job.id().toString(),
                "%s of %s: %s".formatted(view.kind(), job.subject(), job.reason()),
                retry
                    .word(job.shortId())
                    .field("job", job.id().toString())
                    .after("Remove the cause"))
            .affecting(inventory.withDependents(subject));
    found
        .explanation(
            subject,
            job.state() == JobState.FAILED ? FailureCause.of(FailureCause.Step.JOB) : BLOCKED_JOB)
        .ifPresent(finding::foldInto);
  }

  void chains() {
    Map<String, CompactionPolicy> policies = new HashMap<>();
    inventory.pools().forEach(pool -> policies.put(pool.name(), pool.compaction()));
    for (DiskView disk : inventory.disks().values()) {
      CompactionPolicy policy = policies.get(disk.pool());
      if (policy != null && (policy.isDeep(disk.depth()) || disk.depth() >= QEMU_DEPTH)) {
        String limit =
            policy.isDeep(disk.depth())
                ? "the pool's limit is " + policy.softDepth()
                : "QEMU crashes at 900, unless it gets the disk from varve serve";
        found
            .add(
                FindingCode.CHAIN_NEAR_LIMIT,
                ScheduleSubject.disk(disk.address()),
                "it has %d layers; %s".formatted(disk.depth(), limit),
                list(disk).to("Delete snapshots that are not needed"))
            .advice()
            .asConsequence();
      }
    }
    for (VmLayerCount count : LibvirtWarnings.nearLimit(context.varve())) {
      found
          .add(
              FindingCode.CHAIN_NEAR_LIMIT,
              ScheduleSubject.disk(count.disk()),
              LibvirtWarnings.limit(count),
              FixCommand.manual(LibvirtWarnings.remedy(count)))
          .urgentIf(count.depth() > count.safe());
    }
  }

  void forgotten(@Nullable SnapshotHistory history) {
    for (DiskView disk : inventory.disks().values()) {
      List<SnapshotView> snapshots = history == null ? List.of() : history.forgotten(disk);
      if (!snapshots.isEmpty()) {
        found
            .add(
                FindingCode.FORGOTTEN_SNAPSHOTS,
                ScheduleSubject.disk(disk.address()),
                "%s older than %d days, without a schedule, expiry, hold or clone; the oldest is %s"
                    .formatted(
                        Count.of(snapshots.size(), "snapshot"),
                        SnapshotHistory.FORGOTTEN_AFTER.toDays(),
                        snapshots.getFirst().name()),
                list(disk).listing("Delete them, or hold those that you need", "them"))
            .advice();
      }
    }
  }

  private static FixCommand list(DiskView disk) {
    return FixCommand.of(SnapshotOperations.LIST, "snapshot list").address(disk.address());
  }
}

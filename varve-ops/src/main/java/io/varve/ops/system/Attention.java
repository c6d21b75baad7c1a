// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.api.ApiException;
import io.varve.api.cluster.ClusterVm;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.job.Job;
import io.varve.api.job.JobOperations;
import io.varve.api.job.JobState;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.AttentionKind;
import io.varve.api.system.Fix;
import io.varve.api.system.PoolSummary;
import io.varve.api.system.SubjectKind;
import io.varve.engine.Varve;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.JobView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.model.VmView;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.failover.ClusterHealth;
import io.varve.ops.failover.ClusterVms;
import io.varve.ops.job.JobResults;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.LowSpaceCheck;
import io.varve.ops.vm.LibvirtWarnings;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Finds what an administrator should look at, each item with its fix.
final class Attention {
  /// Nothing that was set up fails because of these yet.
  private static final Set<AttentionKind> ADVICE =
      EnumSet.of(
          AttentionKind.LOW_SPACE,
          AttentionKind.CHAIN_NEAR_LIMIT,
          AttentionKind.MERGE_BACKLOG,
          AttentionKind.FORGOTTEN_SNAPSHOTS);

  private static final Duration JOB_AGE = Duration.ofHours(1);

  /// Half of the depth at which QEMU 10 crashes.
  private static final int QEMU_DEPTH = 450;

  private final OperationContext context;
  private final Inventory inventory;
  private final List<AttentionItem> items = new ArrayList<>();

  Attention(OperationContext context, Inventory inventory) {
    this.context = context;
    this.inventory = inventory;
  }

  /// @param history null to leave out forgotten snapshots
  List<AttentionItem> items(List<PoolSummary> pools, @Nullable SnapshotHistory history) {
    Varve varve = context.varve();
    pools.forEach(this::pool);
    inventory.promises().checksums().forEach(this::checksums);
    disks();
    if (history != null) {
      inventory.disks().values().forEach(disk -> forgotten(disk, history.forgotten(disk)));
    }
    inventory.vms().forEach(this::vm);
    Gaps gaps = inventory.gaps();
    clusterVms(gaps);
    gaps.list("the disks of VMs", VmDirectory.of(varve)::list).forEach(this::lostDisks);
    inventory.jobs().forEach(this::job);
    items.addAll(LapsedPromises.find(context, inventory.pools(), inventory.promises()));
    gaps.list("the layer counts of libvirt", varve.vms()::layerCounts).forEach(this::layerCount);
    items.sort(Comparator.comparing(AttentionItem::kind));
    return items;
  }

  private void pool(PoolSummary pool) {
    String name = pool.name();
    Long free = pool.freeBytes();
    Long total = pool.totalBytes();
    if (pool.problem() != null) {
      add(AttentionKind.DAMAGE, SubjectKind.POOL, name, pool.problem(), examine(name));
    }
    if (free != null && total != null && LowSpaceCheck.isLow(free, total)) {
      add(
          AttentionKind.LOW_SPACE,
          SubjectKind.POOL,
          name,
          "its file system is nearly full: %s free of %s"
              .formatted(ByteSize.human(free), ByteSize.human(total)),
          Fixes.manual(
              "Delete snapshots or grow the file system. List the largest: varve snapshot find --by"
                  + " space"));
    }
    long old =
        inventory.jobs().stream()
            .filter(job ->
                job.pool().equals(name) && !job.state().ended() && isOlder(job.created(), JOB_AGE))
            .count();
    if (old > 0) {
      add(
          AttentionKind.MERGE_BACKLOG,
          SubjectKind.POOL,
          name,
          "%s queued more than an hour ago; %s left to move"
              .formatted(Count.of(old, "job"), ByteSize.human(pool.mergeBacklogBytes())),
          Fixes.request(
              "Resume paused jobs, then run: varve job run --pool " + name,
              JobOperations.RUN_MANY,
              Map.of("pool", name)));
    }
  }

  private void checksums(String pool, IntegrityStatus status) {
    for (Damage damage : status.damage()) {
      add(
          AttentionKind.DAMAGE,
          SubjectKind.POOL,
          pool,
          damage.describe("a file"),
          damage.modified()
              ? Fixes.manual(damage.fix(pool))
              : Fixes.request(
                  Damage.cure(pool),
                  ScrubOperations.SCRUB,
                  Map.of("pool", pool, "repair", "true", "damaged", "true")));
    }
  }

  /// The disks of an unusable pool are covered by the pool's item.
  private void disks() {
    Map<String, CompactionPolicy> usable = new HashMap<>();
    inventory.pools().stream()
        .filter(pool -> pool.problem() == null)
        .forEach(pool -> usable.put(pool.name(), pool.compaction()));
    for (DiskView disk : inventory.disks().values()) {
      CompactionPolicy policy = usable.get(disk.pool());
      if (policy != null && disk.problem() != null) {
        add(
            AttentionKind.DAMAGE,
            SubjectKind.DISK,
            disk.address(),
            disk.problem(),
            examine(disk.pool()));
      }
      if (policy != null && (policy.isDeep(disk.depth()) || disk.depth() >= QEMU_DEPTH)) {
        String limit =
            policy.isDeep(disk.depth())
                ? "the pool's limit is " + policy.softDepth()
                : "QEMU crashes at 900, unless it gets the disk from varve serve";
        add(
            AttentionKind.CHAIN_NEAR_LIMIT,
            SubjectKind.DISK,
            disk.address(),
            "it has %d layers; %s".formatted(disk.depth(), limit),
            Fixes.manual(
                "Delete snapshots that are not needed: varve snapshot list " + disk.address()));
      }
    }
  }

  private void forgotten(DiskView disk, List<SnapshotView> snapshots) {
    if (!snapshots.isEmpty()) {
      add(
          AttentionKind.FORGOTTEN_SNAPSHOTS,
          SubjectKind.DISK,
          disk.address(),
          "%s older than %d days, without a schedule, expiry, hold or clone; the oldest is %s"
              .formatted(
                  Count.of(snapshots.size(), "snapshot"),
                  SnapshotHistory.FORGOTTEN_AFTER.toDays(),
                  snapshots.getFirst().name()),
          Fixes.manual(
              "Delete them, or hold those that you need. List them: varve snapshot list "
                  + disk.address()));
    }
  }

  private void layerCount(VmLayerCount count) {
    if (LibvirtWarnings.isNearLimit(count)) {
      add(
          AttentionKind.CHAIN_NEAR_LIMIT,
          SubjectKind.DISK,
          count.disk(),
          LibvirtWarnings.limit(count),
          Fixes.manual(LibvirtWarnings.remedy(count)));
    }
  }

  private void vm(VmView vm) {
    if (vm.problem() != null) {
      String cure = Objects.requireNonNullElse(vm.cure(), "See: varve vm show " + vm.name());
      add(AttentionKind.VM_PROBLEM, SubjectKind.VM, vm.name(), vm.problem(), Fixes.manual(cure));
    }
    for (String device : UncoveredDisks.of(context, vm)) {
      add(
          AttentionKind.VM_PROBLEM,
          SubjectKind.VM,
          vm.name(),
          UncoveredDisks.problem(device),
          Fixes.manual(UncoveredDisks.cure(vm.name(), device)));
    }
  }

  /// The VMs that the cluster reports, unless they have an item already.
  private void clusterVms(Gaps gaps) {
    if (context.cluster().filter(cluster -> cluster.recentView().hasQuorum()).isEmpty()) {
      return;
    }
    try {
      for (ClusterVm vm : ClusterVms.list(context)) {
        String problem = vm.problem();
        if (problem != null
            && inventory.vms().stream()
                .noneMatch(each -> each.name().equals(vm.name()) && each.problem() != null)) {
          Fix fix = Fixes.manual(ClusterHealth.cure(vm.name()));
          add(AttentionKind.VM_PROBLEM, SubjectKind.VM, vm.name(), problem, fix);
        }
      }
    } catch (ApiException e) {
      gaps.add("the cluster's VMs", e.problem().detail());
    }
  }

  /// A disk that is in use cannot be deleted, so a running VM had given it up.
  private void lostDisks(VmDirectory.Listing vm) {
    for (String disk : vm.lost()) {
      if (inventory.vms().stream()
              .noneMatch(each -> each.name().equals(vm.name()) && VmResults.isActive(each))
          && inventory.pools().stream()
              .anyMatch(pool -> pool.problem() == null && disk.startsWith(pool.name() + "/"))) {
        add(
            AttentionKind.VM_PROBLEM,
            SubjectKind.VM,
            vm.name(),
            "it has lost its disk " + disk,
            Fixes.manual(vm.cure(disk)));
      }
    }
  }

  private void job(JobView view) {
    Job job = JobResults.listed(context.varve(), view);
    if (job.needsAction()) {
      boolean failed = job.state() == JobState.FAILED;
      add(
          AttentionKind.JOB_FAILED,
          SubjectKind.JOB,
          job.id().toString(),
          "%s of %s: %s".formatted(view.kind(), job.subject(), job.reason()),
          Fixes.request(
              "Remove the cause, then run: varve job %s %s"
                  .formatted(failed ? "resume" : "run", job.shortId()),
              failed ? JobOperations.RESUME : JobOperations.RUN,
              Map.of("job", job.id().toString())));
    }
  }

  private boolean isOlder(Instant time, Duration age) {
    return time.isBefore(inventory.time().minus(age));
  }

  private void add(
      AttentionKind kind, SubjectKind subjectKind, String subject, String message, Fix fix) {
    items.add(new AttentionItem(kind, subjectKind, subject, message, fix, !ADVICE.contains(kind)));
  }

  private static Fix examine(String pool) {
    return Fixes.request(
        "Examine the pool: varve doctor " + pool,
        DoctorOperations.EXAMINE_POOL,
        Map.of("pool", pool));
  }
}

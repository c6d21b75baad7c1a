// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.shared.VmPower;
import io.varve.engine.view.Internals;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.ClusterEvents;
import io.varve.ops.failover.VmPlacement;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecord.Run;
import io.varve.ops.failover.VmRecords;
import io.varve.ops.failover.VmRecords.Stored;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Compares the cluster's records with this host's VMs. It records what has changed here, defines
/// the VMs that were assigned to this host, and starts those that should run. Not thread-safe.
///
/// Each step ends with one compare-and-set of the record. If that fails, the next round decides
/// again. No step can give a disk two writers, because a start claims the disks in the pool first.
final class VmReconciler {
  /// How often libvirt is asked about a VM whose record needs nothing.
  private static final Duration INSPECTION = Duration.ofSeconds(3);

  /// How long a VM waits for those with a lower order.
  static final Duration ORDER_LIMIT = Duration.ofMinutes(2);

  /// How long the state of a VM may be unknown before that is reported.
  private static final Duration UNKNOWN_LIMIT = Duration.ofSeconds(30);

  /// What this server remembers of one VM.
  private static final class Progress {
    StartAttempts attempts = new StartAttempts();
    long revision;
    long inspected;
    boolean copyFailed;
    @Nullable Long waitingSince;
    @Nullable Long unknownSince;
  }

  private final Cluster cluster;
  private final LocalVms local;
  private final Takeovers engine;
  private final VmRecords vms;
  private final TakeoverRecords records;
  private final TakeoverLocks locks;
  private final ClusterEvents events;
  private final UUID self;
  private final Map<UUID, Progress> progress = new HashMap<>();
  private long searched = System.nanoTime() - INSPECTION.toNanos();

  VmReconciler(
      Cluster cluster,
      LocalVms local,
      VmRecords vms,
      TakeoverRecords records,
      TakeoverLocks locks,
      ClusterEvents events) {
    this.cluster = cluster;
    this.local = local;
    this.engine = local.engine();
    this.vms = vms;
    this.records = records;
    this.locks = locks;
    this.events = events;
    this.self = cluster.hostId();
  }

  private static boolean hasPassed(long since, Duration time) {
    return System.nanoTime() - since >= time.toNanos();
  }

  void run(PeriodicTasks.Round round) {
    ClusterView view = cluster.recentView().requireQuorum();
    UUID boot = view.find(self).map(Member::bootId).orElse(null);
    if (boot == null || !cluster.holdsLease()) {
      return;
    }
    List<Stored> all = vms.list();
    Map<UUID, String> names = engine.registered();
    progress.keySet().retainAll(ids(all.stream().filter(vm -> vm.value().host().equals(self))));
    for (Stored stored : all) {
      if (stored.value().host().equals(self) && isDue(stored, boot)) {
        round.attempt("VM " + stored.value().name(), () -> reconcile(stored, names, boot));
      }
    }
    if (hasPassed(searched, INSPECTION)) {
      searched = System.nanoTime();
      search(round, all, names, view);
    }
  }

  private static Set<UUID> ids(Stream<Stored> records) {
    return records.map(each -> each.value().id()).collect(Collectors.toSet());
  }

  private Progress progress(VmRecord vm) {
    return progress.computeIfAbsent(vm.id(), _ -> new Progress());
  }

  private boolean isDue(Stored stored, UUID boot) {
    Progress seen = progress(stored.value());
    Run run = stored.value().run();
    boolean starting = run.wanted() && !boot.equals(run.boot()) && run.problem() == null;
    if (!starting && seen.revision == stored.revision() && !hasPassed(seen.inspected, INSPECTION)) {
      return false;
    }
    seen.revision = stored.revision();
    seen.inspected = System.nanoTime();
    return true;
  }

  /// Records this host's new and migrated VMs, and deletes what is left of removed hosts' VMs.
  private void search(
      PeriodicTasks.Round round, List<Stored> all, Map<UUID, String> names, ClusterView view) {
    Set<UUID> recorded = ids(all.stream());
    for (String name : engine.definedVms()) {
      round.attempt(
          "VM " + name,
          () -> {
            UUID id = engine.idOf(name);
            PortableVm vm = id == null || recorded.contains(id) ? null : describe(name);
            if (id != null && vm != null) {
              vms.create(VmRecord.of(id, vm, engine.poolsOf(vm), self));
            }
          });
    }
    for (Stored stored : all) {
      VmRecord vm = stored.value();
      if (!vm.host().equals(self) && names.containsKey(vm.id())) {
        round.attempt("VM " + vm.name(), () -> follow(stored, local.owners(vm.vm()), false));
      } else if (view.find(vm.host()).isEmpty() && isRemoved(vm)) {
        forget(stored);
      }
    }
  }

  /// Returns null also during a snapshot, when the definition names a layer that has no row yet.
  private @Nullable PortableVm describe(String name) {
    try {
      return engine.describe(name);
    } catch (VarveException e) {
      if (e.code() != ProblemCode.CONFLICT) {
        throw e;
      }
      return null;
    }
  }

  private boolean isRemoved(VmRecord vm) {
    return local.hasPools(vm.pools()) && engine.isRemoved(vm.id());
  }

  /// Passes the record to the host that has the VM's disks. Returns true if that is another host,
  /// or not decided yet.
  private boolean follow(Stored stored, List<DiskOwner> owners, boolean left) {
    VmRecord vm = stored.value();
    if (owners.stream().anyMatch(owner -> owner.state() == DiskOwner.State.MOVING)) {
      return true;
    }
    // The last known rows of an evicted host still name it as the owner.
    DiskOwner owner =
        local.hasPools(vm.pools()) ? RestartRules.elsewhere(vm, owners, left).orElse(null) : null;
    if (owner != null) {
      UUID host = owner.host().id();
      UUID boot = cluster.recentView().find(host).map(Member::bootId).orElse(null);
      vms.replace(stored, vm.foundOn(host).with(owner.isExclusive() ? Run.running(boot) : Run.OFF));
    }
    return owner != null;
  }

  private void reconcile(Stored stored, Map<UUID, String> names, UUID boot) throws IOException {
    VmRecord vm = stored.value();
    // The round may be old, and a listing may have missed a VM that was being renamed.
    String name = (names.containsKey(vm.id()) ? names : engine.registered()).get(vm.id());
    // After the record was read, because a takeover writes its mark first.
    boolean taken = name != null && isMarked(vm);
    if (taken && !vm.isArriving()) {
      return;
    }
    if (follow(stored, local.owners(vm.vm()), name == null)) {
      return;
    }
    if (name == null && isRemoved(vm)) {
      forget(stored);
    } else if (name == null || vm.isArriving()) {
      attempt(stored, "define", () -> arrive(stored, taken));
    } else {
      inspect(stored, name, boot);
    }
  }

  private boolean isMarked(VmRecord vm) {
    return records.vms(self).stream()
        .map(TakeoverRecords.Stored::value)
        .filter(mark -> mark.state() != VmState.AT_HOME)
        .anyMatch(
            mark -> mark.id() == null ? mark.name().equals(vm.name()) : vm.id().equals(mark.id()));
  }

  /// The former hosts give up their copies only after this one has stored the definition.
  private void arrive(Stored stored, boolean taken) throws IOException {
    VmRecord vm = stored.value();
    if (taken) {
      throw new IOException("its earlier copy on this host has not been removed yet");
    }
    local.install(vm);
    if (vms.get(vm.id()).filter(now -> now.value().host().equals(self)).isEmpty()) {
      // This host was taken over meanwhile, and is one of the former hosts now.
      return;
    }
    vm.formerHosts().forEach(host -> records.putVm(host, VmReport.of(vm, VmState.MOVED)));
    vms.replace(stored, vm.arrived());
    progress(vm).attempts = new StartAttempts();
    local.log().info("VM %s is defined on this host now".formatted(vm.name()));
  }

  private void inspect(Stored stored, String name, UUID boot) throws IOException {
    VmRecord vm = stored.value();
    Progress seen = progress(vm);
    VmPower power = null;
    try {
      power = engine.power(name);
      PortableVm current = power == VmPower.UNDEFINED ? null : describe(name);
      if (current != null) {
        vm = withFirmware(vm.with(current, engine.poolsOf(current)));
      } else if (hasNoSharedDisk(name)) {
        forget(stored);
        return;
      }
    } catch (VarveException e) {
      if (power != VmPower.RUNNING) {
        reportUnknown(stored, e.reason());
      }
      throw e;
    }

    Run run = vm.run();
    if (power != VmPower.RUNNING && run.wanted() && RestartRules.hasLeft(run, power, boot)) {
      reportUnknown(stored, "its domain was undefined, or has migrated to an unknown host");
      return;
    }
    if (power == VmPower.UNDEFINED) {
      if (hasBeenUnknown(seen)) {
        report(stored, "its domain was undefined on " + hostName());
      }
      return;
    }
    seen.unknownSince = null;
    if (power == VmPower.RUNNING) {
      seen.waitingSince = null;
      boolean stable = seen.attempts.running(System.nanoTime());
      vms.replace(
          stored,
          vm.with(stable ? Run.running(boot) : new Run(true, boot, false, run.failedOn(), null)));
    } else if (!run.wanted()) {
      progress(vm).attempts = new StartAttempts();
      vms.replace(stored, vm.with(off(vm)));
    } else if (RestartRules.wasStopped(run, power, boot)) {
      vms.replace(stored, vm.with(local.isShuttingDown() ? Run.due(false) : off(vm)));
    } else if (run.boot() != null || !vm.equals(stored.value())) {
      // Recorded before the start, so that its failure is not taken for a wanted stop.
      vms.replace(stored, vm.with(run.withBoot(null)));
    } else {
      restart(stored, boot);
    }
  }

  private Run off(VmRecord vm) {
    return local.owners(vm.vm()).stream().anyMatch(DiskOwner::isExclusive) ? Run.SAVED : Run.OFF;
  }

  /// A failure to copy must not prevent a restart on this host.
  private VmRecord withFirmware(VmRecord vm) {
    try {
      VmRecord saved = vm.withFirmware(engine.saveFirmware(vm.id(), vm.vm(), vm.firmware()));
      progress(vm).copyFailed = false;
      return saved;
    } catch (VarveException e) {
      if (!progress(vm).copyFailed) {
        String message = "cannot copy its UEFI variables and TPM state: " + e.reason();
        local.log().error("VM %s: %s".formatted(vm.name(), message));
        events.vmFailed(vm, message);
      }
      progress(vm).copyFailed = true;
      return vm;
    }
  }

  private void forget(Stored stored) {
    VmRecord vm = stored.value();
    for (String pool : vm.pools()) {
      if (local.hasPools(List.of(pool))) {
        engine.deleteFirmware(vm.id(), pool);
      }
    }
    vms.delete(stored);
  }

  /// True if its disks were moved to other pools, or their pool is no longer shared.
  private boolean hasNoSharedDisk(String name) {
    List<String> pools = Internals.of(local.varve()).poolsOfVm(name);
    return !pools.isEmpty()
        && Internals.of(local.varve()).sharedPools().unavailable().isEmpty()
        && Internals.of(local.varve()).sharedPools().list().stream()
            .noneMatch(each -> pools.contains(each.name()));
  }

  /// Such a VM may be running, so it is neither started nor moved.
  private void reportUnknown(Stored stored, String reason) {
    VmRecord vm = stored.value();
    if (hasBeenUnknown(progress(vm)) && vm.run().wanted()) {
      report(stored, "%s cannot tell whether it runs: %s".formatted(hostName(), reason));
    }
  }

  private static boolean hasBeenUnknown(Progress seen) {
    if (seen.unknownSince == null) {
      seen.unknownSince = System.nanoTime();
    }
    return hasPassed(seen.unknownSince, UNKNOWN_LIMIT);
  }

  private void restart(Stored stored, UUID boot) throws IOException {
    VmRecord vm = stored.value();
    Progress seen = progress(vm);
    if (!vm.restarts(local::restarts)) {
      if (vm.run().problem() == null && !local.isShuttingDown()) {
        report(stored, "it has stopped unexpectedly, and is not set to restart");
      }
      return;
    }
    if (seen.waitingSince == null) {
      seen.waitingSince = System.nanoTime();
    }
    if ((!hasPassed(seen.waitingSince, ORDER_LIMIT)
            && RestartRules.mustWait(vm, vms.all(), cluster.view(), local::restarts))
        || locks.isLocked(TakeoverLocks.running(self))
        || local.isShuttingDown()) {
      return;
    }
    attempt(
        stored,
        "start",
        () -> {
          engine.start(vm.vm());
          local.log().info("started VM " + vm.name());
          vms.replace(stored, vm.with(vm.run().withBoot(boot).withProblem(null)));
        });
  }

  /// Runs a step if it is due, or passes the VM on if it has been tried often enough.
  private void attempt(Stored stored, String action, PeriodicTasks.Step step) {
    StartAttempts attempts = progress(stored.value()).attempts;
    if (!attempts.isDue(System.nanoTime())) {
      return;
    }
    if (attempts.isJustExhausted() && stored.value().run().problem() == null) {
      report(stored, "it keeps crashing on " + hostName());
      return;
    }
    if ((attempts.isExhausted() && relocate(stored))
        || vms.get(stored.value().id()).filter(stored::equals).isEmpty()) {
      return;
    }
    try {
      step.run();
    } catch (IOException | RuntimeException e) {
      report(stored, "%s cannot %s it: %s".formatted(hostName(), action, Problems.of(e).detail()));
    } finally {
      attempts.add(System.nanoTime());
    }
  }

  /// Returns false if the VM has to stay.
  private boolean relocate(Stored stored) {
    VmRecord vm = stored.value();
    if (vm.obstacle() != null
        || (vm.lacksVariables() && !vm.isArriving())
        || local.owners(vm.vm()).stream().anyMatch(DiskOwner::isExclusive)) {
      return false;
    }
    VmPlacement.Choice choice =
        VmPlacement.of(cluster, cluster.view().requireQuorum(), vms.all())
            .place(vm, null)
            .filter(VmPlacement.Choice::fits)
            .orElse(null);
    if (choice != null
        && vms.replace(stored, vm.with(vm.run().failedOn(self)).assignedTo(choice.host().id()))) {
      local.log().warning("VM %s moves to %s".formatted(vm.name(), choice.host().name()));
    }
    return choice != null;
  }

  private void report(Stored stored, String problem) {
    VmRecord vm = stored.value();
    if (!problem.equals(vm.run().problem())
        && vms.replace(stored, vm.with(vm.run().withProblem(problem)))) {
      local.log().error("VM %s: %s".formatted(vm.name(), problem));
      events.vmFailed(vm, problem);
    }
  }

  private String hostName() {
    return cluster.recentView().find(self).map(Member::name).orElse("its host");
  }
}

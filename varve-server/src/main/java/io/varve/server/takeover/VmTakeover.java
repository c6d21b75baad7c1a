// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.Channel;
import io.varve.api.host.HostTakenOver;
import io.varve.api.host.TakeoverPlan;
import io.varve.engine.Pause;
import io.varve.engine.VarveException;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.FirmwareCopy;
import io.varve.engine.shared.PortableVm;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.ClusterEvents;
import io.varve.ops.failover.HostStatus;
import io.varve.ops.failover.VmPlacement;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecord.Run;
import io.varve.ops.failover.VmRecords;
import io.varve.server.takeover.TakeoverRecords.Stored;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The part of a takeover that concerns VMs. It assigns their records to other hosts, whose
/// [VmReconciler]s define and start them, so nothing is lost if this host fails too.
final class VmTakeover {
  /// How long the result waits for one VM, which may itself wait for its turn.
  private static final Duration PATIENCE = VmReconciler.ORDER_LIMIT.plusMinutes(1);

  /// How long the placement waits for hosts that report a pool as unavailable.
  private static final Duration RECOVERY = Duration.ofSeconds(4);

  private final OperationContext context;
  private final Cluster cluster;
  private final LocalVms local;
  private final TakeoverRecords records;
  private final VmRecords vms;
  private final LegacyCopies copies;
  private final ClusterEvents events;
  private final Member host;

  /// Why VMs have no record, by name.
  private final Map<String, String> unrecorded = new HashMap<>();

  VmTakeover(OperationContext context, LegacyCopies copies, LocalVms local, Member host) {
    this.context = context;
    this.cluster = copies.cluster();
    this.local = local;
    this.records = copies.records();
    this.vms = copies.vms();
    this.copies = copies;
    this.events = new ClusterEvents(cluster.store(), context.clock());
    this.host = host;
  }

  /// The detector's takeovers have no preferred host, and leave restarts to each VM's setting.
  private boolean isAutomatic() {
    return context.caller().channel() == Channel.SCHEDULE;
  }

  private @Nullable UUID preferredHost() {
    return isAutomatic() ? null : cluster.hostId();
  }

  private List<VmRecord> ofHost() {
    return VmPlacement.sorted(
        vms.all().stream().filter(vm -> vm.host().equals(host.id())).toList());
  }

  /// Where the VMs would go. It reads no pool.
  List<TakeoverPlan.Vm> plan(ClusterView view) {
    List<VmRecord> own = new ArrayList<>(ofHost());
    for (VmReport copy : copies.of(host.id())) {
      if (own.stream().noneMatch(vm -> vm.name().equals(copy.name()))) {
        // A copy does not record whether the VM runs.
        PortableVm vm = Objects.requireNonNull(copy.vm());
        own.add(VmRecord.of(UUID.randomUUID(), vm, List.of(), host.id()).with(Run.due(false)));
      }
    }
    VmPlacement placement = VmPlacement.of(cluster, view, vms.all());
    List<TakeoverPlan.Vm> plan = new ArrayList<>();
    for (VmRecord vm : own) {
      String obstacle = vm.obstacle();
      plan.add(
          obstacle == null
              ? VmPlacement.planned(vm.name(), placement.place(vm, preferredHost()))
              : new TakeoverPlan.Vm(vm.name(), obstacle, null, true));
    }
    return plan;
  }

  /// The names of the host's VMs that have disks in these pools.
  ///
  /// @param pools empty for all
  List<String> names(List<String> pools) {
    return ofHost().stream()
        .filter(vm -> pools.isEmpty() || vm.pools().stream().anyMatch(pools::contains))
        .map(VmRecord::name)
        .toList();
  }

  /// Turns the [LegacyCopies] into records, before anything else changes.
  void adoptCopies() {
    for (VmReport copy : copies.of(host.id())) {
      try {
        copies.adopt(host.id(), copy);
      } catch (VarveException e) {
        unrecorded.put(copy.name(), e.reason());
      }
    }
  }

  /// Precedes the seizure of a disk, so that no failure of this host lets the old guest run on.
  void mark(DiskOwner disk) {
    ClusterView view = cluster.view().requireQuorum();
    boolean recorded = false;
    for (VmRecord vm : vms.all()) {
      boolean named = vm.name().equals(disk.vm());
      // A VM that has just migrated there is still recorded on its source.
      boolean there =
          vm.host().equals(host.id())
              || (named
                  && (disk.isExclusive() || view.find(vm.host()).filter(Member::alive).isEmpty()));
      if (vm.vm().disks().contains(disk.disk()) && there) {
        recorded |= named;
        boolean used = disk.isExclusive() && !vm.run().saved() && (named || disk.vm() == null);
        markTaken(vm.name(), vm.id(), used);
        vms.update(
            vm.id(),
            now ->
                (now.host().equals(host.id()) ? now : now.foundOn(host.id()))
                    .with(
                        used || now.run().wanted()
                            ? Run.due(false)
                            : now.run().saved() ? Run.SAVED : Run.OFF));
      }
    }
    if (!recorded && disk.vm() != null) {
      markTaken(disk.vm(), null, disk.isExclusive());
    }
  }

  /// A copy of the definition stays until the VM has another host.
  private void markTaken(String name, @Nullable UUID id, boolean running) {
    VmReport old =
        records.vms(host.id()).stream()
            .map(Stored::value)
            .filter(each -> each.name().equals(name))
            .findFirst()
            .orElse(new VmReport(name, null, VmState.TAKEN, false, id));
    if (old.state() != VmState.MOVED) {
      records.putVm(
          host.id(), new VmReport(name, old.vm(), VmState.TAKEN, running || old.wasRunning(), id));
    }
  }

  /// Assigns the VMs whose disks in these pools were taken, in this run or an earlier one, and
  /// waits for their new hosts.
  List<HostTakenOver.Vm> move(List<String> pools, boolean restart) {
    List<HostTakenOver.Vm> results = new ArrayList<>();
    List<VmRecord> assigned = new ArrayList<>();
    VmPlacement placement = placement(pools);
    for (VmRecord vm : ofHost()) {
      if (!Collections.disjoint(vm.pools(), pools)) {
        String problem = assign(vm, placement, restart);
        if (problem == null) {
          assigned.add(vm);
        } else {
          if (vm.run().wanted()) {
            events.vmFailed(
                vm, "the takeover of %s cannot move it: %s".formatted(host.name(), problem));
          }
          results.add(new HostTakenOver.Vm(vm.name(), false, false, problem, null));
        }
      }
    }
    for (Stored<VmReport> mark : records.vms(host.id())) {
      String name = mark.value().name();
      if (mark.value().state() == VmState.TAKEN
          && mark.value().id() == null
          && results.stream().noneMatch(vm -> vm.name().equals(name))) {
        String problem = unrecorded.getOrDefault(name, HostTakenOver.NO_DEFINITION);
        results.add(new HostTakenOver.Vm(name, false, false, problem, null));
      }
    }
    assigned.forEach(vm -> results.add(await(vm)));
    results.sort(Comparator.comparing(HostTakenOver.Vm::name));
    return results;
  }

  /// CephFS may have blocked all hosts until the eviction, so their reports need a moment. This
  /// host needs none, because it has just read the pools.
  private VmPlacement placement(List<String> pools) {
    long start = System.nanoTime();
    while (true) {
      ClusterView view = cluster.view().requireQuorum();
      Map<UUID, HostStatus> statuses = new HashMap<>(HostStatus.all(cluster.store()));
      List<String> readable = pools.stream().filter(pool -> local.hasPools(List.of(pool))).toList();
      statuses.computeIfPresent(
          cluster.hostId(),
          (_, own) ->
              new HostStatus(
                  own.memoryBytes(),
                  own.availableBytes(),
                  Stream.concat(own.pools().stream(), readable.stream()).toList(),
                  Map.of()));
      boolean blocked =
          view.hosts().stream()
              .filter(Member::alive)
              .flatMap(each -> Stream.ofNullable(statuses.get(each.id())))
              .anyMatch(status -> !Collections.disjoint(status.unavailable().keySet(), pools));
      if (!blocked || System.nanoTime() - start > RECOVERY.toNanos()) {
        return new VmPlacement(view, statuses, vms.all());
      }
      Pause.REAL.pause(Duration.ofMillis(200));
    }
  }

  /// Returns why the VM stays; null if it was assigned.
  private @Nullable String assign(VmRecord vm, VmPlacement placement, boolean restart) {
    if (vm.obstacle() != null) {
      return vm.obstacle() + ". Define it by hand, or restore it from a replica.";
    }
    for (DiskOwner owner : local.owners(vm.vm())) {
      if (owner.isExclusive()) {
        return "host '%s' has its disk %s".formatted(owner.host().name(), owner.address());
      }
    }
    boolean wanted = vm.run().wanted() && (restart || isAutomatic());
    Run run = wanted ? Run.due(!isAutomatic() || vm.run().requested()) : Run.OFF;
    VmPlacement.Choice choice = placement.place(vm.with(run), preferredHost()).orElse(null);
    if (choice == null) {
      return "no host that is up has its pools";
    }
    UUID target = choice.host().id();
    if (vms.update(
            vm.id(), now -> now.host().equals(host.id()) ? now.with(run).assignedTo(target) : now)
        .filter(now -> now.host().equals(target))
        .isEmpty()) {
      return "another host has changed it meanwhile";
    }
    for (Stored<VmReport> copy : records.vms(host.id())) {
      if (copy.value().name().equals(vm.name()) && copy.value().vm() != null) {
        // Otherwise a repeated takeover would find the copy again.
        records.replaceVm(host.id(), copy.revision(), VmReport.of(vm, VmState.TAKEN));
      }
    }
    if (vm.run().saved()) {
      context.warn(
          "VM %s was saved or had just stopped, and stays off. Saved memory on %s is lost"
              .formatted(vm.name(), host.name()));
    }
    if (!choice.fits()) {
      context.warn(
          "VM %s goes to %s, which has too little free memory for it"
              .formatted(vm.name(), choice.host().name()));
    }
    FirmwareCopy firmware = vm.firmware();
    if (firmware != null) {
      Duration age = Duration.between(firmware.time(), context.clock().instant());
      context.warn(
          "VM %s gets the UEFI variables and TPM state that were copied %d s ago, at their last known change"
              .formatted(vm.name(), Math.max(0, age.toSeconds())));
    }
    if (vm.lacksVariables()) {
      context.warn(
          ("VM %s gets default UEFI variables, because its own are stored on %s. Its boot entries"
                  + " and enrolled Secure Boot keys are missing")
              .formatted(vm.name(), host.name()));
    }
    return null;
  }

  private HostTakenOver.Vm await(VmRecord assigned) {
    Runnable progress = () -> context.progress("moving VM " + assigned.name(), 0, 0);
    VmRecord vm = vms.await(assigned.id(), this::isSettled, PATIENCE, progress).orElse(null);
    if (vm == null) {
      return new HostTakenOver.Vm(assigned.name(), false, false, "it was removed", null);
    }
    Optional<Member> target = cluster.recentView().find(vm.host());
    String problem = vm.run().problem();
    if (problem == null && !isDone(vm)) {
      problem = "its new host has not responded. Check it: varve cluster status";
    }
    return new HostTakenOver.Vm(
        vm.name(),
        !vm.isArriving(),
        vm.run().boot() != null,
        problem,
        target.map(Member::name).orElse(null));
  }

  private static boolean isDone(VmRecord vm) {
    return !vm.isArriving() && (!vm.run().wanted() || vm.run().boot() != null);
  }

  private boolean isSettled(VmRecord vm) {
    return isDone(vm)
        || vm.run().problem() != null
        || cluster.recentView().find(vm.host()).filter(Member::alive).isEmpty();
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.api.ApiException;
import io.varve.api.host.TakeoverPlan;
import io.varve.api.migration.BeginMaintenance;
import io.varve.api.migration.EndMaintenance;
import io.varve.api.migration.Maintenance;
import io.varve.api.migration.MaintenancePlan;
import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.MigrationOperations;
import io.varve.api.migration.ShowMaintenancePlan;
import io.varve.engine.VarveException;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.GuestPhase;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.UnregisteredDomains;
import io.varve.ops.failover.VmMoves;
import io.varve.ops.failover.VmPlacement;
import io.varve.ops.failover.VmRecord;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;

/// Marks a host for maintenance and migrates its VMs, one at a time.
final class HostMaintenance {
  private final MigrationParts parts;
  private final MigrationDriver driver;

  HostMaintenance(MigrationParts parts, MigrationDriver driver) {
    this.parts = parts;
    this.driver = driver;
  }

  Maintenance end(EndMaintenance request) {
    Cluster cluster = parts.peers().cluster();
    cluster.setMaintenance(cluster.view().requireQuorum().named(request.host()).id(), false);
    return new Maintenance(request.host(), false, List.of(), List.of());
  }

  MaintenancePlan plan(ShowMaintenancePlan request) {
    Cluster cluster = parts.peers().cluster();
    ClusterView view = cluster.view().requireQuorum();
    Host host = Peers.host(view.named(request.host()));
    MaintenanceTargets targets = new MaintenanceTargets(cluster, view, host, request.to());
    List<TakeoverPlan.Vm> vms = new ArrayList<>();
    for (VmRecord vm : targets.records()) {
      vms.add(
          vm.obstacle() == null
              ? VmPlacement.planned(vm.name(), targets.choose(vm))
              : new TakeoverPlan.Vm(vm.name(), vm.obstacle(), null, true));
    }
    return new MaintenancePlan(host.name(), vms);
  }

  /// Fails if anything that uses a shared disk is left on the host, which stays marked.
  Maintenance begin(BeginMaintenance request, OperationContext context) {
    Cluster cluster = parts.peers().cluster();
    ClusterView view = cluster.view().requireQuorum();
    Member member = view.named(request.host());
    Host host = Peers.host(member);
    MaintenanceTargets targets = new MaintenanceTargets(cluster, view, host, request.to());
    boolean self = parts.peers().isSelf(host);
    if (!self && member.alive() && !member.witness()) {
      return parts.peers().forward(host, MigrationOperations.BEGIN_MAINTENANCE, request, context);
    }
    cluster.setMaintenance(member.id(), true);
    VmMoves moves = new VmMoves(context, cluster);
    List<MigratedVm> migrated = new ArrayList<>();
    List<String> stopped = new ArrayList<>();
    Map<String, String> failures = new TreeMap<>();
    for (String vm : self ? clusterVms(targets) : List.<String>of()) {
      try {
        if (isRunning(vm)) {
          migrated.add(driver.migrate(vm, targets.require(vm), context));
        } else if (moves.find(vm).isEmpty()) {
          stopped.add(vm);
        }
      } catch (IOException | ApiException | VarveException e) {
        failures.put(vm, "VM '%s': %s".formatted(vm, Problems.of(e).detail()));
      }
    }
    if (self && !targets.records().isEmpty()) {
      // The rows of a VM that has just stopped may still show it as running.
      parts.owners().recordVms();
    }
    for (VmRecord vm : targets.records()) {
      if (!failures.containsKey(vm.name())
          && migrated.stream().noneMatch(each -> vm.name().equals(each.vm()))) {
        try {
          migrated.add(moves.move(vm, view.named(targets.require(vm).name())));
        } catch (ApiException | VarveException e) {
          failures.put(vm.name(), "VM '%s': %s".formatted(vm.name(), Problems.of(e).detail()));
        }
      }
    }
    if (self) {
      reportUnregistered();
    }
    requireEmpty(host, migrated, stopped, failures);
    return new Maintenance(host.name(), true, migrated, stopped);
  }

  /// Tells the other hosts which domains here use a shared disk without being registered.
  void reportUnregistered() {
    Cluster cluster = parts.peers().cluster();
    LocalLibvirt libvirt = LocalLibvirt.ofServer(parts.environment());
    if (Files.isWritable(libvirt.socket(parts.environment()))
        && !Internals.of(parts.varve()).sharedPools().list().isEmpty()) {
      UnregisteredDomains.report(
          cluster.store(),
          cluster.hostId(),
          Internals.of(parts.varve())
              .takeovers()
              .unregistered(libvirt.address(new UUID(0, 0).toString())));
    }
  }

  /// In the order of [#plan].
  private List<String> clusterVms(MaintenanceTargets targets) {
    List<String> registered =
        parts.guests().registered().stream().map(Guests.Registration::name).toList();
    return Stream.concat(targets.records().stream().map(VmRecord::name), registered.stream())
        .filter(registered::contains)
        .distinct()
        .toList();
  }

  private boolean isRunning(String vm) {
    Guests.Registration registration = parts.guests().find(vm);
    String guest = registration == null ? null : registration.guest();
    if (guest == null) {
      return parts.owners().ofVm(vm).stream()
          .anyMatch(owner -> owner.served() && parts.peers().isSelf(owner.host()));
    }
    GuestPhase phase = parts.guests().phase(guest);
    return phase != GuestPhase.OFF && phase != GuestPhase.DEPARTED;
  }

  private void requireEmpty(
      Host host, List<MigratedVm> migrated, List<String> stopped, Map<String, String> failures) {
    List<String> left = new ArrayList<>(failures.values());
    for (String domain : UnregisteredDomains.of(parts.peers().cluster().store(), host.id())) {
      left.add("domain '" + domain + "' uses a shared disk, and is not registered");
    }
    for (SharedPools.SharedPool pool : Internals.of(parts.varve()).sharedPools().list()) {
      for (DiskOwner owner :
          Internals.of(parts.varve()).takeovers().ownedBy(pool.id(), host.id())) {
        String vm = owner.vm();
        boolean reported = vm != null && (failures.containsKey(vm) || stopped.contains(vm));
        if (owner.isExclusive() && !reported) {
          left.add("disk '" + owner.address() + "' is in use");
        }
      }
    }
    if (!left.isEmpty()) {
      throw Peers.refusal(
          "host-not-empty",
          "host '%s' is marked for maintenance, and %d of its VMs have moved, but: %s"
              .formatted(host.name(), migrated.size(), String.join("; ", left)),
          "Register, migrate or remove the rest, or choose their target with --to. Then run again:"
              + " varve host maintenance "
              + host.name());
    }
  }
}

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
import io.varve.engine.vm.GuestPhase;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.VmPlacement;
import io.varve.ops.failover.VmRecord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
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
      if (vm.run().wanted()) {
        vms.add(VmPlacement.planned(vm.name(), targets.choose(vm)));
      }
    }
    return new MaintenancePlan(host.name(), vms);
  }

  /// Fails if anything still runs on the host, which stays marked.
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
    List<MigratedVm> migrated = new ArrayList<>();
    List<String> stopped = new ArrayList<>();
    Map<String, String> failures = new TreeMap<>();
    for (String vm : self ? clusterVms(targets) : List.<String>of()) {
      try {
        if (isRunning(vm)) {
          migrated.add(driver.migrate(vm, targets.require(vm), context));
        } else {
          stopped.add(vm);
        }
      } catch (IOException | ApiException | VarveException e) {
        failures.put(vm, "VM '%s': %s".formatted(vm, Problems.of(e).detail()));
      }
    }
    requireEmpty(host, migrated, stopped, failures);
    return new Maintenance(host.name(), true, migrated, stopped);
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
    for (DiskOwner owner : parts.owners().list()) {
      String vm = owner.vm();
      boolean reported = vm != null && (failures.containsKey(vm) || stopped.contains(vm));
      if (owner.isExclusive() && owner.host().id().equals(host.id()) && !reported) {
        left.add("disk '" + owner.address() + "' is in use");
      }
    }
    if (!left.isEmpty()) {
      throw Peers.refusal(
          "host-not-empty",
          "host '%s' is marked for maintenance, and %d of its VMs have moved, but: %s"
              .formatted(host.name(), migrated.size(), String.join("; ", left)),
          "Migrate or stop the rest, or choose their target with --to. Then run again: varve host"
              + " maintenance "
              + host.name());
    }
  }
}

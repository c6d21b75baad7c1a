// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.engine.shared.Host;
import io.varve.engine.shared.PortableVm;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.VmPlacement;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecords;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Chooses the hosts for the VMs of a host in maintenance. Not thread-safe.
final class MaintenanceTargets {
  private final Host source;
  private final @Nullable Member named;
  private final VmPlacement placement;
  private final List<VmRecord> records;

  /// @param to the host that gets all VMs; null to choose by free memory
  MaintenanceTargets(Cluster cluster, ClusterView view, Host source, @Nullable String to) {
    this.source = source;
    this.named = to == null ? null : view.named(Targets.require(view, to, source).name());
    List<VmRecord> all = new VmRecords(cluster.store()).all();
    this.placement = VmPlacement.of(cluster, view, all);
    this.records =
        VmPlacement.sorted(all.stream().filter(vm -> vm.host().equals(source.id())).toList());
  }

  /// The source's VMs, in the order in which to place them.
  List<VmRecord> records() {
    return records;
  }

  Optional<VmPlacement.Choice> choose(VmRecord vm) {
    return named == null ? placement.place(vm, null) : Optional.of(placement.placeOn(vm, named));
  }

  /// The target of a running VM. One without a record, such as a transient domain, has no known
  /// size.
  ///
  /// @throws ApiException `no-target`
  Host require(String name) {
    VmRecord vm =
        records.stream()
            .filter(each -> each.name().equals(name))
            .findFirst()
            .orElseGet(() ->
                VmRecord.of(
                    UUID.randomUUID(),
                    new PortableVm(
                        name, "", "", Map.of(), List.of(), List.of(), false, false, null),
                    List.of(),
                    source.id()));
    return require(vm.with(VmRecord.Run.due(false)));
  }

  /// @throws ApiException `no-target`
  Host require(VmRecord vm) {
    VmPlacement.Choice choice =
        choose(vm).orElseThrow(() -> Peers.refusal("no-target", "no other host is available", ""));
    if (!choice.fits() && named == null) {
      throw Peers.refusal("no-target", "no other host has enough free memory", "");
    }
    return Peers.host(choice.host());
  }
}

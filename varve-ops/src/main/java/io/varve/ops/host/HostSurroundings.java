// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static io.varve.api.recovery.HostRestorePart.NETWORK;

import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.vm.VmLink;
import io.varve.ops.OperationContext;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.recovery.RestoreHandlers;
import io.varve.ops.vm.VmAddresses;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Restores the libvirt networks that the VMs of a host need.
///
/// @param newestFirst the settings of the VMs. The first that names a network defines it
record HostSurroundings(
    RestoreHost request, OperationContext context, List<HostSettings> newestFirst) {
  List<HostRestoreStep> restore(PlannedRestores planned) {
    Map<String, HostSettings.Network> byName = new TreeMap<>();
    newestFirst.forEach(each -> each.networks().forEach(it -> byName.putIfAbsent(it.name(), it)));
    byName.keySet().removeAll(RestoreHandlers.networks(request.network()).keySet());
    if (request.dryRun()) {
      byName.values().stream()
          .filter(HostSettings.Network::active)
          .forEach(it -> planned.addNetwork(it.name()));
    }
    String address =
        VmAddresses.LIBVIRT + (request.libvirt() == null ? "" : request.libvirt() + "#") + "*";
    Hypervisors hypervisors = context.internals().hypervisors();
    List<HostRestoreStep> steps = new ArrayList<>();
    byName.forEach((name, it) ->
        Attempts.attempt(
            steps,
            NETWORK,
            name,
            () ->
                name
                    + ": "
                    + hypervisors.restoreNetwork(
                        address,
                        new VmLink.Network(name, it.definition(), it.active(), it.autostart()),
                        request.trustDefinition(),
                        request.dryRun())));
    return steps;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;
import io.varve.api.host.TakeoverPlan;
import java.util.List;

@Doc("Where the maintenance of a host would put its VMs.")
public record MaintenancePlan(
    String host,
    @Doc("Its libvirt VMs that have disks in shared pools.") List<TakeoverPlan.Vm> vms) {}

// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.failover.HostStatus;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecords;
import io.varve.server.takeover.TakeoverRecords.Stored;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.util.List;
import java.util.Objects;
import java.util.UUID;

/// Reads the copies of VM definitions that earlier releases stored for each host, before there were
/// [VmRecord]s.
record LegacyCopies(Cluster cluster, Takeovers engine, TakeoverRecords records, VmRecords vms) {

  /// Deletes this host's copies, except those of its VMs that have no record yet.
  void deleteObsolete() {
    UUID self = cluster.hostId();
    for (Stored<VmReport> copy : records.vms(self)) {
      String name = copy.value().name();
      if (copy.value().state() == VmState.AT_HOME
          && (hasRecord(self, name) || !engine.definedVms().contains(name))) {
        records.deleteVm(self, copy);
      }
    }
  }

  private boolean hasRecord(UUID host, String name) {
    return vms.all().stream()
        .anyMatch(vm -> vm.host().equals(host) && !vm.isArriving() && vm.name().equals(name));
  }

  /// The copies of a host that have not moved.
  List<VmReport> of(UUID host) {
    return records.vms(host).stream()
        .map(Stored::value)
        .filter(copy -> copy.vm() != null && copy.state() != VmState.MOVED)
        .toList();
  }

  /// Makes a record of a failed host's copy. That reads the pools, so fence the host first.
  void adopt(UUID host, VmReport copy) {
    PortableVm vm = Objects.requireNonNull(copy.vm());
    UUID id = engine.idOf(vm);
    if (id == null) {
      throw new NotFoundException(
          ProblemCode.VM_NOT_FOUND, "no pool of this host lists it", "Check: varve vm list");
    }
    List<String> pools = engine.poolsOf(vm);
    VmRecord.Run run = copy.wasRunning() ? VmRecord.Run.due(false) : VmRecord.Run.OFF;
    if (!vms.create(VmRecord.of(id, vm, pools, host).with(run))
        && !HostStatus.all(cluster.store()).containsKey(host)) {
      // The record is from before the VM came to a host that stored only copies.
      vms.update(id, old -> old.host().equals(host) ? old.with(vm, pools).withFirmware(null) : old);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.HostStatus;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecords;
import io.varve.server.takeover.TakeoverRecords.Stored;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// Converts between [VmRecord]s and the copies that earlier releases keep for each host.
record LegacyCopies(Cluster cluster, Takeovers engine, TakeoverRecords records, VmRecords vms) {

  /// Keeps copies of this host's records while any host runs an earlier release, and deletes them
  /// afterwards. A copy of a VM that has no record yet stays.
  void publish() {
    UUID self = cluster.hostId();
    Set<UUID> upgraded = HostStatus.all(cluster.store()).keySet();
    boolean needed =
        !cluster.recentView().hosts().stream().map(Member::id).allMatch(upgraded::contains);
    Map<String, VmRecord> own = new HashMap<>();
    vms.all().stream()
        .filter(vm -> vm.host().equals(self) && !vm.isArriving())
        .forEach(vm -> own.put(vm.name(), vm));
    for (Stored<VmReport> old : records.vms(self)) {
      VmReport copy = old.value();
      VmRecord vm = own.remove(copy.name());
      if (copy.state() != VmState.AT_HOME) {
        continue;
      }
      if (vm != null && needed) {
        if (!copyOf(vm).equals(copy)) {
          records.replaceVm(self, old.revision(), copyOf(vm));
        }
      } else if (vm != null || !engine.definedVms().contains(copy.name())) {
        records.deleteVm(self, old);
      }
    }
    if (needed) {
      own.values().forEach(vm -> records.replaceVm(self, ClusterStore.ABSENT, copyOf(vm)));
    }
  }

  private static VmReport copyOf(VmRecord vm) {
    // An earlier release would start it with a new TPM.
    PortableVm definition =
        vm.vm().tpm()
            ? vm.vm().withObstacle("the state of its TPM is stored on its host")
            : vm.vm();
    return new VmReport(vm.name(), definition, VmState.AT_HOME, false, null);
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
      // The record is from before the VM came to a host that does not update it.
      vms.update(id, old -> old.host().equals(host) ? old.with(vm, pools).withFirmware(null) : old);
    }
  }
}

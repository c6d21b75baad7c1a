// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.VmGroups;
import io.varve.engine.vm.SwitchOutcome;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Takes the snapshots of a group's VMs, whose disks are locked.
///
/// The members' operations are nested. Each prepares its overlays and then starts the next, the
/// innermost pauses and switches all guests, and each commits on the way back. So the pause
/// contains nothing but the switches, and a VM that is off keeps its images locked throughout.
final class GroupRound {
  /// @param disks as they are now that they are locked
  /// @param spec has the mode of quiescing for its guest
  record Member(
      Machine machine, List<ResolvedDisk> disks, VmSnapshotSpec spec, PendingRemark remark) {}

  private final VmSnapshotter snapshotter;
  private final List<Member> members;
  private final String name;
  private final VmSnapshotSpec spec;
  private final GroupPause pause;
  private final List<GroupPause.Part> parts = new ArrayList<>();
  private final Map<Integer, VmSnapshotOutcome> outcomes = new TreeMap<>();
  private GroupPause.Result result = new GroupPause.Result(List.of(), Duration.ZERO);

  GroupRound(
      VmSnapshotter snapshotter,
      List<Member> members,
      String name,
      VmSnapshotSpec spec,
      GroupPause pause) {
    this.snapshotter = snapshotter;
    this.members = members;
    this.name = name;
    this.spec = spec;
    this.pause = pause;
  }

  VmGroups.Outcome run() throws IOException {
    takeFrom(0);
    return new VmGroups.Outcome(List.copyOf(outcomes.values()), result.pause());
  }

  private void takeFrom(int index) throws IOException {
    if (index == members.size()) {
      result = pause.switchAll(parts, !spec.quiesce());
      return;
    }
    Member member = members.get(index);
    Machine machine = member.machine;
    FirmwareGuard.Snapshot snapshot =
        () -> {
          SwitchOutcome outcome =
              machine.runs()
                  ? takeRunning(member, index)
                  : snapshotter.takeOffline(
                      machine.name(),
                      member.disks,
                      name,
                      machine.atRest(),
                      member.remark,
                      () -> takeFrom(index + 1));
          return snapshotter.outcome(machine.name(), member.disks, name, machine, outcome);
        };
    outcomes.put(
        index,
        new FirmwareGuard(snapshotter.context(), snapshotter.connector(), machine.name())
            .around(machine, spec, member.remark, snapshot));
  }

  private SwitchOutcome takeRunning(Member member, int index) throws IOException {
    Machine machine = member.machine;
    String vm = machine.name();
    VmConnector connector = snapshotter.connector();
    List<ResolvedDisk> served = machine.writtenBy(MachineDisk.Writer.SERVER, member.disks);
    List<ResolvedDisk> files = machine.writtenBy(MachineDisk.Writer.HYPERVISOR, member.disks);
    try (VmSession server =
            served.isEmpty()
                ? null
                : machine.isServed()
                    ? connector.writer(vm)
                    : connector.serverOf(vm, served.getFirst());
        VmSession guest = connector.hypervisor(vm)) {
      VmSession writer = server == null ? guest : server;
      connector.catalog().paths().recordFiles(vm, guest.vm().files());
      GroupPause.Guest held = pause.add(machine, guest.vm());
      SwitchOutcome outcome =
          snapshotter
              .takeLive()
              .takeInGroup(
                  guest,
                  snapshotter.live(machine, guest, files),
                  writer,
                  snapshotter.live(machine, writer, served),
                  name,
                  member.spec,
                  member.remark,
                  own -> {
                    int position = parts.size();
                    parts.add(new GroupPause.Part(held, guest.vm(), member.spec, own));
                    takeFrom(index + 1);
                    return result.switches().get(position);
                  });
      held.freezeFailure().ifPresent(why -> snapshotter.warnNotQuiesced(vm, name, why));
      return outcome;
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.InPlaceDriver;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.text.Names;
import io.varve.engine.view.SnapshotCoverage;
import io.varve.engine.view.VmGroups;
import io.varve.engine.vm.VmRollbacks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;

/// Implements [VmGroups].
public final class VmGroupsImpl implements VmGroups {
  private final Context context;
  private final VmsImpl vms;
  private final VmSnapshotter snapshotter;
  private final SnapshotGroup operation;

  /// Registers its operations with the journal.
  public VmGroupsImpl(VmsImpl vms, Journal journal) {
    this.context = vms.context();
    this.vms = vms;
    this.snapshotter = vms.snapshotter();
    this.operation = new SnapshotGroup(context, journal, vms.deletes());
    journal.register(operation);
    journal.register(new PausedChange(context, journal, snapshotter.operations(), vms.connector()));
  }

  @Override
  public Outcome snapshot(
      List<String> names, String name, VmSnapshotSpec spec, SnapshotRemark remark) {
    PendingRemark pending = PendingRemark.of(remark, context.config().clock().instant());
    return take(names, name, spec, _ -> pending);
  }

  /// Like [#snapshot], with any remark for each VM.
  public Outcome take(
      List<String> names,
      String name,
      VmSnapshotSpec spec,
      Function<String, PendingRemark> remarks) {
    Names.check("snapshot", name);
    if (spec.memory() || spec.kind() == SnapshotKindChoice.COMPUTE) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a snapshot of several VMs is a storage snapshot without memory",
          "Omit --memory and --kind, or take a snapshot of each VM.");
    }
    return Problems.guard(() ->
        EngineCall.withCachedRows(() -> {
          List<Machine> machines = machines(names, _ -> List.of());
          vms.rollbacks().groups().requireNotMixed(names);
          for (Machine machine : machines) {
            requireSnapshot(machine, spec, remarks.apply(machine.name()).isUnattended());
          }
          if (spec.quiesce() && machines.stream().noneMatch(Machine::runs)) {
            throw new RefusedException(
                ProblemCode.VM_REFUSED,
                "none of the VMs is running, so no file system can be frozen",
                "Omit --quiesce: a guest that was shut down has flushed its file systems.");
          }
          for (int i = 0; i < machines.size(); i++) {
            if (snapshotter.beforeSnapshot().prepare(machines.get(i).found())) {
              machines.set(i, vms.disks().of(names.get(i)));
            }
          }
          select(machines, spec);
          RemarkRow.Group group = new RemarkRow.Group(context.newId(), names);
          List<Outcome> outcome = new ArrayList<>();
          operation.run(
              group.id(),
              machines,
              name,
              () ->
                  outcome.add(
                      lockAndTake(machines, name, spec, vm -> remarks.apply(vm).in(group))));
          return outcome.getFirst();
        }));
  }

  /// Removes the disks that the snapshot leaves out from each VM.
  private static void select(List<Machine> machines, VmSnapshotSpec spec) {
    Set<String> except = spec.allExcept();
    if (except != null) {
      SnapshotCoverage.requireDevices(
          except, machines.stream().flatMap(each -> SnapshotScope.devices(each).stream()).toList());
      machines.replaceAll(machine -> SnapshotScope.select(machine, except));
    }
  }

  private Outcome lockAndTake(
      List<Machine> machines,
      String name,
      VmSnapshotSpec spec,
      Function<String, PendingRemark> remarks) {
    return snapshotter
        .operations()
        .onDisks(
            machines.stream().flatMap(machine -> machine.addresses().stream()).toList(),
            found -> {
              List<GroupRound.Member> members = new ArrayList<>();
              for (Machine machine : machines) {
                List<ResolvedDisk> own =
                    found.stream().filter(disk -> machine.disk(disk).isPresent()).toList();
                PendingRemark remark = remarks.apply(machine.name());
                snapshotter.check(
                    machine, own, name, spec.withKind(SnapshotKindChoice.STORAGE), remark);
                members.add(
                    new GroupRound.Member(
                        machine, own, snapshotter.resolveQuiescing(machine, name, spec), remark));
              }
              try (GroupPause pause = new GroupPause(context)) {
                return new GroupRound(snapshotter, members, name, spec, pause).run();
              }
            });
  }

  /// Resolves the VMs, and refuses those that this host cannot pause with the others.
  private List<Machine> machines(List<String> names, VmDisks.Returning returning)
      throws IOException {
    if (names.isEmpty() || names.size() > MAX_MEMBERS || Set.copyOf(names).size() < names.size()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a list needs 1 to %d different VMs".formatted(MAX_MEMBERS),
          "Name each VM once.");
    }
    List<Machine> machines = new ArrayList<>();
    Map<UUID, String> users = new HashMap<>();
    for (String name : names) {
      RegisteredVm entry = vms.connector().catalog().requireListed(name);
      requireThisHost(entry);
      if (entry.isMirrored()) {
        throw refusal(
            name,
            InPlaceDriver.of(entry).groupObstacle(),
            "Leave it out, or move its disks into the pool: see varve vm adopt --help");
      }
      Machine machine = vms.disks().of(name, returning);
      if (machine.runs() && !vms.connector().catalog().require(name).hasHypervisor()) {
        throw refusal(
            name,
            "it is registered only by its disks, so Varve cannot pause its guest",
            "Register it with --qmp SOCKET or --libvirt DOMAIN.");
      }
      for (ResolvedDisk disk : machine.found()) {
        String other = users.put(disk.disk().id(), name);
        if (other != null) {
          throw refusal(
              name,
              "it shares disk '%s' with VM '%s'".formatted(disk.address(), other),
              "Leave one of them out.");
        }
      }
      machines.add(machine);
    }
    return machines;
  }

  private void requireThisHost(RegisteredVm entry) {
    OwnerRows owners = new OwnerRows(context, vms.connector().writers().rows());
    for (ResolvedDisk disk : vms.disks().recordedDisks(entry)) {
      DiskOwner owner = owners.otherHost(disk).orElse(null);
      if (owner != null) {
        throw refusal(
            entry.name(),
            "it is on host '%s', and all members must be on one host"
                .formatted(owner.host().name()),
            "Leave it out, or move it: varve vm migrate %s HOST".formatted(entry.name()));
      }
    }
  }

  /// A schedule reports the disks that it leaves out by itself.
  private void requireSnapshot(Machine machine, VmSnapshotSpec spec, boolean unattended) {
    String name = machine.name();
    for (ResolvedDisk disk : machine.found()) {
      if (snapshotter.kinds().areCompute(List.of(disk))) {
        throw refusal(
            name,
            "the pool of disk '%s' has only compute snapshots".formatted(disk.address()),
            "Leave it out, or take a snapshot of each VM.");
      }
    }
    if (!spec.force() && !unattended) {
      SnapshotCoverage.requireComplete(
          name, machine.unmanaged(), Objects.requireNonNullElse(spec.allExcept(), Set.of()));
    }
    if (spec.quiesce() && machine.saved() != null) {
      throw refusal(
          name,
          "it has a managed save, so its guest cannot be frozen",
          "Start it, or omit --quiesce.");
    }
  }

  private static RefusedException refusal(String vm, String reason, String cure) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' cannot be part of a group: %s".formatted(vm, reason),
        cure);
  }

  @Override
  public boolean isGroupSnapshot(List<String> names, String name) {
    return Problems.guard(() -> {
      Set<Optional<RemarkRow.Group>> groups = new HashSet<>();
      for (String vm : names) {
        groups.add(
            vms.disks().look(vm).found().stream()
                .flatMap(disk -> vms.snapshots().group(disk, name).stream())
                .findFirst());
      }
      return (groups.size() == 1 && !groups.contains(Optional.empty()))
          || areFromOneRevert(names, name);
    });
  }

  /// One revert gives all the states that it keeps the same expiry time.
  private boolean areFromOneRevert(List<String> names, String name) throws IOException {
    Set<Optional<String>> expiries = new HashSet<>();
    for (String vm : names) {
      expiries.add(
          vms.disks().look(vm).found().stream()
              .flatMap(disk ->
                  vms
                      .context()
                      .read(tx ->
                          tx.snapshot(disk.disk().id(), name)
                              .map(row -> RemarkRow.of(tx, disk.disk(), row.id())))
                      .stream())
              .filter(remark -> remark.isFrom(RemarkRow.Origin.REVERT, name))
              .findFirst()
              .map(RemarkRow::expires));
    }
    return expiries.size() == 1 && !expiries.contains(Optional.empty());
  }

  @Override
  public List<Reverted> revert(
      String snapshot, Map<String, String> targets, VmRollbacks.Spec spec) {
    VmDisks.Returning returning =
        vm ->
            vms.rollbacks().returning(Objects.requireNonNull(targets.get(vm.name())), spec).to(vm);
    return Problems.guard(() ->
        new GroupRevert(vms, snapshot, targets, spec)
            .run(() -> machines(List.copyOf(targets.keySet()), returning)));
  }

  @Override
  public Optional<Set<String>> unfinishedRevert(List<String> names) {
    return Problems.guard(() ->
        Optional.ofNullable(GroupRevert.unfinished(vms.rollbacks().groups(), names))
            .map(revert ->
                revert.members().stream()
                    .filter(GroupRevertJournal.Member::active)
                    .map(GroupRevertJournal.Member::vm)
                    .collect(Collectors.toSet())));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.text.Names;
import io.varve.engine.vm.MemoryClone;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmFactory;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/// Starts clones from the memory of the snapshot that their disks equal.
///
/// Nothing is recorded, so nothing is left to recover: each attempt compares the disks with the
/// snapshot again, and [MemoryClone#load] keeps an unfinished clone disconnected.
record CloneResume(VmsImpl vms) {

  /// How many guests may be between their load and their connection.
  private static final int AT_ONCE = 4;

  private Context context() {
    return vms.context();
  }

  /// True if the VM is based directly on a snapshot of another VM.
  boolean applies(String vm) throws IOException {
    vms.connector().catalog().requireListed(vm).requireOwned("resume it from a snapshot");
    Machine machine = vms.disks().of(vm);
    for (ResolvedDisk disk : machine.found().stream().limit(1).toList()) {
      SnapshotRow base = base(disk);
      SavedVmState state = base == null ? null : vms.snapshots().byMember().get(base.id());
      return base != null
          && state != null
          && !base.disk().equals(disk.disk().id())
          && !Objects.equals(state.record().vmId(), machine.id());
    }
    return false;
  }

  private @Nullable SnapshotRow base(ResolvedDisk disk) {
    UUID parent = Layers.active(context(), disk.disk()).parent();
    return parent == null ? null : context().read(tx -> tx.snapshotOfLayer(parent)).orElse(null);
  }

  void run(String vm) throws IOException {
    if (!vms.connector().catalog().require(vm).hasDefinition()) {
      runPlain(vm);
      return;
    }
    for (VarveException failure : run(List.of(vm)).values()) {
      throw failure;
    }
  }

  /// Varve cannot replace the network cards of plain QEMU.
  private void runPlain(String vm) throws IOException {
    vms.vmRevert()
        .resume(
            vm,
            this::currentState,
            (memory, _) -> {
              try (VmSession session = vms.connector().hypervisor(vm)) {
                if (session.vm().hasNetwork()) {
                  throw new RefusedException(
                      ProblemCode.VM_REFUSED,
                      "VM '%s' has a network, and only a libvirt clone can resume with its own identity"
                          .formatted(vm),
                      "Start QEMU without -incoming: the guest boots from the snapshot.");
                }
                session.vm().loadMemory(memory);
              }
            });
    vms.vmRevert().setClock(vm);
  }

  /// Loads one memory at a time, while the guests before it get their identities.
  ///
  /// @return the failures, by clone
  SequencedMap<String, VarveException> run(List<String> clones) {
    SequencedMap<String, VarveException> failures = new LinkedHashMap<>();
    Map<String, Future<Optional<String>>> connections = new LinkedHashMap<>();
    Semaphore slots = new Semaphore(AT_ONCE);
    try (ExecutorService threads = Executors.newCachedThreadPool()) {
      for (String vm : clones) {
        slots.acquireUninterruptibly();
        context()
            .config()
            .progress()
            .progress("resume", connections.size() + failures.size(), clones.size());
        try {
          Callable<Optional<String>> connection = Problems.guard(() -> load(vm));
          connections.put(
              vm,
              threads.submit(() -> {
                try {
                  return connection.call();
                } finally {
                  slots.release();
                }
              }));
        } catch (CancelledException e) {
          throw e;
        } catch (VarveException e) {
          slots.release();
          failures.put(vm, e);
        }
      }
    }
    connections.forEach((vm, connection) -> {
      vms.connector().view().invalidate(vm);
      if (connection.state() == Future.State.SUCCESS) {
        connection
            .resultNow()
            .ifPresent(reason ->
                warn(
                    "VM '%s' has no network, and may keep its original's identity: %s"
                        .formatted(vm, reason)));
      } else if (connection.exceptionNow() instanceof IOException e) {
        failures.put(vm, Problems.of(e));
      } else {
        throw new IllegalStateException(connection.exceptionNow());
      }
    });
    return failures;
  }

  /// Returns the step that remains, which does not use the engine.
  private Callable<Optional<String>> load(String vm) throws IOException {
    vms.disks().requireFinished(vm);
    MemoryClone clone = factory(vm).memoryClone();
    SavedMemory memory =
        vms.vmRevert()
            .resume(
                vm,
                this::currentState,
                (saved, paused) -> {
                  check(vm, saved, 1);
                  clone.load(saved, paused);
                });
    return () -> clone.connect(memory, Names.hostName(vm), context().config().clock());
  }

  private VmFactory factory(String vm) throws IOException {
    return VmConnector.factory(vms.connector().catalog().require(vm).guestAddress());
  }

  /// @param starts 0 if the guest is running, and will free its memory
  private void check(String vm, SavedMemory memory, int starts) throws IOException {
    Names.checkHostName(vm, true);
    VmFactory factory = factory(vm);
    factory.memoryClone().check(memory).forEach(this::warn);
    ResumeChecks.requireMemory(starts, factory.memoryBytes(memory.definition()));
  }

  /// Refuses a reset after which the clone could not resume.
  void requireAfter(ResetPlan plan, Machine machine) throws IOException {
    if (!machine.defined()) {
      throw ResumeChecks.needsLibvirt(machine.name());
    }
    machine.requireForMemory(ResumeChecks.BOOT);
    Map<UUID, SnapshotRow> snapshots = new HashMap<>();
    plan.targets().forEach((disk, target) -> snapshots.put(disk.disk().id(), target.snapshot()));
    for (MachineDisk disk : machine.disks()) {
      boolean shared =
          machine.devices().stream()
              .anyMatch(each -> each.device().equals(disk.device()) && !each.writable());
      SnapshotRow base = shared ? unchangedBase(disk.found()) : null;
      if (base != null) {
        snapshots.putIfAbsent(disk.id(), base);
      }
    }
    if (plan.preparation() != null || snapshots.size() < machine.found().size()) {
      throw refusal(
          "VM '%s' has a seed, was prepared, or has a disk that the reset keeps, so it cannot resume"
              .formatted(machine.name()),
          ResumeChecks.BOOT);
    }
    for (ResolvedDisk disk : plan.disks()) {
      new OutsideChanges(context(), disk.poolDir())
          .requireResumable(Objects.requireNonNull(snapshots.get(disk.disk().id())).layer());
    }
    SavedMemory memory = VmRevert.memory(machine.name(), stateOf(machine, snapshots));
    check(machine.name(), memory, machine.runs() ? 0 : 1);
  }

  private @Nullable SnapshotRow unchangedBase(ResolvedDisk disk) throws IOException {
    return vms.vmRevert().unchangedSince(disk) == null ? null : base(disk);
  }

  private SavedVmState currentState(Machine machine, List<ResolvedDisk> disks) throws IOException {
    Map<UUID, SnapshotRow> snapshots = new HashMap<>();
    for (ResolvedDisk disk : disks) {
      SnapshotRow base = unchangedBase(disk);
      if (base == null) {
        throw refusal(
            "the disks of VM '%s' have changed since it was cloned or reset"
                .formatted(machine.name()),
            "Reset it: varve vm reset %s --resume".formatted(machine.name()));
      }
      snapshots.put(disk.disk().id(), base);
    }
    return stateOf(machine, snapshots);
  }

  /// @param snapshots what each disk of the clone equals, by the disk's id
  private SavedVmState stateOf(Machine machine, Map<UUID, SnapshotRow> snapshots)
      throws IOException {
    SnapshotRow first = Objects.requireNonNull(snapshots.get(machine.disks().getFirst().id()));
    SavedVmState state = vms.snapshots().byMember().get(first.id());
    Path memory = state == null ? null : state.memory();
    if (state == null || memory == null) {
      throw ResumeChecks.noMemory(first.name());
    }
    // The guest would write the cached blocks of one disk to another.
    for (MachineDisk disk : machine.disks()) {
      UUID snapshot = Objects.requireNonNull(snapshots.get(disk.id())).id();
      if (state.record().disks().stream()
          .noneMatch(member ->
              member.snapshot().equals(snapshot)
                  && (disk.device().isEmpty() || member.device().equals(disk.device())))) {
        throw refusal(
            "%s of VM '%s' is not the disk that the guest had there at @%s"
                .formatted(disk.device(), machine.name(), first.name()),
            ResumeChecks.BOOT);
      }
    }
    new KnownDamage(context()).requireIntact(machine.found(), List.of(memory));
    return state;
  }

  private void warn(String message) {
    context().config().progress().warning(message);
  }

  private static RefusedException refusal(String reason, String cure) {
    return new RefusedException(ProblemCode.VM_REFUSED, reason, cure);
  }
}

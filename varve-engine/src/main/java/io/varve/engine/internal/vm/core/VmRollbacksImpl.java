// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.RevertPlan.Step;
import io.varve.engine.internal.vm.core.VmSnapshots.Coverage;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.text.Names;
import io.varve.engine.view.Undo;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmRollbacks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Gathers the facts for a [RevertPlan], and previews or executes it.
public record VmRollbacksImpl(
    Context context,
    OperationRunner operations,
    VmConnector connector,
    VmDisks disks,
    VmSnapshots snapshots,
    VmRevert storage,
    ComputeVmSnapshots compute,
    ColdRevert cold,
    VmViews views,
    VmSnapshotter snapshotter,
    GroupRevertJournal groups)
    implements VmRollbacks {
  @Override
  public String definition(String vm, String snapshot) {
    return Problems.guard(() -> {
      SavedVmState state = snapshots.coverage(vm, disks.look(vm).found(), snapshot).state();
      String definition = state == null ? null : state.definition();
      if (definition == null) {
        throw RevertPlan.noDefinition(vm, snapshot);
      }
      return definition;
    });
  }

  @Override
  public List<VmCloneChange> withheld(String vm) {
    return Problems.guard(() -> {
      connector.catalog().requireListed(vm);
      RegisteredVm entry = connector.catalog().require(vm);
      try {
        return entry.hasDefinition()
            ? connector.view().read(entry).description().withheld()
            : List.of();
      } catch (VmGoneException _) {
        return List.of();
      }
    });
  }

  @Override
  public List<VmCloneChange> decideWithheld(
      String vm, boolean trust, Map<String, String> networks) {
    return Problems.guard(() -> {
      connector.catalog().requireListed(vm);
      connector.catalog().requireComplete(vm);
      RegisteredVm entry = connector.catalog().require(vm);
      if (!entry.hasDefinition()) {
        return List.of();
      }
      VmFactory factory = VmConnector.factory(entry.guestAddress());
      // A snapshot must not point the definition at a new layer while it is rewritten.
      List<DiskAddress> own = entry.isMirrored() ? List.of() : recordedDisks(vm);
      List<VmCloneChange> changes =
          own.isEmpty()
              ? factory.decideWithheld(trust, networks)
              : operations.onDisks(own, _ -> factory.decideWithheld(trust, networks));
      connector.view().invalidate(vm);
      return changes;
    });
  }

  private List<DiskAddress> recordedDisks(String vm) throws IOException {
    disks.settle(vm);
    return disks.recordedDisks(connector.catalog().require(vm)).stream()
        .map(disk -> DiskAddress.parseDisk(disk.address()))
        .toList();
  }

  @Override
  public List<VmCloneChange> define(String vm, boolean trusted) {
    return Problems.guard(() -> {
      connector.catalog().requireListed(vm);
      connector.catalog().requireComplete(vm);
      List<DiskAddress> own = recordedDisks(vm);
      if (own.isEmpty()) {
        throw VmDisks.noneInPools(vm, List.of());
      }

      return snapshotter
          .mirrors()
          .release()
          .takeOver(
              vm,
              "define it",
              () ->
                  operations.onDisks(
                      own, _ -> repair().run(connector.catalog().require(vm), trusted)));
    });
  }

  @Override
  public boolean canDefine(String vm) {
    return Problems.reading(() -> repair().isPossible(connector.catalog().require(vm)));
  }

  private DefinitionRepair repair() {
    return new DefinitionRepair(context, connector, disks, snapshots);
  }

  @Override
  public VmView inspect(String vm) {
    return Problems.guard(() -> {
      disks.settle(null);
      return views.inspect(connector.catalog().requireListed(vm));
    });
  }

  @Override
  public Preview preview(String vm, String snapshot, Spec request) {
    requireName(request);
    return Problems.guard(() -> {
      Machine machine = disks.look(vm);
      Planner planner = planner(machine, snapshot, request);
      Undo undo = undo().plan(planner, machine, snapshot, request);
      Spec spec = request.keeping(undo.keepAs());
      RevertPlan plan = planner.keeping(undo.keepAs());
      if (spec.resume() || spec.definition()) {
        plan.requireAllowed();
      }
      List<VmCloneChange> changes = List.of();
      List<String> warnings = new ArrayList<>(VmUndo.omissions(plan, spec));
      if (plan.refusal() == null) {
        // The revert first recovers that operation, so the present files say nothing about it.
        if (EngineCall.unfinished(vm) == null) {
          warnings.addAll(checks().require(machine, plan, snapshot, spec));
        }
        changes = cold.check(plan, snapshot, spec);
      }
      return new Preview(
          plan.effect(),
          changes,
          plan.machine().found().stream().map(ResolvedDisk::address).toList(),
          plan.machine().excluded(),
          warnings,
          plan.refusal(),
          undo);
    });
  }

  @Override
  public @Nullable String undoObstacle(String vm) {
    return Problems.guard(() -> Optional.ofNullable(undo().obstacle(disks.look(vm)))).orElse(null);
  }

  VmUndo undo() {
    return new VmUndo(this);
  }

  private static void requireName(Spec spec) {
    String keepAs = spec.keepAs();
    if (keepAs != null) {
      Names.check("snapshot", keepAs);
    }
  }

  RevertChecks checks() {
    return new RevertChecks(context, operations, connector, snapshots, storage);
  }

  /// Plans one revert, with or without a snapshot of the replaced state.
  interface Planner {
    RevertPlan keeping(@Nullable String name) throws IOException;
  }

  /// Asks the hypervisor once for all plans of a revert.
  Planner planner(Machine machine, String snapshot, Spec spec) throws IOException {
    connector
        .catalog()
        .require(machine.name())
        .requireOwned(
            "revert it",
            "Add --to-original to overwrite them with the snapshot, while the VM is off.");
    Coverage coverage = snapshots.coverage(machine.name(), machine.found(), snapshot);
    DefinitionRevert.Planned next = cold.definitions().plan(machine, coverage, spec);
    List<ResolvedDisk> returning = next == null ? List.of() : next.returning();
    List<ResolvedDisk> reverted = new ArrayList<>(coverage.disks());
    reverted.removeIf(disk -> DefinitionRevert.isLeftOut(machine, disk));
    reverted.addAll(returning);
    List<String> detached = new ArrayList<>(coverage.detached());
    returning.forEach(disk -> detached.remove(disk.address()));
    boolean isCompute =
        !reverted.isEmpty()
            && new SnapshotKinds(context).of(machine.name(), reverted, snapshot)
                == SnapshotKind.COMPUTE;
    SavedVmState state = coverage.state();
    boolean restores = spec.resume() || spec.definition();
    boolean hasDefinition =
        next != null || (state != null && restores && state.definition() != null);
    boolean hasMemory =
        isCompute && machine.runs() && !spec.restart()
            ? SavedInside.of(context, reverted, snapshot).memoryBytes() > 0
            : state != null && restores && state.memory() != null;
    List<ResolvedDisk> others =
        machine.found().stream().filter(disk -> !reverted.contains(disk)).toList();
    if (state != null && !spec.keepDefinition() && !machine.defined() && !machine.runs()) {
      repair().requireDefinable(machine, coverage, isCompute);
    }

    boolean hasFiles =
        (state != null && !state.files().isEmpty()) || (spec.restart() && hasFirmware(machine));
    boolean hasGenerationId = hasGenerationId(machine);
    return name ->
        RevertPlan.of(
            DefinitionRevert.including(machine, returning),
            new RevertPlan.Target(
                snapshot,
                reverted,
                others,
                detached,
                hasMemory,
                hasDefinition,
                hasFiles,
                hasGenerationId,
                isCompute,
                next,
                undo().keptDisks(machine, others, next, isCompute, spec.keeping(name))),
            spec.keeping(name));
  }

  private boolean hasFirmware(Machine machine) throws IOException {
    if (!machine.defined()) {
      return false;
    }
    try (VmSession guest = connector.hypervisor(connector.catalog().require(machine.name()))) {
      return !guest.vm().firmware().isEmpty();
    }
  }

  private boolean hasGenerationId(Machine machine) throws IOException {
    RegisteredVm entry = connector.catalog().require(machine.name());
    if (!machine.runs() || !entry.hasHypervisor()) {
      return false;
    }
    try (VmSession guest = connector.hypervisor(entry)) {
      return guest.vm().hasGenerationId();
    } catch (VmGoneException _) {
      // Only the server still has its disks open.
      return false;
    }
  }

  @Override
  public Outcome run(String vm, String snapshot, Spec spec) {
    requireName(spec);
    return Problems.guard(() -> {
      if (groups.of(List.of(vm)).isEmpty()) {
        return run(vm, snapshot, spec, Consistency.OFF);
      }
      disks.settle(vm);
      groups.requireNotPartOf(vm, snapshot);
      Outcome outcome = run(vm, snapshot, spec, Consistency.OFF);
      groups.leave(vm);
      return outcome;
    });
  }

  /// Plans a revert, and throws what would refuse it.
  RevertPlan checked(Planner planner, Machine machine, String snapshot, Spec spec)
      throws IOException {
    requireName(spec);
    RevertPlan plan = planner.keeping(spec.keepAs());
    plan.requireAllowed();
    checks().require(machine, plan, snapshot, spec);
    cold.check(plan, snapshot, spec);
    return plan;
  }

  /// @param atRest the consistency of the disks if the VM is off
  Outcome run(String vm, String snapshot, Spec request, Consistency atRest) {
    return run(vm, snapshot, request, atRest, null);
  }

  /// @param outer the plan whose [Step#REVERT] this is, or null. Its disks count even if the VM
  ///   does not have them
  private Outcome run(
      String vm, String snapshot, Spec request, Consistency atRest, @Nullable RevertPlan outer) {
    return Problems.guard(() -> {
      List<ResolvedDisk> also = outer == null ? List.of() : outer.touched(request);
      Machine present =
          disks.of(
              vm, outer == null ? returning(snapshot, request) : _ -> ids(outer.machine().found()));
      Machine machine = DefinitionRevert.including(present, DisksById.find(context, ids(also)));
      Planner planner = planner(machine, snapshot, request);
      Undo undo = undo().plan(planner, machine, snapshot, request);
      Spec spec = request.keeping(undo.keepAs());
      RevertPlan plan = checked(planner, machine, snapshot, spec);
      List<VmCloneChange> changes = new ArrayList<>();
      if (plan.definition() != null && plan.next() == null) {
        changes.addAll(plan.definition().preview().changes());
      }
      List<ResolvedDisk> kept =
          spec.keepAs() == null ? List.of() : (outer == null ? plan : outer).kept().disks();
      Consistency stopped = machine.runs() ? Consistency.CRASH : atRest;
      ColdRevert.OfflineRevert offline =
          keepAs ->
              run(
                      vm,
                      snapshot,
                      new Spec(null, spec.keepUntil(), false, false, false, false)
                          .keeping(keepAs)
                          .withDefinition(true, false),
                      stopped,
                      plan)
                  .vm()
                  .problem();

      List<String> warnings =
          plan.steps().size() > 1
              ? cold.run(machine, plan, snapshot, spec, snapshotter, offline, changes::addAll)
              : runSingleStep(machine, plan, kept, snapshot, spec, atRest);
      if (outer == null) {
        VmUndo.omissions(plan, spec).forEach(context.config().progress()::warning);
      }
      undo().warnIfLost(vm, undo);
      Step step = plan.steps().getFirst();
      VmView view =
          views.view(connector.catalog().require(vm)).withExcluded(plan.machine().excluded());
      if (step == Step.SERVER_RESET) {
        // The guest reconnects to its disks only once it boots.
        view = view.withStatus(VmStatus.valueOf(machine.state().name()));
      } else if (!warnings.isEmpty()) {
        view = view.withProblem(String.join(" ", warnings));
      }
      // A guest whose memory could not be loaded is booted instead.
      boolean booted = step == Step.LOAD && view.problem() != null;
      if (step == Step.LOAD && !booted) {
        storage.setClock(vm);
      }
      return new Outcome(view, booted ? Effect.RESTART : plan.effect(), changes, undo);
    });
  }

  /// The disks that the snapshot's definition gives a VM.
  VmDisks.Returning returning(String snapshot, Spec spec) {
    return machine ->
        spec.keepDefinition() || !machine.defined()
            ? List.of()
            : snapshots.find(machine.name(), machine.found(), snapshot).stream()
                .flatMap(found -> found.members().stream())
                .filter(member -> !member.device().isEmpty())
                .map(member -> member.disk().disk().id())
                .toList();
  }

  private static List<UUID> ids(List<ResolvedDisk> disks) {
    return disks.stream().map(disk -> disk.disk().id()).toList();
  }

  /// Each of these steps is atomic, and has its own recovery. Returns warnings.
  ///
  /// @param kept see [KeptDisks]
  private List<String> runSingleStep(
      Machine machine,
      RevertPlan plan,
      List<ResolvedDisk> kept,
      String snapshot,
      Spec spec,
      Consistency atRest)
      throws IOException {
    String vm = machine.name();
    if (plan.steps().contains(Step.SERVER_RESET)) {
      try (VmSession server = connector.writer(vm)) {
        if (server.vm().revert(vm, snapshot, spec.keepAs(), spec.keepUntil())) {
          return List.of();
        }
      }
    }
    List<DiskAddress> locked = new ArrayList<>(plan.machine().addresses());
    kept.forEach(disk -> locked.add(DiskAddress.parse(disk.address())));
    return operations.onDisks(
        locked,
        found -> {
          operations.requireNoStoppedGuest(found);
          disks.requireUnchanged(machine);
          List<ResolvedDisk> others =
              found.stream().filter(disk -> ids(kept).contains(disk.disk().id())).toList();
          List<ResolvedDisk> reverted =
              found.stream().filter(disk -> !others.contains(disk)).toList();
          return revertLocked(
              vm, reverted, others, snapshot, spec, !plan.steps().contains(Step.REVERT), atRest);
        });
  }

  /// Reverts disks that the server has withdrawn from a waiting guest.
  void revertTaken(String vm, List<DiskAddress> taken, String snapshot, Spec spec) {
    operations.onDisks(
        taken,
        found -> {
          // The guest may have changed its files before it was paused.
          storage.requireSameFiles(vm, found, snapshot);
          return revertLocked(vm, found, List.of(), snapshot, spec, false, Consistency.CRASH);
        });
  }

  private List<String> revertLocked(
      String vm,
      List<ResolvedDisk> found,
      List<ResolvedDisk> kept,
      String snapshot,
      Spec spec,
      boolean runs,
      Consistency atRest)
      throws IOException {
    return new SnapshotKinds(context).of(vm, found, snapshot) == SnapshotKind.COMPUTE
        ? compute.revert(vm, found, kept, snapshot, spec, runs, atRest)
        : storage.revert(vm, found, kept, snapshot, spec, runs, atRest);
  }
}

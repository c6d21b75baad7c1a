// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.snapshot.UndoSnapshots;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmResetSpec;
import io.varve.engine.text.Names;
import io.varve.engine.view.Undo;
import io.varve.engine.view.VmResetOutcome;
import io.varve.engine.view.VmTemplates.Preparation;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Resets a clone: an atomic revert of its disks to snapshots of its template, while it is off.
///
/// The rows name a new version before the revert, and count only once the disks are on it. A crash
/// therefore needs no recovery beyond that of the revert.
record VmReset(VmsImpl vms, Machine machine, ResetPlan plan, VmResetSpec spec) {

  static VmResetOutcome run(
      VmsImpl vms,
      String vm,
      VmResetSpec spec,
      boolean dryRun,
      Function<String, Preparation> preparations)
      throws IOException {
    vms.connector().catalog().requireListed(vm).requireOwned("reset it");
    if (!dryRun) {
      vms.disks().settle(vm);
    }
    List<GroupRevertJournal.Pending> reverts = vms.rollbacks().groups().of(List.of(vm));
    if (!reverts.isEmpty()) {
      throw reverts.getFirst().unfinished();
    }
    Machine machine = dryRun ? vms.disks().look(vm) : vms.disks().of(vm);
    machine.requireNotSaved();
    if (machine.runs() && !machine.defined()) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '%s' is running, and only a VM that is defined in libvirt can be restarted"
              .formatted(vm),
          "Shut it down first.");
    }
    return new VmReset(vms, machine, new ResetPlanner(vms.clones(), machine, spec).plan(), spec)
        .run(dryRun, preparations);
  }

  private Context context() {
    return vms.context();
  }

  private VmResetOutcome run(boolean dryRun, Function<String, Preparation> preparations)
      throws IOException {
    String vm = machine.name();
    Undo undo = planUndo();
    SnapshotRow version =
        context()
            .read(tx -> tx.snapshotOfLayer(plan.targets().firstEntry().getValue().version()))
            .orElse(null);
    SavedVmState state =
        version == null ? null : vms.clones().states().byMember().get(version.id());
    vms.rollbacks().checks().requireForReset(machine, plan.disks(), layers(), undo.keepAs());
    vms.rollbacks().storage().checkVariables(vm, plan.disks(), state);
    if (spec.resume()) {
      new CloneResume(vms).requireAfter(plan, machine);
    }
    Preparation preparation =
        plan.preparation() == null ? null : preparations.apply(plan.preparation());
    VmResetOutcome outcome =
        new VmResetOutcome(
            vm,
            version == null ? null : label(version),
            addresses(plan.disks()),
            addresses(plan.others()),
            machine.runs(),
            undo);
    if (dryRun) {
      return outcome;
    }
    if (preparation != null) {
      preparation.check(files(layers()));
    }
    if (machine.runs()) {
      ColdRevert.powerOff(vms.connector(), vm, plan.disks(), new ArrayList<>());
    }
    String stage = machine.runs() ? "was powered off, but not reset" : "was not reset";
    try {
      List<SnapshotRow> formerStarts = ownStarts();
      revert(state, undo);
      vms.rollbacks().undo().warnIfLost(vm, undo);
      if (preparation != null) {
        stage = "is off, and lacks its own identity until you repeat the reset";
        prepare(preparation, formerStarts);
      }
      stage = spec.resume() ? "was reset, but is not ready" : "is reset, and off";
      if (spec.resume()) {
        new CloneResume(vms).run(vm);
      } else if (machine.runs()) {
        vms.lifecycle().start(vm);
      }
      return outcome;
    } catch (IOException | VarveException e) {
      VarveException why = Problems.of(e);
      throw new RefusedException(
          why.code(), "VM '%s' %s: %s".formatted(vm, stage, why.reason()), why.cure(), e);
    }
  }

  private Undo planUndo() throws IOException {
    String keepAs = spec.keepAs();
    if (keepAs != null) {
      return Undo.keptAs(Names.check("snapshot", keepAs));
    }
    if (spec.discard() || isPristine()) {
      return Undo.NONE;
    }
    String obstacle =
        vms.rollbacks().undo().obstacle(machine.restrictedTo(plan.disks(), List.of()));
    return obstacle == null
        ? Undo.keptAs(vms.rollbacks().undo().freeName(machine.found()))
        : Undo.impossible(obstacle);
  }

  private boolean isPristine() throws IOException {
    for (Map.Entry<ResolvedDisk, ResetPlan.Target> each : plan.targets().entrySet()) {
      if (machine.runs()
          || new UndoSnapshots(context(), vms.connector(), vms.snapshotter().snapshotViews())
                  .obstacle(List.of(each.getKey()), false)
              != null
          || !DiskChanges.equalsSnapshot(context(), each.getKey(), each.getValue().snapshot())) {
        return false;
      }
    }
    return true;
  }

  /// @throws BusyException if a snapshot has been deleted since the plan was made
  private List<LayerRow> layers() {
    return context()
        .read(tx ->
            plan.targets().values().stream()
                .map(target ->
                    tx.snapshotOfLayer(target.snapshot().layer())
                        .orElseThrow(() ->
                            new BusyException(
                                ProblemCode.CONFLICT,
                                "@%s was deleted meanwhile".formatted(target.snapshot().name()),
                                "Choose another version.")))
                .map(row -> Layers.require(tx, row.layer()))
                .toList());
  }

  private List<Path> files(List<LayerRow> layers) {
    return IntStream.range(0, layers.size())
        .mapToObj(i -> plan.disks().get(i).poolDir().file(layers.get(i)))
        .toList();
  }

  private String label(SnapshotRow row) throws IOException {
    return new CloneOrigins(context(), vms.connector().catalog())
            .owner(row.disk())
            .map(RegisteredVm::name)
            .orElseGet(() -> context().read(tx -> Layers.requireDisk(tx, row.disk())).name())
        + "@"
        + row.name();
  }

  private static List<String> addresses(List<ResolvedDisk> disks) {
    return disks.stream().map(ResolvedDisk::address).toList();
  }

  private void revert(@Nullable SavedVmState state, Undo undo) {
    Instant until =
        spec.keepAs() == null ? context().config().clock().instant().plus(Undo.PERIOD) : null;
    vms.rollbacks()
        .operations()
        .onDisks(
            addresses(plan.disks()).stream().map(DiskAddress::parse).toList(),
            found -> {
              vms.rollbacks().operations().requireNoStoppedGuest(found);
              vms.disks().requireUnchanged(machine);
              List<LayerRow> layers = layers();
              if (plan.moves()) {
                recordVersion();
              }
              if (!spec.exclude().isEmpty()) {
                new CloneOrigins(context(), vms.connector().catalog())
                    .update(
                        machine.name(),
                        (_, row) ->
                            row.withExcluded(
                                machine.disks().stream()
                                    .anyMatch(disk ->
                                        disk.id().equals(row.disk())
                                            && spec.exclude().contains(disk.device()))));
              }
              vms.rollbacks()
                  .storage()
                  .reset(
                      machine.name(),
                      found,
                      layers,
                      state,
                      undo.keepAs(),
                      PendingRemark.replaced(until),
                      machine.runs() ? Consistency.CRASH : Consistency.OFF,
                      () -> {
                        if (spec.resume()) {
                          VmConnector.factory(machine.guestAddress()).memoryClone().disconnect();
                        }
                      });
              return true;
            });
  }

  private void recordVersion() {
    UUID vm = Objects.requireNonNull(machine.id());
    context()
        .write(tx ->
            plan.targets()
                .forEach((disk, target) ->
                    CloneRow.of(tx, disk.disk(), vm)
                        .orElse(
                            new CloneRow(disk.disk().id(), vm, null, null, null, List.of(), false))
                        .with(
                            new CloneRow.Version(
                                target.version(),
                                plan.preparation() == null ? target.version() : null))
                        .store(tx, disk.disk())));
  }

  /// The snapshots that earlier preparations have left on the first disk.
  private List<SnapshotRow> ownStarts() {
    DiskRow disk = plan.disks().getFirst().disk();
    return context()
        .read(tx ->
            CloneRow.of(tx, disk, machine.id()).stream()
                .flatMap(row -> row.versions().stream())
                .flatMap(version -> Stream.ofNullable(version.start()))
                .flatMap(id -> tx.snapshotOfLayer(id).stream())
                .filter(row ->
                    row.disk().equals(disk.id())
                        && RemarkRow.isFrom(tx, disk.pool(), row, RemarkRow.Origin.CLONE)
                        && tx.hold(row.id()).isEmpty())
                .toList());
  }

  /// @param formerStarts would keep the space of their versions
  private void prepare(Preparation preparation, List<SnapshotRow> formerStarts) throws IOException {
    List<ResolvedDisk> now =
        DisksById.find(context(), plan.disks().stream().map(disk -> disk.disk().id()).toList());
    preparation.apply(
        files(now.stream().map(disk -> Layers.active(context(), disk.disk())).toList()));
    for (SnapshotRow former :
        plan.others().stream().anyMatch(this::isLinked) ? List.<SnapshotRow>of() : formerStarts) {
      vms.delete(machine.name(), former.name(), Duration.ZERO);
    }
    vms.clones().takeStart(machine.name(), plan.others());
  }

  /// An excluded disk still needs the start of its version.
  private boolean isLinked(ResolvedDisk disk) {
    return context()
        .read(tx -> CloneRow.of(tx, disk.disk(), machine.id()))
        .filter(row -> !row.versions().isEmpty())
        .isPresent();
  }
}

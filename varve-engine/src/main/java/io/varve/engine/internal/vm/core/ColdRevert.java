// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.Pause;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.GivenDisks;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.RevertPlan.Step;
import io.varve.engine.internal.vm.core.VmSnapshots.Coverage;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.SnapshotDefinition.Trust;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Executes a [RevertPlan] of several steps, during which the VM is off.
///
/// A server needs the locks of the disks to close and open them, so each step takes those itself.
/// The intent is protected by a lock of the VM instead, which is taken first.
///
/// The atomic revert of the disks is the commit point. Recovery never powers a guest off, and never
/// discards data:
///
/// | the VM is | its disks | recovery |
/// |---|---|---|
/// | paused | any | resumes the guest, if this operation has paused it |
/// | off | are not reverted | starts it again, if it was running |
/// | off | are reverted, and unchanged since | runs the remaining steps |
/// | other | other | does nothing: the user has intervened |
public final class ColdRevert extends StepListOperation<ColdRevert.Reverting> {
  /// @param layer the first disk's active layer before the revert
  /// @param keep the snapshot that is taken before the guest is powered off
  /// @param pauses the guest is running, and is paused for that snapshot
  /// @param running the VM was running, so the revert powers it off
  /// @param served the disks that stay served if the definition is restored
  /// @param restricted the caller is no administrator
  /// @param boot see [DefinitionRevert.Planned#boot]
  /// @param disks those that are reverted; null in an intent of release 0.4.0
  record Reverting(
      String vm,
      String snapshot,
      UUID layer,
      @Nullable String keep,
      boolean pauses,
      boolean running,
      boolean resume,
      boolean definition,
      boolean trusted,
      List<Served> served,
      boolean restricted,
      boolean boot,
      @Nullable List<UUID> disks) {}

  record Served(String disk, Path socket) {}

  private static final Duration POLL = Duration.ofMillis(50);

  /// Allows for the 30 seconds that a server waits for a client after it has reopened a disk.
  private static final int MAX_POLLS = 700;

  private final OperationRunner operations;
  private final VmConnector connector;
  private final GivenDisks givenDisks;
  private final VmDisks disks;
  private final VmSnapshots snapshots;
  private final VmRevert storage;

  public ColdRevert(
      Context context,
      Journal journal,
      OperationRunner operations,
      VmConnector connector,
      GivenDisks givenDisks,
      VmDisks disks,
      VmSnapshots snapshots,
      VmRevert storage) {
    super("vm-revert", Reverting.class, context, journal);
    this.operations = operations;
    this.connector = connector;
    this.givenDisks = givenDisks;
    this.disks = disks;
    this.snapshots = snapshots;
    this.storage = storage;
  }

  /// A pool must not decide that a definition is trusted, or which sockets it names.
  @Override
  public boolean reachesOut() {
    return true;
  }

  @Override
  public boolean locksOtherFamilies() {
    return true;
  }

  DefinitionRevert definitions() {
    return new DefinitionRevert(context, connector, givenDisks);
  }

  /// Checks the memory and the definition that are to be restored, and returns the changes to the
  /// VM's definition.
  List<VmCloneChange> check(RevertPlan plan, String snapshot, Spec spec) throws IOException {
    Machine machine = plan.machine();
    List<VmCloneChange> changes =
        plan.definition() == null ? List.of() : plan.definition().preview().changes();
    boolean resumes = plan.steps().contains(Step.RESUME);
    if (!resumes && !plan.steps().contains(Step.DEFINE)) {
      return changes;
    }
    Coverage coverage = snapshots.coverage(machine.name(), machine.found(), snapshot);
    SavedVmState state = state(machine.name(), coverage, snapshot);
    for (PoolDirectory poolDir :
        machine.found().stream().map(ResolvedDisk::poolDir).distinct().toList()) {
      for (Damage damage : new KnownDamage(context).all(poolDir)) {
        if (damage.file().startsWith(state.folder())
            && (resumes || !damage.file().equals(state.memory()))) {
          throw new DamagedException(
              ProblemCode.CORRUPT_IMAGE,
              damage.file() + " does not match its checksum",
              "Revert with --keep-definition, and without --resume.");
        }
      }
    }
    new KnownDamage(context)
        .requireIntact(
            machine.found(),
            state.contents().values().stream()
                .filter(file -> resumes || !file.equals(state.memory()))
                .toList());
    for (ResolvedDisk disk : resumes ? machine.found() : List.<ResolvedDisk>of()) {
      SnapshotRow row = context.read(tx -> tx.snapshot(disk.disk().id(), snapshot)).orElseThrow();
      new OutsideChanges(context, disk.poolDir()).requireResumable(row.layer());
    }
    if ((resumes || plan.steps().contains(Step.START))
        && changes.stream().anyMatch(VmCloneChange::withholdsProtection)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the definition of %s@%s would lack a protection, so the VM could not be started again"
              .formatted(machine.name(), snapshot),
          "Shut it down and revert without --resume, or add --trust-definition or"
              + " --keep-definition.");
    }
    if (resumes) {
      VmConnector.factory(machine.guestAddress())
          .checkResume(VmRevert.memory(machine.name(), state), plan.next())
          .forEach(context.config().progress()::warning);
    }
    return changes;
  }

  /// Reverts the VM once it is off.
  interface OfflineRevert {
    /// Returns a warning, or null.
    @Nullable String run(@Nullable String keepAs) throws IOException;
  }

  /// Executes a plan that has been checked, and returns warnings.
  ///
  /// @param changes receives the changes to the stored definition
  List<String> run(
      Machine machine,
      RevertPlan plan,
      String snapshot,
      Spec spec,
      VmSnapshotter snapshotter,
      OfflineRevert offline,
      Consumer<List<VmCloneChange>> changes)
      throws IOException {
    String vm = machine.name();
    ResolvedDisk first = plan.machine().found().getFirst();
    boolean keeps = plan.steps().contains(Step.KEEP);
    DefinitionRevert.Planned definition = plan.definition();
    boolean defines = plan.steps().contains(Step.DEFINE);
    Reverting it =
        new Reverting(
            vm,
            snapshot,
            first.disk().activeLayer(),
            keeps ? spec.keepAs() : null,
            keeps && machine.state() == VmState.RUNNING,
            machine.runs(),
            spec.resume(),
            defines,
            spec.trusted(),
            servedAfter(machine, definition == null ? List.of() : definition.returning()),
            spec.restricted(),
            definition != null && definition.boot(),
            plan.machine().found().stream().map(disk -> disk.disk().id()).toList());
    List<String> warnings = new ArrayList<>();
    List<Step> done = new ArrayList<>();
    Consumer<Steps> planned =
        steps -> {
          for (Step step : plan.steps()) {
            Steps.Work work =
                switch (step) {
                  case KEEP -> () -> keep(it, machine, plan, spec, snapshotter);
                  case POWER_OFF -> () -> powerOff(connector, vm, plan.touched(spec), done);
                  case REVERT ->
                      () -> {
                        String problem = offline.run(keeps ? null : spec.keepAs());
                        // A restored definition places the files that the revert could not.
                        if (problem != null && !defines) {
                          warnings.add(problem);
                        }
                        done.add(step);
                      };
                  case DEFINE -> () -> changes.accept(define(it));
                  case START -> () -> factory(vm).start();
                  case RESUME -> () -> storage.resume(vm);
                  case SWITCH, SERVER_RESET, LOAD ->
                      throw new IllegalArgumentException(step.name());
                };
            steps.step(step.name().toLowerCase(Locale.ROOT).replace('_', '-'), work);
          }
        };
    UUID lock = UUID.nameUUIDFromBytes(("vm " + vm).getBytes(StandardCharsets.UTF_8));
    try (PoolLocks.Held _ = context.locks().exclusive(first.poolDir(), lock)) {
      journal.recover(first.poolDir(), lock);
      disks.requireUnchanged(machine);
      run(first.poolDir(), lock, it, planned);
      return warnings;
    } catch (IOException | VarveException e) {
      VarveException why = Problems.of(e);
      if (done.isEmpty()) {
        throw why;
      }
      String stage =
          done.contains(Step.REVERT)
              ? "is reverted to @" + snapshot + " and off"
              : "was powered off, but not reverted";
      throw new RefusedException(
          why.code(), "VM '%s' %s: %s".formatted(vm, stage, why.reason()), why.cure(), e);
    }
  }

  /// The guest is paused first, so that the snapshot has every write.
  private void keep(
      Reverting it, Machine machine, RevertPlan plan, Spec spec, VmSnapshotter snapshotter)
      throws IOException {
    if (it.pauses) {
      try (VmSession guest = connector.hypervisor(it.vm)) {
        guest.vm().pause();
      }
    }
    VmUndo.keep(snapshotter, machine, plan, spec);
  }

  /// Also waits until the server has closed the disks. If it keeps one, the revert refuses.
  static void powerOff(VmConnector connector, String vm, List<ResolvedDisk> open, List<Step> done)
      throws IOException {
    try (VmSession guest = connector.hypervisor(vm)) {
      guest.vm().powerOff();
    }
    done.add(Step.POWER_OFF);
    for (int i = 0; i < MAX_POLLS; i++) {
      EngineCall.expireReads();
      if (open.stream().allMatch(disk -> connector.writers().serverOf(disk) == null)) {
        return;
      }
      Pause.REAL.pause(POLL);
    }
  }

  private static List<Served> served(Machine machine) {
    return machine.exports().stream()
        .flatMap(export ->
            machine.disk(export.device()).stream()
                .map(disk -> new Served(disk.found().address(), export.socket())))
        .toList();
  }

  /// A disk that returns to a VM whose disks are all served is served too, or the VM could no
  /// longer migrate.
  private static List<Served> servedAfter(Machine machine, List<ResolvedDisk> returning) {
    List<Served> served = new ArrayList<>(served(machine));
    if (machine.isServed() && !machine.exports().isEmpty()) {
      ServedDisk model = machine.exports().getFirst();
      for (ResolvedDisk disk : returning) {
        Path socket =
            model.isVhost()
                ? VhostSockets.path(model.nbdSocket(), DiskAddress.parse(disk.address()))
                : model.socket();
        served.add(new Served(disk.address(), socket));
      }
    }
    return served;
  }

  /// Restores the definition, which names files, and then switches the served disks that it has
  /// back to the server.
  private List<VmCloneChange> define(Reverting it) throws IOException {
    Machine machine = disks.of(it.vm);
    Coverage coverage = snapshots.coverage(it.vm, machine.found(), it.snapshot);
    SavedVmState state = state(it.vm, coverage, it.snapshot);
    Trust trust =
        DefinitionRevert.trust(context, state, machine.found(), it.trusted, it.restricted);
    Map<String, Path> sockets = new HashMap<>();
    it.served.forEach(each -> sockets.put(each.disk, each.socket));
    served(machine).forEach(each -> sockets.put(each.disk, each.socket));
    List<VmCloneChange> changes =
        factory(it.vm).revert(definitions().reversion(machine, coverage, trust, it.boot));
    connector.view().invalidate(it.vm);
    Machine defined;
    try (VmSession guest = connector.hypervisor(it.vm)) {
      defined = disks.read(guest);
    }
    disks.recordDisks(defined);
    for (ResolvedDisk disk : defined.found()) {
      Path socket = sockets.get(disk.address());
      if (socket != null) {
        givenDisks.define(it.vm, DiskAddress.parse(disk.address()), socket, true);
      }
    }
    return changes;
  }

  private static SavedVmState state(String vm, Coverage coverage, String snapshot)
      throws IOException {
    SavedVmState state = coverage.state();
    if (state == null || state.definition() == null) {
      throw RevertPlan.noDefinition(vm, snapshot);
    }
    return state;
  }

  private VmFactory factory(String vm) throws IOException {
    return VmConnector.factory(connector.catalog().require(vm).guestAddress());
  }

  @Override
  protected void list(Steps steps, Reverting it) {
    if (steps.recovering()) {
      steps.step(null, () -> recover(it, steps.crashed()));
    }
    steps.commit(_ -> {});
  }

  /// After a failure that the caller sees, a VM that was powered off stays off.
  private void recover(Reverting it, boolean crashed) throws IOException {
    try (VmSession guest = connector.hypervisor(it.vm)) {
      VmState state = guest.vm().state();
      if (state == VmState.PAUSED && it.pauses) {
        guest.vm().resume();
      }
      if (!crashed || state != VmState.OFF || guest.vm().managedSave() != null) {
        return;
      }
    } catch (VmGoneException | NotFoundException _) {
      // There is no VM to start. Its disks have intents of their own.
      return;
    } catch (VmException e) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a revert of VM '%s' was interrupted, and the VM does not answer: %s"
              .formatted(it.vm, e.getMessage()),
          e.cure(),
          e);
    }
    VarveException missing = connector.catalog().unavailable(it.vm);
    if (missing != null) {
      throw new BusyException(ProblemCode.BUSY, missing.reason(), missing.cure(), missing);
    }
    try {
      finish(it);
    } catch (RefusedException | NotFoundException | VmException e) {
      // A retry would fail again, and block every command on the VM.
      context.warn("VM '%s' stays off after an interrupted revert".formatted(it.vm), e);
    }
  }

  private enum Progress {
    NOT_REVERTED,
    REVERTED,
    USED_SINCE
  }

  private void finish(Reverting it) throws IOException {
    // Taking the locks recovers the snapshot or revert of the disks.
    List<ResolvedDisk> reverted =
        DisksById.find(context, Objects.requireNonNullElse(it.disks, List.of()));
    Machine machine = DefinitionRevert.including(disks.of(it.vm), reverted);
    Progress progress = operations.onDisks(machine.addresses(), found -> progress(it, found));
    if (progress == Progress.REVERTED && it.definition) {
      define(it);
    }
    if (progress == Progress.REVERTED && it.resume) {
      storage.resume(it.vm);
    } else if (progress != Progress.USED_SINCE && it.running) {
      factory(it.vm).start();
    }
  }

  private Progress progress(Reverting it, List<ResolvedDisk> all) throws IOException {
    List<ResolvedDisk> covered =
        snapshots.coverage(it.vm, all, it.snapshot).disks().stream()
            .filter(disk -> it.disks == null || it.disks.contains(disk.disk().id()))
            .toList();
    if (covered.stream().anyMatch(disk -> disk.disk().activeLayer().equals(it.layer))
        || (it.keep != null && areAt(covered, it.keep))) {
      return Progress.NOT_REVERTED;
    }
    return areAt(covered, it.snapshot) ? Progress.REVERTED : Progress.USED_SINCE;
  }

  private boolean areAt(List<ResolvedDisk> covered, String snapshot) throws IOException {
    for (ResolvedDisk disk : covered) {
      if (!snapshot.equals(storage.unchangedSince(disk))) {
        return false;
      }
    }
    return true;
  }
}

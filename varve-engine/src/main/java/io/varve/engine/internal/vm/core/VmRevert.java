// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.disk.snapshot.storage.RevertLive;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.engine.vm.VmState;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Reverts a VM: its disks, its other files and, if it was saved, its memory.
public final class VmRevert {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final RevertDisk revert;
  private final RevertLive revertLive;
  private final Reaper reaper;
  private final VmSnapshots snapshots;
  private final VmStateCapture stateCapture;

  private final FreeNames names;
  private final VmFileRestore fileRestore;
  private final VmDisks machines;

  public VmRevert(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      VmConnector connector,
      RevertDisk revert,
      RevertLive revertLive,
      Reaper reaper,
      VmFileRestore fileRestore,
      VmStateCapture stateCapture,
      VmSnapshots snapshots,
      VmDisks machines) {
    this.machines = machines;
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.revert = revert;
    this.revertLive = revertLive;
    this.reaper = reaper;
    this.snapshots = snapshots;
    this.stateCapture = stateCapture;

    this.names = new FreeNames(context);
    this.fileRestore = fileRestore;
  }

  /// Reverts the disks, under the locks of their families.
  ///
  /// @param others further disks of the state that is kept; empty if the guest runs
  /// @param runs the guest is restarted
  /// @param atRest the consistency of the state that is kept if the VM is off
  /// @return warnings about what was not reverted or saved
  List<String> revert(
      String vm,
      List<ResolvedDisk> disks,
      List<ResolvedDisk> others,
      String snapshot,
      Spec spec,
      boolean runs,
      Consistency atRest)
      throws IOException {
    List<LayerRow> targets = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      SnapshotRow row =
          resolver.storageSnapshot(disk.disk(), DiskAddress.parse(disk.address()).at(snapshot));
      targets.add(context.read(tx -> Layers.require(tx, row.layer())));
      if (spec.keepAs() != null) {
        names.require(disk, spec.keepAs());
      }
    }
    SavedVmState state = snapshots.state(disks, snapshot).orElse(null);
    String keepAs = spec.keepAs();
    PendingRemark remark = PendingRemark.replaced(spec.keepUntil());
    List<String> warnings = new ArrayList<>();
    if (runs) {
      try (VmSession session = connector.writer(vm)) {
        VmFileRestore.requireSame(session.vm(), vm, snapshot, state);
        List<LiveDisk> live = new ArrayList<>();
        for (ResolvedDisk disk : disks) {
          live.add(LiveDisk.of(context, session, disk));
        }
        VmStateCapture.Draft kept =
            keepAs == null
                ? null
                : stateCapture.ofRunning(session, disks, keepAs, Consistency.CRASH);
        revertLive.revert(session, live, targets, keepAs, remark, kept);
        if (kept != null) {
          warnings.addAll(kept.troubles());
        }
      }
    } else {
      List<VmFile> destinations = state == null ? List.of() : fileRestore.places(vm, state);
      if (state != null) {
        warnings.addAll(VmFileRestore.unplaced(destinations, state));
      }
      // A revert to its own active layer is a snapshot, which is atomic with the other reverts.
      List<ResolvedDisk> all = new ArrayList<>(disks);
      for (ResolvedDisk disk : others) {
        names.require(disk, Objects.requireNonNull(keepAs));
        all.add(disk);
        targets.add(Layers.active(context, disk.disk()));
      }
      ReturnFiles files =
          new ReturnFiles(
              state == null ? Map.of() : VmFileRestore.changed(destinations, state),
              keepAs == null
                  ? null
                  : (id, journalArgs) ->
                      stateCapture.beforeRevert(id, vm, all, journalArgs, destinations, atRest));
      revert.revertAll(all, targets, keepAs, remark, files);
    }

    for (ResolvedDisk disk : disks) {
      reaper.collect(disk.poolDir(), disk.disk().family(), false);
    }
    return warnings;
  }

  /// Reverts the disks of a clone that is off to layers of its template, under their locks.
  ///
  /// @param template its state, of which the clone gets the UEFI variables and never the TPM
  /// @param beforeChange runs when the present state has been saved, and before any disk changes
  void reset(
      String vm,
      List<ResolvedDisk> disks,
      List<LayerRow> targets,
      @Nullable SavedVmState template,
      @Nullable String keepAs,
      PendingRemark remark,
      Consistency atRest,
      Steps.Work beforeChange)
      throws IOException {
    List<VmFile> variables = variables(vm, template);
    if (keepAs == null) {
      beforeChange.run();
    }
    ReturnFiles files =
        new ReturnFiles(
            template == null ? Map.of() : VmFileRestore.changed(variables, template),
            keepAs == null
                ? null
                : (id, journalArgs) -> {
                  stateCapture.beforeRevert(id, vm, disks, journalArgs, variables, atRest);
                  beforeChange.run();
                });
    revert.revertAll(disks, targets, keepAs, remark, files);
    for (ResolvedDisk disk : disks) {
      reaper.collect(disk.poolDir(), disk.disk().family(), false);
    }
  }

  /// Like [#checkFiles], for [#reset].
  void checkVariables(String vm, List<ResolvedDisk> disks, @Nullable SavedVmState template)
      throws IOException {
    List<VmFile> variables = variables(vm, template);
    if (template != null && !variables.isEmpty()) {
      new KnownDamage(context)
          .requireIntact(
              disks, variablesAmong(template.files()).stream().map(VmFile::file).toList());
      VmFileRestore.requireReplaceable(variables, template);
      fileRestore.requireOwnState(vm, variables, template);
    }
  }

  private List<VmFile> variables(String vm, @Nullable SavedVmState state) throws IOException {
    return state == null || variablesAmong(state.files()).isEmpty()
        ? List.of()
        : variablesAmong(fileRestore.places(vm, state));
  }

  private static List<VmFile> variablesAmong(List<VmFile> files) {
    return files.stream().filter(file -> FirmwareStore.Kind.UEFI.includes(file.name())).toList();
  }

  /// Refuses a reset if the VM's state files have changed since the snapshot.
  void requireSameFiles(String vm, List<ResolvedDisk> disks, String snapshot) throws IOException {
    SavedVmState state = snapshots.state(disks, snapshot).orElse(null);
    if (state != null && !state.files().isEmpty()) {
      VmFileRestore.requireSame(fileRestore.places(vm, state), vm, snapshot, state);
    }
  }

  /// Refuses if the snapshot's state files are damaged or this user cannot put them in place, and
  /// returns a warning for each that has no place. The VM may be running.
  List<String> checkFiles(String vm, List<ResolvedDisk> disks, String snapshot) throws IOException {
    SavedVmState state = snapshots.state(disks, snapshot).orElse(null);
    if (state == null) {
      return List.of();
    }
    List<VmFile> destinations = fileRestore.places(vm, state);
    new KnownDamage(context)
        .requireIntact(disks, state.files().stream().map(VmFile::file).toList());
    VmFileRestore.requireReplaceable(destinations, state);
    fileRestore.requireOwnState(vm, destinations, state);
    return VmFileRestore.unplaced(destinations, state);
  }

  /// Resumes a VM from the memory of the snapshot that backs its unchanged disks.
  void resume(String vm) throws IOException {
    resume(vm, this::currentState, (memory, paused) -> load(vm, memory, paused));
    setClock(vm);
  }

  /// Finds the state that a VM's disks equal, or refuses.
  interface StateFinder {
    SavedVmState find(Machine machine, List<ResolvedDisk> disks) throws IOException;
  }

  interface Loader {
    /// @param paused the guest must not run yet
    void load(SavedMemory memory, boolean paused) throws IOException;
  }

  /// Loads the memory while nothing can change the disks, and returns it.
  SavedMemory resume(String vm, StateFinder finder, Loader loader) throws IOException {
    connector.catalog().requireListed(vm).requireOwned("resume it from a snapshot");
    Machine machine = machines.of(vm);
    if (machine.found().stream()
        .anyMatch(disk -> !disk.poolDir().virtual() || disk.disk().computeParent() != null)) {
      throw ComputeVmSnapshots.noResume(vm);
    }
    machine.requireNotSaved();
    if (machine.state() == VmState.RUNNING) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '" + vm + "' is already running",
          "To revert it to a snapshot, see 'varve vm revert --help'.");
    }
    machine.requireForMemory("Start the VM normally: the guest boots from the snapshot.");
    for (ResolvedDisk disk : machine.found()) {
      UUID snapshot = Layers.active(context, disk.disk()).parent();
      if (snapshot != null) {
        new OutsideChanges(context, disk.poolDir()).requireResumable(snapshot);
      }
    }
    // The server needs the locks to open the disks for a new QEMU.
    boolean unlocked = startsServed(vm);
    SavedMemory saved =
        operations.onDisks(
            machine.addresses(),
            found -> {
              machines.requireUnchanged(machine);
              SavedMemory memory = memory(vm, finder.find(machine, found));
              if (!unlocked) {
                loader.load(memory, false);
              }
              return memory;
            });
    if (unlocked) {
      context.step("vm-resume", "load");
      loader.load(saved, true);
      releaseIfUnchanged(machine, finder, saved);
    }
    return saved;
  }

  /// Another command may have changed the disks before QEMU had opened them.
  private void releaseIfUnchanged(Machine machine, StateFinder finder, SavedMemory loaded)
      throws IOException {
    String vm = machine.name();
    try (VmSession guest = connector.hypervisor(vm)) {
      try {
        if (!loaded.equals(
            operations.onDisks(
                machine.addresses(), found -> memory(vm, finder.find(machine, found))))) {
          throw new BusyException(
              ProblemCode.CONFLICT,
              "the disks of VM '%s' changed while its memory was loaded".formatted(vm),
              "Run the command again.");
        }
      } catch (VarveException e) {
        guest.vm().powerOff();
        throw e;
      }
      guest.vm().resume();
    }
  }

  /// A resumed guest continues at the time of its snapshot. Warns if its agent cannot correct that.
  void setClock(String vm) throws IOException {
    String reason = "the VM is paused";
    try (VmSession guest = connector.hypervisor(vm)) {
      if (guest.vm().state() == VmState.RUNNING) {
        guest.vm().setClock(context.config().clock());
        return;
      }
    } catch (VmException e) {
      reason = e.getMessage();
    }
    context
        .config()
        .progress()
        .warning(
            ("the clock of VM '%s' is behind, at the time of the snapshot, and could not be set:"
                    + " %s. Set it in the guest.")
                .formatted(vm, reason));
  }

  private boolean startsServed(String vm) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      return session.vm().state() == VmState.OFF && !session.vm().served().isEmpty();
    } catch (VmGoneException _) {
      // The error is reported when the memory is loaded.
      return false;
    }
  }

  /// The state of the snapshot that all disks equal.
  private SavedVmState currentState(Machine machine, List<ResolvedDisk> disks) throws IOException {
    String vm = machine.name();
    String snapshot = null;
    VmSnapshots.Coverage coverage = null;
    for (ResolvedDisk disk : disks) {
      String own = unchangedSince(disk);
      if (snapshot == null && own != null) {
        snapshot = own;
        coverage =
            snapshots.state(disks, own).isPresent() ? snapshots.coverage(vm, disks, own) : null;
      }
    }
    if (coverage != null && !(coverage.excluded().isEmpty() && coverage.detached().isEmpty())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has gained or lost disks since @%s, so its memory cannot be restored"
              .formatted(vm, snapshot),
          "Give the VM the disks that it had then, or start it normally.");
    }
    for (ResolvedDisk disk : disks) {
      if (snapshot == null || !snapshot.equals(unchangedSince(disk))) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the disks of VM '" + vm + "' have changed since the last snapshot or revert",
            "Revert first: varve vm revert " + vm + "@SNAPSHOT.");
      }
    }
    SavedVmState state = coverage == null ? null : coverage.state();
    Path memory = state == null ? null : state.memory();
    if (state == null || memory == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "no memory was saved with " + vm + "@" + snapshot,
          "Start the VM normally: the guest boots from the snapshot.");
    }
    new KnownDamage(context).requireIntact(disks, List.of(memory));
    requireSameDevices(vm, state, machine.disks());
    return state;
  }

  /// No hypervisor notices that two disks have changed places, and the guest would write the cached
  /// blocks of one to the other.
  static void requireSameDevices(String vm, SavedVmState state, List<MachineDisk> disks) {
    for (StateRecord.Member member : state.record().disks()) {
      List<MachineDisk> own =
          disks.stream()
              .filter(disk -> disk.id().equals(member.disk()) && !disk.device().isEmpty())
              .toList();
      if (!member.device().isEmpty()
          && !own.isEmpty()
          && own.stream().noneMatch(disk -> disk.device().equals(member.device()))) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' has %s as %s, and had it as %s when its memory was saved"
                .formatted(
                    vm, own.getFirst().found().address(), own.getFirst().device(), member.device()),
            "Attach it as %s again, or boot the guest without its memory."
                .formatted(member.device()));
      }
    }
  }

  static SavedMemory memory(String vm, SavedVmState state) throws IOException {
    Path memory = state.memory();
    String definition = state.definition();
    String program = state.record().program();
    if (memory == null || definition == null || program == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the snapshot lacks the definition of VM '" + vm + "', which its memory requires",
          "Start the VM normally: the guest boots from the snapshot.");
    }
    return new SavedMemory(
        memory,
        program,
        definition,
        state.record().disks().stream()
            .map(StateRecord.Member::device)
            .collect(Collectors.toSet()));
  }

  private void load(String vm, SavedMemory memory, boolean paused) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      if (paused) {
        session.vm().loadMemoryPaused(memory);
      } else {
        session.vm().loadMemory(memory);
      }
    } catch (VmGoneException e) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "no QEMU is waiting for the memory of VM '" + vm + "': " + e.getMessage(),
          "Start QEMU with -incoming defer; see 'varve vm resume --help'.",
          e);
    }
  }

  /// The snapshot that backs a disk; null if the disk has changed since.
  @Nullable String unchangedSince(ResolvedDisk disk) throws IOException {
    LayerRow active = Layers.active(context, disk.disk());
    UUID parent = active.parent();
    if (parent == null) {
      return null;
    }
    LayerRow frozen = context.read(tx -> Layers.require(tx, parent));
    try (Qcow2Layer layer = LayerFiles.openToInspect(disk.poolDir().file(active));
        Qcow2Layer snapshot = LayerFiles.openToInspect(disk.poolDir().file(frozen))) {
      if (layer.size() != snapshot.size() || FileFacts.holdsAnything(layer)) {
        return null;
      }
    }
    return context.read(tx -> tx.snapshotOfLayer(parent)).map(SnapshotRow::name).orElse(null);
  }
}

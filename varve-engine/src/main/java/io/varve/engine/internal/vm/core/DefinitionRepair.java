// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.guard.StrandedFiles;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Makes libvirt's stored definition name a VM's disks, and copies lost firmware files back. It
/// changes no disk, and each step is atomic, so it needs no intent.
record DefinitionRepair(
    Context context, VmConnector connector, VmDisks disks, VmSnapshots snapshots) {

  boolean isPossible(RegisteredVm vm) throws IOException {
    if (!vm.hasDefinition()
        || Placeholder.belongsTo(context, vm)
        || (vm.isMirrored() && MirrorRelease.hasDomain(connector, vm))) {
      return false;
    }
    try {
      return !corrections(vm).isEmpty() || !lostFiles(vm).isEmpty();
    } catch (VmGoneException _) {
      return newestState(disks.recordedDisks(vm)).isPresent()
          && !VmConnector.isTaken(vm.guestAddress());
    }
  }

  /// The caller holds the locks of the VM's disks.
  List<VmCloneChange> run(RegisteredVm vm, boolean trusted) throws IOException {
    if (!vm.hasDefinition()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' is not a libvirt domain".formatted(vm.name()),
          "Start it with the files that 'varve disk path DISK' prints.");
    }
    List<NewLayer> layers;
    try {
      layers = corrections(vm);
    } catch (VmGoneException _) {
      return define(vm, disks.look(vm.name()).found(), trusted, NewVm::withNewGeneration, false);
    }
    VmDescription seen = connector.view().of(vm).description();
    for (Drift drift : vm.drifts(context).ofFiles(seen.disks())) {
      if (drift.kind() == Drift.Kind.OVERLAY) {
        throw drift.refusal(vm.name());
      }

      if (drift.isDiverted() && seen.state() != VmState.OFF) {
        throw new RefusedException(
            ProblemCode.VM_RUNS,
            "VM '%s' is running, and %s".formatted(vm.name(), drift.problem()),
            "Shut it down first. Or keep its current data: varve vm take-in " + vm.name());
      }
    }
    if (!layers.isEmpty()) {
      try (VmSession session = connector.hypervisor(vm)) {
        new StrandedFiles(context).requireNone(session, vm, seen.disks());
        session.vm().moved(layers);
        disks.recordedDisks(vm).forEach(disk -> StrandedFiles.forget(context, disk.disk()));
      }
    }
    List<VmCloneChange> changes = new ArrayList<>();
    for (NewLayer each : layers) {
      changes.add(
          new VmCloneChange(
              VmCloneChange.Kind.CHANGED,
              "disk " + each.disk().device(),
              each.file().equals(each.disk().file())
                  ? "driver type qcow2"
                  : "%s instead of %s".formatted(each.file(), each.disk().file())));
    }
    changes.addAll(restoreFirmware(vm, false));
    return changes;
  }

  boolean lacksFirmware(RegisteredVm vm) throws IOException {
    return !lostFiles(vm).isEmpty();
  }

  List<VmCloneChange> restoreFirmware(RegisteredVm vm, boolean dryRun) throws IOException {
    List<VmCloneChange> changes = new ArrayList<>();
    for (LostFile file : lostFiles(vm)) {
      if (!dryRun) {
        new KnownDamage(context).requireIntact(disks.recordedDisks(vm), List.of(file.saved.file()));
        ReturnFiles.replace(file.saved.file(), file.target);
      }
      changes.add(
          new VmCloneChange(
              VmCloneChange.Kind.CHANGED,
              file.saved.name(),
              "as of @%s (%s)"
                  .formatted(
                      file.state.name(), Instant.ofEpochSecond(file.state.takenMillis() / 1000))));
    }
    if (!dryRun) {
      recordFiles(vm);
    }
    return changes;
  }

  /// Also warns of the files that are still missing.
  private void recordFiles(RegisteredVm vm) throws IOException {
    VmFirmware firmware = VmFirmware.of(connector, vm.name());
    connector.catalog().paths().addFiles(vm.name(), firmware.files());
    for (VmFirmware.Missing missing : firmware.missing()) {
      context.config().progress().warning(missing.kind().label() + ": " + missing.reason());
    }
  }

  private record LostFile(VmFile saved, Path target, StateRecord state) {}

  /// The firmware files that a stopped domain has lost, from the newest snapshot that has them.
  private List<LostFile> lostFiles(RegisteredVm vm) throws IOException {
    VmFirmware firmware;
    try (VmSession session = connector.hypervisor(vm)) {
      if (session.vm().state() != VmState.OFF || session.vm().managedSave() != null) {
        return List.of();
      }
      firmware = VmFirmware.of(connector.catalog(), vm.name(), session.vm());
    }
    // A file at a former path is newer than any snapshot's copy.
    List<VmFile> known = new ArrayList<>(connector.catalog().paths().recordedFiles(vm.name()));
    known.addAll(firmware.files());
    List<LostFile> lost = new ArrayList<>();
    for (FirmwareStore.Kind kind :
        firmware.missing().stream().map(VmFirmware.Missing::kind).distinct().toList()) {
      if (known.stream()
          .filter(file -> kind.includes(file.name()))
          .allMatch(file -> Files.notExists(file.file()))) {
        lost.addAll(newestCopies(vm, firmware, kind));
      }
    }
    return lost;
  }

  private List<LostFile> newestCopies(RegisteredVm vm, VmFirmware firmware, FirmwareStore.Kind kind)
      throws IOException {
    List<ResolvedDisk> own = disks.recordedDisks(vm);
    for (SavedVmState state : intactStates(own)) {
      // One of its disks may have belonged to another VM.
      boolean ofVm =
          hasAll(state, own) || (vm.vmId() != null && vm.vmId().equals(state.record().vmId()));
      List<VmFile> saved =
          state.files().stream().filter(file -> kind.includes(file.name())).toList();
      if (ofVm && !saved.isEmpty()) {
        List<LostFile> copies = new ArrayList<>();
        for (VmFile place : firmware.placesFor(saved)) {
          saved.stream()
              .filter(file -> file.name().equals(place.name()) && Files.notExists(place.file()))
              .forEach(file -> copies.add(new LostFile(file, place.file(), state.record())));
        }
        return copies;
      }
    }
    return List.of();
  }

  /// A running VM shows which disk belongs on each device. Otherwise its newest snapshot does, and
  /// only missing files and foreign images are replaced.
  List<NewLayer> corrections(RegisteredVm vm) throws IOException {
    HostView.Observation seen = connector.view().read(vm);
    VmDescription description = seen.description();
    if (description.managedSave() != null) {
      return List.of();
    }
    boolean running = description.state() != VmState.OFF;
    Map<String, ResolvedDisk> unnamed = new HashMap<>();
    if (running) {
      seen.disks().forEach((device, disk) -> unnamed.put(device.device(), disk));
    } else {
      List<ResolvedDisk> own = disks.recordedDisks(vm);
      newestState(own).ifPresent(state -> unnamed.putAll(byDevice(state, own)));
    }
    List<VmDisk> stored = description.references().stream().map(DiskReference::disk).toList();
    for (VmDisk device : stored) {
      LayerRow layer = new OwnFiles(context).layer(device.file());
      unnamed.values().removeIf(disk -> layer != null && disk.disk().id().equals(layer.disk()));
    }
    List<NewLayer> layers = new ArrayList<>();
    List<String> foreign = new ArrayList<>();
    for (Drift drift : running ? List.<Drift>of() : vm.drifts(context).ofFiles(stored)) {
      unnamed.values().remove(drift.disk());
      unnamed.remove(drift.device().device());
      if (drift.kind() != Drift.Kind.OVERLAY && Files.exists(drift.activeFile())) {
        layers.add(
            new NewLayer(drift.device(), drift.activeFile(), drift.disk().disk().activeLayer()));
      }
    }
    for (VmStorage.Drive drive : running ? List.<VmStorage.Drive>of() : drives(vm)) {
      ResolvedDisk active = new OwnFiles(context).disk(drive.disk().file());
      if (active != null && !drive.format().equals("qcow2")) {
        layers.add(new NewLayer(drive.disk(), drive.disk().file(), active.disk().activeLayer()));
      } else if (isForeign(vm, drive, unnamed.get(drive.disk().device()))) {
        foreign.add(drive.disk().device());
      }
    }
    for (VmDisk device : stored) {
      ResolvedDisk disk = unnamed.get(device.device());
      // The driver finds a device by its file.
      boolean unique =
          stored.stream().filter(each -> each.file().equals(device.file())).count() == 1;
      if (disk != null
          && unique
          && device.writable()
          && (running || foreign.contains(device.device()) || Files.notExists(device.file()))) {
        layers.add(new NewLayer(device, activeFile(disk), disk.disk().activeLayer()));
      }
    }
    return layers;
  }

  private List<VmStorage.Drive> drives(RegisteredVm vm) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      VmStorage storage = session.vm().storage();
      return storage == null ? List.of() : storage.drives();
    }
  }

  /// False for the overlay of a live restore, which has the guest's newest writes.
  private boolean isForeign(RegisteredVm vm, VmStorage.Drive drive, @Nullable ResolvedDisk expected)
      throws IOException {
    Path file = drive.disk().file();
    return expected != null
        && context.respondingPools().stream()
            .allMatch(pool ->
                context.read(tx -> RestoreRow.ROWS.in(tx, pool.id()).get(vm.name())).isEmpty())
        && !disks.isLayer(file)
        && new OwnFiles(context).layer(file) == null;
  }

  /// Changes the VM that a snapshot describes, before it is defined.
  interface Adjustment {
    NewVm apply(NewVm stored) throws IOException;
  }

  List<VmCloneChange> define(
      RegisteredVm vm, List<ResolvedDisk> own, boolean trust, Adjustment adjustment, boolean dryRun)
      throws IOException {
    if (VmConnector.isTaken(vm.guestAddress())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "another domain has the name of VM '%s'".formatted(vm.name()),
          VmFirmware.RENAME_NAMESAKE);
    }
    SavedVmState state =
        newestState(own)
            .orElseThrow(() ->
                new RefusedException(
                    ProblemCode.VM_REFUSED,
                    "no snapshot of VM '%s' has a definition with all of its disks"
                        .formatted(vm.name()),
                    "Define it with 'virsh define', or with virt-install --import."));
    for (ResolvedDisk disk : own) {
      if (ImageUse.of(activeFile(disk)).written()) {
        throw new BusyException(
            ProblemCode.BUSY,
            "a process writes to disk '%s'".formatted(disk.address()),
            "Stop it first.");
      }
    }
    Map<String, Path> layers = new HashMap<>();
    byDevice(state, own).forEach((device, disk) -> layers.put(device, activeFile(disk)));
    List<String> detached =
        state.record().disks().stream()
            .map(StateRecord.Member::device)
            .filter(device -> !layers.containsKey(device))
            .toList();
    boolean trusted = trust || DefinitionRevert.isLocal(context, state, own);
    String definition = Objects.requireNonNull(state.bootDefinition());
    List<VmCloneChange> changes = new ArrayList<>();
    changes.add(
        new VmCloneChange(
            VmCloneChange.Kind.CHANGED, "definition", "as of @" + state.record().name()));
    List<VmFile> former = connector.catalog().paths().recordedFiles(vm.name());
    List<VmFile> files = new ArrayList<>();
    for (VmFile saved : state.files()) {
      // A file that has outlasted the domain is newer than the snapshot's copy.
      Optional<VmFile> present =
          Stream.concat(former.stream(), state.record().files().stream())
              .filter(each -> each.name().equals(saved.name()))
              .findFirst()
              .filter(each -> trusted && Files.isRegularFile(each.file()));
      files.add(present.orElse(saved));
      if (present.isEmpty()) {
        changes.add(
            new VmCloneChange(
                VmCloneChange.Kind.CHANGED, saved.name(), "as of @" + state.record().name()));
      }
    }
    new KnownDamage(context)
        .requireIntact(
            own,
            state.contents().values().stream()
                .filter(file -> !file.equals(state.memory()))
                .toList());
    NewVm defined =
        adjustment.apply(
            new NewVm(definition, layers, files, trusted, false, definition, detached, former)
                .addingWithheld(trust));
    if (dryRun) {
      changes.addAll(VmConnector.factory(vm.guestAddress()).preview(defined));
      return changes;
    }
    changes.addAll(VmConnector.factory(vm.guestAddress()).define(defined));
    recordFiles(vm);
    if (vm.isServed()) {
      disks.updateAddress(vm.name());
      context
          .config()
          .progress()
          .warning(
              "it now opens its files itself; to serve them again: varve vm serve " + vm.name());
    }
    return changes;
  }

  /// Refuses the revert of a VM that has lost its domain, unless [#define] would then select the
  /// snapshot's definition.
  ///
  /// @param compute a revert does not change the order of such snapshots
  void requireDefinable(Machine machine, VmSnapshots.Coverage snapshot, boolean compute)
      throws IOException {
    SavedVmState state = snapshot.state();
    if (state == null
        || state.bootDefinition() == null
        || !connector.catalog().require(machine.name()).hasDefinition()) {
      return;
    }
    SavedVmState selected = compute ? newestState(machine.found()).orElse(state) : state;
    if (!snapshot.excluded().isEmpty()
        || !snapshot.detached().isEmpty()
        || !selected.record().id().equals(state.record().id())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has no domain that could get the snapshot's hardware and disks"
              .formatted(machine.name()),
          "Run 'varve vm define %s' first. %s".formatted(machine.name(), DefinitionRevert.KEEP));
    }
  }

  /// The newest intact state that has a definition with all of these disks.
  Optional<SavedVmState> newestState(List<ResolvedDisk> own) throws IOException {
    for (SavedVmState state : intactStates(own)) {
      if (hasAll(state, own) && state.bootDefinition() != null) {
        return Optional.of(state);
      }
    }
    return Optional.empty();
  }

  private static boolean hasAll(SavedVmState state, List<ResolvedDisk> own) {
    return byDevice(state, own).size() == own.size();
  }

  /// The intact states that have any of these disks, newest first. Those that a revert has
  /// discarded come last: their definition and firmware state belong to other data.
  private List<SavedVmState> intactStates(List<ResolvedDisk> own) throws IOException {
    List<Damage> damage = new ArrayList<>();
    for (PoolDirectory poolDir : own.stream().map(ResolvedDisk::poolDir).distinct().toList()) {
      damage.addAll(new KnownDamage(context).all(poolDir));
    }
    List<SavedVmState> intact =
        snapshots.byMember().values().stream()
            .distinct()
            .filter(state -> !byDevice(state, own).isEmpty() && state.missingFile() == null)
            .filter(
                state -> damage.stream().noneMatch(each -> each.file().startsWith(state.folder())))
            .toList();
    Set<UUID> current = currentSnapshots(own);
    return new VmStates(context)
        .oldestFirst(intact).reversed().stream()
            .sorted(
                Comparator.comparing(state ->
                    state.record().disks().stream()
                        .noneMatch(member -> current.contains(member.snapshot()))))
            .toList();
  }

  /// The ids of the snapshots that are in the active chains of these disks.
  private Set<UUID> currentSnapshots(List<ResolvedDisk> own) {
    Set<UUID> current = new HashSet<>();
    for (ResolvedDisk disk : own) {
      LayerRow active = Layers.active(context, disk.disk());
      Set<UUID> chain =
          context.read(tx -> Layers.chain(tx, active)).stream()
              .map(LayerRow::id)
              .collect(Collectors.toSet());
      context.read(tx -> tx.snapshots(disk.disk().id())).stream()
          .filter(row -> chain.contains(row.layer()))
          .forEach(row -> current.add(row.id()));
    }
    return current;
  }

  private static Map<String, ResolvedDisk> byDevice(SavedVmState state, List<ResolvedDisk> own) {
    Map<String, ResolvedDisk> devices = new HashMap<>();
    for (StateRecord.Member member : state.record().disks()) {
      own.stream()
          .filter(disk -> disk.disk().id().equals(member.disk()))
          .forEach(disk -> devices.put(member.device(), disk));
    }
    return devices;
  }

  private Path activeFile(ResolvedDisk disk) {
    return disk.poolDir().file(Layers.active(context, disk.disk()));
  }
}

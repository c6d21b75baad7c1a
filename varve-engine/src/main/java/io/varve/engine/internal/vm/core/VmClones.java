// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.CloneDiskNames;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.disk.clone.ClonesImpl;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFileCopy;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmTemplates;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Clones VMs from a VM snapshot: the disks, the UEFI variables, the definition and Varve's record,
/// in this order. [CloneVm] journals these steps and recovers them.
public record VmClones(
    Context context,
    VmConnector connector,
    ServedFiles servedFiles,
    CloneVm operation,
    ClonesImpl clones,
    VmSnapshotter snapshotter,
    VmDisks disks,
    VmSnapshots states,
    SeedDisks seeds,
    PreparedLayers layers,
    CloneSnapshots snapshots)
    implements VmTemplates {

  private static final int ATTEMPTS = 3;
  private static final String START = "origin";

  @Override
  public List<VmCloneOutcome> clone(
      String vm, @Nullable String snapshot, List<String> names, boolean full, Setup setup) {
    return Problems.guard(() -> {
      requireFuture(context, setup.expires());
      for (int attempt = 1; attempt <= ATTEMPTS; attempt++) {
        // The last attempt takes its own snapshot, which no other command deletes.
        List<VmCloneOutcome> made =
            snapshot == null && !full && !setup.instant() && !setup.resume() && attempt < ATTEMPTS
                ? makeReusing(vm, names, setup)
                : make(vm, snapshot, names, full, setup);
        if (!made.isEmpty()) {
          return made;
        }
      }
      throw new BusyException(
          ProblemCode.BUSY,
          "the disks of VM '" + vm + "' changed while it was cloned",
          "Run the command again.");
    });
  }

  static void requireFuture(Context context, @Nullable Instant expires) {
    if (expires != null && !expires.isAfter(context.config().clock().instant())) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a clone cannot expire at %s: that time has passed".formatted(expires),
          "Give a later time.");
    }
  }

  /// Clones the current state. Returns no clones if the snapshot that it reuses goes meanwhile.
  private List<VmCloneOutcome> makeReusing(String vm, List<String> names, Setup setup)
      throws IOException {
    RegisteredVm entry = connector.catalog().requireListed(vm);
    disks.settle(vm);
    List<ResolvedDisk> own = disks.recordedDisks(entry);
    String newest = own.isEmpty() ? null : snapshots.newest(entry, own);
    try {
      return make(
          vm,
          newest != null && snapshots.equalsVm(vm, newest) ? newest : null,
          names,
          false,
          setup);
    } catch (IOException | VarveException e) {
      if (newest == null || states.has(own.getFirst(), newest)) {
        throw e;
      }
      return List.of();
    }
  }

  /// Takes the snapshot that a prepared clone is reset to. The layer that it shares with other
  /// clones is no snapshot, so merges and compaction change it.
  void takeStart(String vm, List<ResolvedDisk> except) throws IOException {
    Set<String> taken = new HashSet<>();
    for (ResolvedDisk disk : disks.recordedDisks(connector.catalog().require(vm))) {
      taken.addAll(states.names(disk));
    }
    String name = FreeNames.derive(START, taken);
    snapshotter.take(
        vm,
        name,
        VmSnapshotSpec.FORCED.withKind(SnapshotKindChoice.STORAGE),
        except.stream().map(disk -> DiskAddress.parse(disk.address())).collect(Collectors.toSet()),
        PendingRemark.takenBy(RemarkRow.Origin.CLONE));
    new CloneOrigins(context, connector.catalog()).recordStart(vm, name);
  }

  private CloneOriginals originals() {
    return new CloneOriginals(context, connector, servedFiles, disks, states, seeds);
  }

  /// Returns no clones if the snapshot that it takes has other disks than it expected.
  private List<VmCloneOutcome> make(
      String vm, @Nullable String snapshot, List<String> names, boolean full, Setup setup)
      throws IOException {
    connector.catalog().requireListed(vm);
    disks.settle(vm);
    CloneOriginal original = originals().find(vm, snapshot, setup);
    requireFree(names);
    if (setup.resume()) {
      names.forEach(name -> Names.checkHostName(name, names.size() == 1));
      requireResumable(original, snapshot, names.size(), setup);
    }
    CloneStorage storage = CloneStorage.of(context, full, setup);
    for (ResolvedDisk disk : original.disks()) {
      if (setup.preparation() != null) {
        layers.requirePossible(disk);
      }
      storage.require(
          disk,
          names.stream().map(name -> CloneDiskNames.of(vm, disk.disk().name(), name)).toList());
    }
    // Refuses a definition that cannot be cloned before anything is created.
    VmCopy first =
        new VmCopy(
            names.getFirst(),
            Map.of(),
            original.left(),
            List.of(),
            null,
            original.definition(),
            setup.network(),
            setup.resume());
    boolean stored = originals().define(original.entry(), first, true).isPresent();
    if (setup.needsDefinition() && !stored) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '" + vm + "' has no stored definition, so Varve cannot start its clones",
          "Omit --start, and start them yourself.");
    }

    Instant expires = setup.expires();
    if (!stored && (expires != null || setup.network() != null)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '"
              + vm
              + "' has no stored definition, so Varve cannot stop its clones or choose their"
              + " network",
          "Omit --expires and --network.");
    }
    Preparation preparation = setup.preparation();
    CloneVm.Batch batch =
        new CloneVm.Batch(
            vm,
            original.entry().guestAddress(),
            stored,
            snapshot == null ? freeName(original, names.getFirst()) : snapshot,
            snapshot == null,
            full,
            original.inPools().stream().map(disk -> disk.disk().id()).toList(),
            original.disks().stream().map(CloneVm.Source::of).toList(),
            names,
            newIds(names.size() * original.devices().size()),
            setup.seeds() == null ? null : newIds(names.size()),
            setup.preparation() == null ? null : newIds(original.devices().size()),
            storage.targetId(),
            setup.instant(),
            expires == null ? null : expires.toString(),
            preparation != null ? preparation.settings() : setup.seeds() != null ? "" : null);
    if (setup.seeds() != null) {
      List<String> seedNames =
          names.stream()
              .map(name -> Names.check("disk", batch.diskName(name, original.devices().size())))
              .toList();
      new FreeNames(context)
          .requireForDisks(storage.poolFor(original.disks().getFirst()), seedNames);
    }
    List<VmCloneOutcome> made = new ArrayList<>();
    operation.run(
        original.disks().getFirst().poolDir(),
        batch,
        () -> made.addAll(make(original, batch, setup)));
    for (VmCloneOutcome clone :
        preparation == null || batch.independent() ? List.<VmCloneOutcome>of() : made) {
      if (connector.catalog().id(clone.name()).isPresent()) {
        takeStart(clone.name(), List.of());
      }
    }
    if (preparation != null || batch.instant()) {
      made.replaceAll(layers::refresh);
    }
    return made;
  }

  private void requireResumable(
      CloneOriginal original, @Nullable String snapshot, int count, Setup setup)
      throws IOException {
    RegisteredVm vm = original.entry();
    if (snapshot == null) {
      ResumeChecks.requireForGuest(vm.name(), vm.guestAddress(), count, setup.network());
    } else {
      SavedVmState state = states.firstState(original.inPools(), snapshot).orElse(null);
      ResumeChecks.requireForSnapshot(context, original, snapshot, state, count, setup.network());
    }
  }

  private List<UUID> newIds(int count) {
    return Stream.generate(context::newId).limit(count).toList();
  }

  private void requireFree(List<String> names) throws IOException {
    if (names.isEmpty()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST, "the clone has no name", "Give at least one name.");
    }
    List<RegisteredVm> registered = connector.catalog().all();
    for (String name : names) {
      Names.check("VM", name);
      if (names.indexOf(name) != names.lastIndexOf(name)) {
        throw new InvalidRequestException(
            ProblemCode.INVALID_REQUEST,
            "the name '" + name + "' is given twice",
            "Give each clone its own name.");
      }
      if (registered.stream().anyMatch(entry -> entry.name().equals(name))) {
        throw new AlreadyExistsException(
            ProblemCode.VM_EXISTS,
            "VM '" + name + "' already exists",
            names.size() > 1
                ? "Choose another name, or add --continue for the next numbers."
                : "Choose another name.");
      }
    }
  }

  private String freeName(CloneOriginal original, String clone) throws IOException {
    Set<String> taken = new LinkedHashSet<>();
    for (ResolvedDisk disk : original.inPools()) {
      taken.addAll(states.names(disk));
    }
    return AutomaticNames.forClone(clone, context.config().clock().instant(), taken::contains);
  }

  private List<VmCloneOutcome> make(CloneOriginal expected, CloneVm.Batch batch, Setup setup)
      throws IOException {
    CloneOriginal original = expected;
    if (batch.taken()) {
      operation.step("snapshot");
      snapshotter.take(
          batch.vm(),
          batch.snapshot(),
          setup.resume() ? new VmSnapshotSpec(false, true) : VmSnapshotSpec.AUTO,
          Set.of(),
          batch.independent()
              ? PendingRemark.NONE
              : PendingRemark.takenBy(RemarkRow.Origin.VM_CLONE));
      // Only a pull finds the disks that were attached, removed or renamed since the last one.
      // Only the snapshot has the definition that its memory needs.
      if (expected.entry().isMirrored() || setup.resume()) {
        original = originals().find(batch.vm(), batch.snapshot(), setup);
        if (!original.disks().stream().map(CloneVm.Source::of).toList().equals(batch.sources())) {
          operation.deleteSnapshot(batch, true);
          return List.of();
        }
      }
    }
    SavedVmState state = states.firstState(original.inPools(), batch.snapshot()).orElse(null);
    if (state != null && CloneVm.variablesIn(state).isPresent()) {
      new KnownDamage(context)
          .requireIntact(
              original.inPools(), CloneVm.variablesIn(state).map(VmFile::file).stream().toList());
      // The copies go beside the original's file, and recovery finds them there.
      connector
          .catalog()
          .paths()
          .addFiles(batch.vm(), VmFirmware.of(connector, batch.vm()).placesFor(state.files()));
    }
    for (String name : batch.names()) {
      requireFree(operation.firmware(batch.vm(), name, state), name);
    }

    Preparation preparation = setup.preparation();
    List<DiskAddress> frozen = original.snapshots(batch.snapshot());
    setup.check().require(frozen);
    List<DiskAddress> sources =
        preparation == null ? frozen : layers.create(batch, original.disks(), frozen, preparation);
    Map<String, List<CloneOutcome>> made = new LinkedHashMap<>();
    for (Map.Entry<String, ResolvedDisk> disk : original.devices().entrySet()) {
      int i = made.size();
      made.put(disk.getKey(), cloneDisk(batch, i, disk.getValue(), sources.get(i), frozen.get(i)));
    }

    List<VmCloneOutcome> outcomes = new ArrayList<>();
    for (String name : batch.names()) {
      Map<String, CloneOutcome> own = new LinkedHashMap<>();
      made.forEach((device, all) -> own.put(device, all.get(outcomes.size())));
      outcomes.add(
          makeVm(original, batch, name, own, makeSeed(original, batch, name, setup), state, setup));
    }
    operation.step("origin");
    operation.recordOrigins(batch);
    if (preparation != null) {
      operation.deleteTemporaryDisks(batch, true);
    }
    operation.queueFlattening(batch);

    return batch.taken() && batch.independent() ? deleteSnapshot(batch, outcomes) : outcomes;
  }

  /// The UEFI variables of a deleted VM with this name may still exist, because `vm delete` keeps
  /// them for a disk that stays.
  private static void requireFree(List<CloneVm.Firmware> files, String name) {
    for (CloneVm.Firmware file : files) {
      if (Files.exists(file.own(), LinkOption.NOFOLLOW_LINKS)) {
        throw new AlreadyExistsException(
            ProblemCode.FILE_EXISTS,
            "the UEFI variables of VM '%s' would overwrite %s".formatted(name, file.own()),
            "Delete that file, or choose another name.");
      }
    }
  }

  /// Clones one disk for each new VM.
  ///
  /// @param index of the disk in [CloneVm.Batch#sources]
  /// @param source the snapshot of the disk, or its prepared layer
  private List<CloneOutcome> cloneDisk(
      CloneVm.Batch batch, int index, ResolvedDisk disk, DiskAddress source, DiskAddress origin)
      throws IOException {
    List<String> names = batch.names().stream().map(name -> batch.diskName(name, index)).toList();
    List<UUID> ids = batch.names().stream().map(name -> batch.disksOf(name).get(index)).toList();
    List<CloneOutcome> made = new ArrayList<>();
    if (batch.full()) {
      for (int i = 0; i < names.size(); i++) {
        operation.step("disk");
        made.add(
            clones.full(
                source, names.get(i), batch.poolFor(context, disk).row().name(), ids.get(i)));
      }
    } else {
      operation.step("disk");
      made.addAll(clones.fast(source, names, ids));
    }

    Ownership owner = ownerLike(context, disk);
    for (CloneOutcome clone : made) {
      owner.giveTo(clone.disk().file());
    }
    return made.stream()
        .map(each ->
            new CloneOutcome(
                each.disk(),
                origin.toString(),
                false,
                each.copiedBytes(),
                each.sharedBytes(),
                each.skippedBytes()))
        .toList();
  }

  /// QEMU runs the clones as the same user as the original.
  static Ownership ownerLike(Context context, ResolvedDisk disk) throws IOException {
    DiskRow now = context.read(tx -> tx.disk(disk.disk().id())).orElseThrow();
    return PoolAccess.of(disk.poolDir())
        .successorOf(disk.poolDir().file(Layers.active(context, now)));
  }

  private @Nullable CloneOutcome makeSeed(
      CloneOriginal original, CloneVm.Batch batch, String name, Setup setup) throws IOException {
    Function<String, byte[]> images = setup.seeds();
    if (images == null) {
      return null;
    }
    operation.step("seed");
    ResolvedDisk first = original.disks().getFirst();
    CloneOutcome seed =
        seeds.create(
            batch.poolFor(context, first),
            batch.diskName(name, original.devices().size()),
            batch.disksOf(name).getLast(),
            images.apply(name));
    ownerLike(context, first).giveTo(seed.disk().file());
    return seed;
  }

  /// @param own the disks of the new VM, by device
  private VmCloneOutcome makeVm(
      CloneOriginal original,
      CloneVm.Batch batch,
      String name,
      Map<String, CloneOutcome> own,
      @Nullable CloneOutcome seed,
      @Nullable SavedVmState state,
      Setup setup)
      throws IOException {
    List<VmFile> files = copy(operation.firmware(batch.vm(), name, state));
    Map<String, Path> opens = new LinkedHashMap<>();
    own.forEach((device, clone) -> opens.put(device, clone.disk().file()));
    Map<String, String> served = new LinkedHashMap<>();
    original
        .served()
        .forEach((device, protocol) ->
            served.put(Objects.requireNonNull(own.get(device)).disk().address(), protocol));
    List<CloneOutcome> all = new ArrayList<>(own.values());
    if (seed != null) {
      all.add(seed);
      // A VM migrates only if all its disks are served.
      original.served().values().stream()
          .findFirst()
          .ifPresent(protocol -> served.put(seed.disk().address(), protocol));
    }
    VmCopy copy =
        new VmCopy(
            name,
            opens,
            original.left(),
            files,
            seed == null ? null : new VmCopy.Seed(seed.disk().file(), original.seeds()),
            original.definition(),
            setup.network(),
            setup.resume());
    List<VmCloneChange> changes = changes(original, copy);
    List<String> warnings = new ArrayList<>(original.warnings());
    if (files.isEmpty() && CloneVm.variablesIn(state).isPresent()) {
      warnings.add("The UEFI variables were not copied: their location is unknown.");
    }
    return new VmCloneOutcome(
        name,
        define(original, batch.addressOf(name), copy, all),
        List.copyOf(all),
        files.stream().map(VmFile::file).toList(),
        List.copyOf(original.left()),
        changes,
        served,
        List.copyOf(warnings),
        !warnings.isEmpty());
  }

  /// The copies are durable before the clone is defined, because recovery keeps a defined clone.
  private List<VmFile> copy(List<CloneVm.Firmware> firmware) throws IOException {
    List<VmFile> files = new ArrayList<>();
    for (CloneVm.Firmware file : firmware) {
      operation.step("firmware");
      StateFileCopy.create(file.saved(), file.original(), file.own());
      files.add(new VmFile(file.name(), file.own()));
    }
    return files;
  }

  /// Returns the address of the new VM; null if it has no stored definition.
  ///
  /// @param address null if the driver cannot predict it; the output asks the user to add the clone
  private @Nullable String define(
      CloneOriginal original, @Nullable String address, VmCopy copy, List<CloneOutcome> disks)
      throws IOException {
    if (address == null) {
      return null;
    }
    operation.step("define");
    boolean defined = originals().define(original.entry(), copy, false).isPresent();

    operation.step("register");
    RegisteredVm entry = new RegisteredVm(copy.name(), address);
    if (defined) {
      connector.catalog().add(entry);
    } else {
      connector.catalog().expect(entry, copy.files());
    }
    operation.recordDisks(
        copy.name(), disks.stream().map(made -> made.disk().address()).toList(), defined);
    return defined ? address : null;
  }

  /// Full clones do not need the snapshot that was taken for them, and succeed even if it cannot be
  /// deleted.
  private List<VmCloneOutcome> deleteSnapshot(CloneVm.Batch batch, List<VmCloneOutcome> made) {
    try {
      operation.deleteSnapshot(batch, true);
      return made;
    } catch (VarveException e) {
      String warning =
          "The temporary snapshot %s@%s could not be deleted: %s."
              .formatted(batch.vm(), batch.snapshot(), e.reason());
      return made.stream().map(clone -> withWarning(clone, warning)).toList();
    }
  }

  private static VmCloneOutcome withWarning(VmCloneOutcome clone, String warning) {
    return new VmCloneOutcome(
        clone.name(),
        clone.address(),
        clone.disks(),
        clone.files(),
        clone.left(),
        clone.changes(),
        clone.served(),
        Stream.concat(clone.warnings().stream(), Stream.of(warning)).toList(),
        clone.incomplete());
  }

  private List<VmCloneChange> changes(CloneOriginal original, VmCopy copy) throws IOException {
    List<VmCloneChange> replaced =
        original.seeds().stream()
            .map(device ->
                new VmCloneChange(
                    VmCloneChange.Kind.DROPPED, "disk " + device, "the original's cloud-init seed"))
            .toList();
    return originals().define(original.entry(), copy, true).orElse(replaced);
  }
}

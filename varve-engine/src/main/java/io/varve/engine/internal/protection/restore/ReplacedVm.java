// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.protection.restore.live.RestoreOverlays;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.state.StateFileCopy;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.NodeRole;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The registered VM that a restore replaces. Its definition, if it has one, only gets other files.
final class ReplacedVm implements DiskOwner {
  private final Context context;
  private final VmConnector connector;
  private final EngineServices services;
  private final RegisteredVm entry;
  private final RestoreOverlays overlays;

  ReplacedVm(RestoreDependencies dependencies, RestoreOverlays overlays) throws IOException {
    this.context = dependencies.context();
    this.connector = dependencies.connector();
    this.services = dependencies.services();
    this.overlays = overlays;
    require(connector.catalog(), overlays.vm());
    // Records the new name of a renamed domain.
    query(_ -> true, false);
    this.entry = connector.catalog().require(overlays.vm());
  }

  /// Refuses a VM that is unknown, or has no disks in reachable pools.
  static RegisteredVm require(VmCatalog catalog, String name) throws IOException {
    boolean known = catalog.listed().stream().anyMatch(vm -> vm.name().equals(name));
    if (known) {
      catalog.requireComplete(name);
    }
    if (!known || catalog.disks(name).isEmpty() || catalog.id(name).isEmpty()) {
      throw new NotFoundException(
          ProblemCode.VM_NOT_FOUND,
          "'%s' is not a registered VM with disks in a pool to replace".formatted(name),
          "Restore it with --pool POOL instead of --replace.");
    }
    return catalog.require(name);
  }

  private interface Query<T> {
    T of(RunningVm vm) throws IOException;
  }

  private <T> T query(Query<T> query, T ifGone) throws IOException {
    try (VmSession session = connector.hypervisor(overlays.vm())) {
      return query.of(session.vm());
    } catch (VmGoneException _) {
      return ifGone;
    }
  }

  UUID id() throws IOException {
    return connector.catalog().id(entry.name()).orElseThrow();
  }

  @Override
  public String name() {
    return entry.name();
  }

  @Override
  public String address() {
    return entry.guestAddress();
  }

  /// True if it was a libvirt domain, which is gone.
  boolean lacksDomain() throws IOException {
    return entry.hasDefinition() && !isDefined();
  }

  private boolean isDefined() throws IOException {
    return query(vm -> vm.stored() != null, false);
  }

  boolean isOnOverlays() throws IOException {
    return query(
        vm -> vm.disks().stream().anyMatch(disk -> disk.file().startsWith(overlays.folder())),
        false);
  }

  @Override
  public void requireOff() throws IOException {
    query(
        vm -> {
          if (vm.state() != VmState.OFF) {
            throw new RefusedException(
                ProblemCode.VM_RUNS,
                "VM '%s' is running".formatted(entry.name()),
                "Shut it down first, or add --restart.");
          }
          ManagedSave saved = vm.managedSave();
          if (saved != null) {
            throw Machine.savedRefusal(entry.name(), saved, "the contents of its disks");
          }
          return true;
        },
        false);
  }

  void requireSupported(Restores.Mode mode) throws IOException {
    if (mode == Restores.Mode.LIVE && query(vm -> !vm.served().isEmpty(), false)) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has served disks, which a live restore cannot switch".formatted(entry.name()),
          "Use --start instead of --live.");
    }
    if (!entry.hasDefinition()) {
      if (mode != Restores.Mode.DEFINE) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "Varve cannot start VM '%s', which is no libvirt domain".formatted(entry.name()),
            "Omit --start and --live.");
      }
    } else if (!isDefined()
        && VmConnector.identities(entry.guestAddress()).stream()
            .anyMatch(other ->
                VmConnector.addressBeside(entry.guestAddress(), other.name())
                    .equals(entry.guestAddress()))) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "the domain of VM '%s' is gone, and another one has its name".formatted(entry.name()),
          VmFirmware.RENAME_NAMESAKE);
    }
  }

  /// The VM's disks, including those that their pool no longer lists.
  @Override
  public List<DiskAddress> disks() {
    return entry.recordedDisks().stream().map(this::addressOf).toList();
  }

  @Override
  public boolean had(ResolvedDisk disk) {
    return connector.catalog().had(entry, disk.disk().id());
  }

  private DiskAddress addressOf(RecordedDisk disk) {
    DiskAddress recorded = DiskAddress.parseDisk(disk.address());
    return row(disk)
        .map(now -> new DiskAddress(recorded.pool(), now.name(), null))
        .orElse(recorded);
  }

  private Optional<DiskRow> row(RecordedDisk disk) {
    return Optional.ofNullable(disk.id())
        .or(() -> new Resolver(context).idOf(disk.address()))
        .flatMap(id -> context.read(tx -> tx.disk(id)));
  }

  /// Gives each selected replica the name, the pool and the device of its disk here.
  ///
  /// @param earlier the addresses that an earlier attempt has chosen, or none
  List<Restores.Disk> match(
      ReplicaInventory inventory, List<Restores.Disk> selected, List<String> earlier)
      throws IOException {
    List<Restores.Disk> matched = new ArrayList<>();
    Set<DiskAddress> taken = new HashSet<>();
    for (Restores.Disk disk : selected) {
      int index = matched.size();
      DiskAddress own =
          earlier.size() == selected.size()
              ? DiskAddress.parseDisk(earlier.get(index))
              : find(inventory.disk(disk.replica()).orElseThrow(), disk);
      if (!taken.add(own)) {
        throw unmatched(disk);
      }
      String device =
          query(
              vm -> vm.stored() == null ? disk.device() : deviceOf(vm, own, disk, index),
              disk.device());
      matched.add(
          new Restores.Disk(
              device, disk.replica(), disk.snapshot(), disk.size(), own.disk(), own.pool()));
    }
    return matched;
  }

  /// A disk has another id than its replica's source if either was restored or moved since.
  private DiskAddress find(ReplicaDisk replica, Restores.Disk disk) {
    List<RecordedDisk> all = entry.recordedDisks();
    RecordedDisk found =
        Stream.concat(
                all.stream().filter(each -> continues(each, replica.source())),
                all.stream().filter(each -> addressOf(each).disk().equals(replica.name())))
            .findFirst()
            .orElseThrow(() -> unmatched(disk));
    if (row(found).isEmpty() && new Resolver(context).idOf(found.address()).isPresent()) {
      throw new AlreadyExistsException(
          ProblemCode.DISK_EXISTS,
          "disk '%s' is not the one that VM '%s' had".formatted(found.address(), entry.name()),
          "Rename it first: varve disk rename %s NEW-NAME".formatted(found.address()));
    }
    return addressOf(found);
  }

  private boolean continues(RecordedDisk disk, @Nullable UUID source) {
    return source != null
        && (source.equals(disk.id())
            || row(disk).filter(row -> PredecessorRow.continues(context, row, source)).isPresent());
  }

  private String deviceOf(RunningVm vm, DiskAddress own, Restores.Disk disk, int index)
      throws IOException {
    for (ServedDisk served : vm.served()) {
      if (served.name().equals(own.toString()) || served.name().equals(own.disk())) {
        return served.device();
      }
    }
    UUID id = new Resolver(context).idOf(own.toString()).orElse(null);
    boolean vacant = false;
    for (VmDisk each : vm.disks()) {
      LayerRow layer = new OwnFiles(context).layer(each.file());
      if (each.file().equals(overlays.file(index))
          || (layer != null
              && layer.disk().equals(id)
              && (each.writable() || layer.role() == NodeRole.ACTIVE))) {
        return each.device();
      }
      vacant |=
          each.device().equals(disk.device())
              && (layer == null || isInAbsentPool(layer))
              && Files.notExists(each.file());
    }
    if (!vacant) {
      throw unmatched(disk);
    }
    return disk.device();
  }

  private boolean isInAbsentPool(LayerRow layer) {
    return context
        .read(tx -> tx.pool(layer.pool()))
        .map(PoolDirectory::new)
        .filter(PoolDirectory::isAbsent)
        .isPresent();
  }

  private RefusedException unmatched(Restores.Disk disk) {
    return new RefusedException(
        ProblemCode.DISK_NOT_FOUND,
        "VM '%s' no longer has the disk '%s' of that snapshot"
            .formatted(entry.name(), disk.replica()),
        "Attach it again, or add --exclude %s.".formatted(disk.device()));
  }

  /// Points devices of the definition at these files. Served disks follow by their names.
  void pointAt(Map<String, Path> files) throws IOException {
    query(
        vm -> {
          List<NewLayer> layers = new ArrayList<>();
          for (VmDisk disk : vm.disks()) {
            Path file = files.get(disk.device());
            if (file != null && !file.equals(disk.file())) {
              layers.add(
                  new NewLayer(disk, file, PoolDirectory.layerOf(file).orElse(overlays.id())));
            }
          }
          if (!layers.isEmpty()) {
            vm.moved(layers);
          }
          return true;
        },
        false);
  }

  void renewGenerationId() throws IOException {
    query(
        vm -> {
          StoredVm stored = vm.stored();
          if (stored != null) {
            stored.renewGenerationId();
          }
          return true;
        },
        false);
  }

  /// Like [#pointAt], and makes the guest pause while the source is unreachable.
  void enterOverlays(Map<String, Path> files) throws IOException {
    if (Files.notExists(overlays.definition())) {
      Fence.current(overlays.poolDir())
          .write(
              overlays.definition(),
              query(RunningVm::definition, "").getBytes(StandardCharsets.UTF_8));
    }
    VmConnector.factory(entry.guestAddress()).pauseOnDiskErrors(List.copyOf(files.keySet()));
    pointAt(files);
  }

  /// Undoes the error policy of [#enterOverlays]. Returns false if that was not called.
  boolean resetErrorPolicy() throws IOException {
    if (Files.notExists(overlays.definition()) || !isDefined()) {
      return false;
    }
    String before = Files.readString(overlays.definition());
    VmFactory factory = VmConnector.factory(entry.guestAddress());
    Map<String, Path> devices = new HashMap<>();
    factory.summarize(before).disks().forEach(device -> devices.put(device, overlays.folder()));
    factory.resetErrorPolicy(new NewVm(before, devices, List.of(), true, true));
    return true;
  }

  /// Points the definition at the disks again, whatever state they have.
  void leaveOverlays(List<String> disks) throws IOException {
    if (isOnOverlays()) {
      requireOff();
    }
    Map<String, Path> files = new HashMap<>();
    for (VmDisk device : query(RunningVm::disks, List.<VmDisk>of())) {
      for (int i = 0; i < disks.size(); i++) {
        if (device.file().equals(overlays.file(i))
            && new Resolver(context).idOf(disks.get(i)).isPresent()) {
          ResolvedDisk disk = new Resolver(context).disk(DiskAddress.parseDisk(disks.get(i)));
          files.put(device.device(), disk.poolDir().file(Layers.active(context, disk.disk())));
        }
      }
    }
    pointAt(files);
    resetErrorPolicy();
  }

  /// Saves the VM's UEFI variables and TPM state for [#undoFirmware].
  void saveFirmware() throws IOException {
    List<VmFile> files =
        VmFirmware.of(connector, entry.name()).files().stream()
            .filter(each -> Files.exists(each.file()))
            .toList();
    FirmwareUndo.of(context, overlays).save(files, activeLayers());
  }

  /// Reinstalls the files of [#saveFirmware], unless a disk has been reverted since.
  void undoFirmware() throws IOException {
    FirmwareUndo undo = FirmwareUndo.of(context, overlays);
    if (undo.exists()) {
      finishOperations();
      List<VmFile> former = undo.saved(activeLayers());
      if (!former.isEmpty()) {
        requireOff();
        installFirmware(former, false);
      }
    }
  }

  /// Recovers the interrupted operations on the VM's disks.
  void finishOperations() {
    disks().stream()
        .filter(disk -> new Resolver(context).idOf(disk.toString()).isPresent())
        .forEach(services.disks()::finish);
  }

  private String activeLayers() {
    return entry.recordedDisks().stream()
        .flatMap(disk -> row(disk).stream())
        .map(disk -> disk.activeLayer().toString())
        .sorted()
        .collect(Collectors.joining(" "));
  }

  /// Records where the definition has the UEFI variables and TPM state now.
  void recordFiles() throws IOException {
    if (isDefined()) {
      connector.catalog().paths().recordFiles(entry.name(), query(RunningVm::files, List.of()));
    }
  }

  /// Overwrites the VM's UEFI variables and TPM state.
  ///
  /// @param kept a snapshot has the present ones; otherwise they are set aside
  void installFirmware(List<VmFile> saved, boolean kept) throws IOException {
    List<VmFile> places =
        query(
            vm -> VmFirmware.of(connector.catalog(), entry.name(), vm).placesFor(saved),
            connector.catalog().paths().recordedFiles(entry.name()));
    for (VmFile file : saved) {
      Path target =
          places.stream()
              .filter(each -> each.name().equals(file.name()))
              .map(VmFile::file)
              .findFirst()
              .orElse(null);
      if (target == null) {
        if (!lacksDomain()) {
          context
              .config()
              .progress()
              .warning(file.name() + " is not restored, because the VM has no such file now");
        }
      } else if (Files.notExists(target)) {
        // A new definition installs the files itself.
        if (!lacksDomain()) {
          ReturnFiles.replace(file.file(), target);
        }
      } else if (!VariablesFile.isSame(target, file.file())) {
        // Without a domain, the file may be that of a renamed namesake.
        if (!kept || lacksDomain()) {
          Path aside =
              new SetAside(overlays.poolDir()).unused(entry.name() + "-" + target.getFileName());
          StateFileCopy.create(target, target, aside);
          context
              .config()
              .progress()
              .warning("the former %s is kept as %s".formatted(file.name(), aside));
        }
        ReturnFiles.replace(file.file(), target);
      }
    }
  }

  /// Records the ids of disks that were created again.
  void recordDisks() throws IOException {
    List<String> addresses = disks().stream().map(DiskAddress::toString).toList();
    if (addresses.stream().allMatch(each -> new Resolver(context).idOf(each).isPresent())) {
      connector.catalog().recordDisks(entry.name(), addresses);
    }
  }
}

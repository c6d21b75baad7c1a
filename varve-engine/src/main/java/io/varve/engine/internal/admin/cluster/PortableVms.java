// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.FirmwareCopy;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.shared.VmPower;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.PageCache;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Moves the definitions of VMs between hosts; see [io.varve.engine.shared.Takeovers].
final class PortableVms {

  private final Resolver resolver;
  private final VmConnector connector;
  private final VmDisks vmDisks;
  private final Definitions definitions;
  private final GuestsImpl migratingGuests;
  private final Context context;
  private final VmCatalog catalog;
  private final OwnerRows owners;

  PortableVms(
      Context context,
      Resolver resolver,
      VmConnector connector,
      VmDisks vmDisks,
      Definitions definitions,
      GuestsImpl migratingGuests,
      OwnerRows owners) {
    this.resolver = resolver;
    this.connector = connector;
    this.vmDisks = vmDisks;
    this.definitions = definitions;
    this.migratingGuests = migratingGuests;
    this.context = context;
    this.catalog = connector.catalog();
    this.owners = owners;
  }

  /// Another VM of that name gives it a suffix in the listing.
  Optional<UUID> id(PortableVm vm) throws IOException {
    for (RegisteredVm entry : catalog.listed()) {
      if ((entry.name().equals(vm.name()) || entry.name().startsWith(vm.name() + "-"))
          && entry.recordedDisks().stream().map(RecordedDisk::id).anyMatch(vm.disks()::contains)) {
        return catalog.id(entry.name());
      }
    }
    return Optional.empty();
  }

  /// A removed VM that has a schedule keeps its rows, and a connection without an address.
  boolean isRemoved(UUID id) throws IOException {
    return new RemovedVms(context).find(id).isPresent() || catalog.listedName(id).isEmpty();
  }

  List<String> pools(PortableVm vm) {
    return disks(vm).stream().map(disk -> disk.poolDir().row().name()).distinct().sorted().toList();
  }

  VmPower power(String name) throws IOException {
    try (VmSession guest = connector.hypervisor(name)) {
      if (guest.vm().state() != VmState.OFF) {
        return VmPower.RUNNING;
      }
      StoredVm stored = guest.vm().stored();
      if (stored != null && stored.isStoppedOnRequest()) {
        return VmPower.STOPPED;
      }
      return switch (guest.vm().migration().phase()) {
        case OFF -> VmPower.LOST;
        case DEPARTED -> VmPower.MIGRATED;
        case INCOMING, MIGRATING, RUNNING, PAUSED -> VmPower.RUNNING;
      };
    } catch (VmGoneException _) {
      return VmPower.UNDEFINED;
    }
  }

  Optional<PortableVm> describe(String name) throws IOException {
    // The disks of a missing pool would look like local files.
    catalog.requirePools(name);
    try (VmSession session = connector.hypervisor(name)) {
      StoredVm stored = session.vm().stored();
      return stored == null ? Optional.empty() : describe(name, session.vm(), stored.definition());
    } catch (VmGoneException _) {
      return Optional.empty();
    }
  }

  private Optional<PortableVm> describe(String name, RunningVm vm, String definition)
      throws IOException {
    Map<String, UUID> files = new TreeMap<>();
    List<String> local = new ArrayList<>();
    for (DiskReference reference : vm.references()) {
      VmDisk disk = reference.disk();
      if (!reference.saved() && disk.writable()) {
        UUID id = diskOf(disk.file());
        if (id != null && isShared(id)) {
          files.put(disk.device(), id);
        } else {
          local.add("its disk " + disk.device() + " is in no shared pool");
        }
      }
    }
    List<UUID> disks = new ArrayList<>(files.values());
    for (ServedDisk disk : vm.served()) {
      UUID id = resolver.idOf(DiskAddress.parse(disk.name()).diskOnly().toString()).orElse(null);
      if (id == null || !isShared(id)) {
        local.add("its disk " + disk.device() + " is in no shared pool");
      } else if (disk.writable()) {
        disks.add(id);
      }
    }
    VmFirmware firmware = VmFirmware.of(catalog, name, vm);
    return disks.isEmpty()
        ? Optional.empty()
        : Optional.of(
            new PortableVm(
                name,
                catalog.require(name).guestAddress(),
                definition,
                files,
                vm.served().stream().map(ServedDisk::name).toList(),
                disks,
                firmware.needs(FirmwareStore.Kind.UEFI),
                firmware.needs(FirmwareStore.Kind.TPM),
                local.isEmpty() ? null : String.join("; ", local)));
  }

  /// During a snapshot, the definition names a layer that has no row yet.
  private @Nullable UUID diskOf(Path file) throws IOException {
    LayerRow layer = new OwnFiles(context).layer(file);
    if (layer == null && vmDisks.isLayer(file)) {
      throw new BusyException(
          ProblemCode.CONFLICT, file + " does not belong to a disk yet", "Try again.");
    }
    return layer == null ? null : layer.disk();
  }

  private boolean isShared(UUID disk) {
    return context
        .read(tx -> tx.disk(disk).flatMap(row -> ClusterRow.of(tx, row.pool())))
        .isPresent();
  }

  private ResolvedDisk disk(PortableVm vm, UUID id) {
    return context
        .read(tx ->
            tx.disk(id)
                .flatMap(row ->
                    tx.pool(row.pool())
                        .map(pool -> new ResolvedDisk(new PoolDirectory(pool), row))))
        .orElseThrow(() ->
            new NotFoundException(
                ProblemCode.DISK_NOT_FOUND,
                "a disk of VM '%s' was deleted, or is in a pool that this host lacks"
                    .formatted(vm.name()),
                "Check the pools of this host: varve pool list."));
  }

  private List<ResolvedDisk> disks(PortableVm vm) {
    return vm.disks().stream().map(id -> disk(vm, id)).toList();
  }

  List<VmCloneChange> define(PortableVm vm) throws IOException {
    if (vm.obstacle() != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          vm.obstacle(),
          "Define it by hand, or restore it from a replica.");
    }
    disks(vm).forEach(owners::requireChangeable);
    requireNoNamesake(vm);
    for (ResolvedDisk disk : disks(vm)) {
      requireNoForeignWriter(disk);
      dropStalePages(disk);
    }
    return store(vm, List.of());
  }

  private List<VmCloneChange> store(PortableVm vm, List<VmFile> state) throws IOException {
    Map<String, Path> files = new TreeMap<>();
    vm.files()
        .forEach((device, id) -> {
          ResolvedDisk disk = disk(vm, id);
          files.put(device, disk.poolDir().file(Layers.active(context, disk.disk())));
        });
    List<VmCloneChange> changes =
        VmConnector.factory(vm.address())
            .define(new NewVm(vm.definition(), files, state, true, true).withSecrets());
    useOwnServer(vm);
    return changes;
  }

  void requireUnused(PortableVm vm) throws IOException {
    for (ResolvedDisk disk : disks(vm)) {
      requireNoForeignWriter(disk);
    }
  }

  /// A host whose server is down does not record that somebody has started its VM.
  private void requireNoForeignWriter(ResolvedDisk disk) throws IOException {
    if (owners.of(disk).filter(DiskOwner::isExclusive).isEmpty()
        && ImageUse.of(disk.poolDir().file(Layers.active(context, disk.disk()))).written()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a process writes to disk '" + disk.address() + "'",
          "Stop it first. If it is a VM on a host whose server is down, start that server.");
    }
  }

  Optional<FirmwareCopy> saveFirmware(UUID id, PortableVm vm, @Nullable FirmwareCopy last)
      throws IOException {
    if (!vm.firmware() && !vm.tpm()) {
      return Optional.empty();
    }
    VmFirmware firmware = VmFirmware.of(connector, vm.name());
    Optional<RefusedException> refusal = firmware.refusal("");
    if (refusal.isPresent()) {
      // The last copy stays.
      throw refusal.get();
    }
    List<VmFile> files = firmware.files();
    catalog.paths().addFiles(vm.name(), files);
    return Optional.ofNullable(
        new FirmwareCopies(context).save(disks(vm).getFirst(), id, files, last));
  }

  /// A separate step, because the driver replaces only the files of a domain that exists.
  void restoreFirmware(UUID id, PortableVm vm, FirmwareCopy copy) throws IOException {
    new FirmwareCopies(context).open(disks(vm).getFirst(), id, copy, files -> store(vm, files));
  }

  /// This host's server may have another socket directory than that of the old host.
  private void useOwnServer(PortableVm vm) throws IOException {
    String server = connector.writers().homeServer();
    if (server == null || vm.exports().isEmpty()) {
      return;
    }
    try (VmSession session = VmConnector.hypervisor(vm.name(), vm.address())) {
      Objects.requireNonNull(session.vm().stored()).useServer(DiskWriters.nbdSocket(server));
    }
  }

  /// Names are unique only within a host, so a domain is replaced only if it has one of the disks.
  private void requireNoNamesake(PortableVm vm) throws IOException {
    boolean taken =
        catalog.find(vm.name()).filter(own -> !own.guestAddress().equals(vm.address())).isPresent();
    try (VmSession session = VmConnector.hypervisor(vm.name(), vm.address())) {
      boolean same =
          session.vm().served().stream().anyMatch(disk -> vm.exports().contains(disk.name()));
      for (VmDisk disk : session.vm().disks()) {
        LayerRow layer = new OwnFiles(context).layer(disk.file());
        same |= layer != null && vm.disks().contains(layer.disk());
      }
      taken |= !same;
    } catch (VmGoneException _) {
      // There is no such domain.
    }
    if (taken) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "this host has another VM named '" + vm.name() + "'",
          "Rename one of them.");
    }
  }

  void register(PortableVm vm) {
    migratingGuests.connect(vm.name(), vm.address());
    disks(vm)
        .forEach(
            disk -> owners.recordArrived(disk.poolDir().row().id(), disk.disk().id(), vm.name()));
  }

  /// Claimed first, so that no other host changes a disk before QEMU has locked it.
  void start(PortableVm vm) throws IOException {
    vmDisks.requireFinished(vm.name());
    start(vm, disks(vm).iterator());
  }

  private void start(PortableVm vm, Iterator<ResolvedDisk> unmarked) throws IOException {
    if (unmarked.hasNext()) {
      try (PoolLocks.Held _ = owners.starting(unmarked.next())) {
        start(vm, unmarked);
      }
      return;
    }
    owners.claim(disks(vm), vm.name());
    // Another host may have taken a snapshot while this one was down.
    for (ResolvedDisk disk : disks(vm)) {
      definitions.catchUp(disk, null);
      dropStalePages(disk);
    }
    VmConnector.factory(catalog.require(vm.name()).guestAddress()).start();
  }

  /// QEMU may read through the page cache, which can be outdated after another host's writes.
  void dropStalePages(ResolvedDisk disk) throws IOException {
    LayerRow top = Layers.active(context, disk.disk());
    for (LayerRow layer : context.read(tx -> Layers.chain(tx, top))) {
      try (Fd fd = Fd.open(disk.poolDir().file(layer), 0)) {
        PageCache.revalidate(fd, fd.stat());
      } catch (SystemCallException e) {
        // A merge deletes a file before its row. Opening the chain reports any other missing file.
        if (e.errno() != Errno.ENOENT) {
          throw e;
        }
      }
    }
  }

  /// The unregistered domains of a hypervisor that have a disk of a shared pool.
  List<String> unregistered(String hypervisor) throws IOException {
    List<String> registered = catalog.all().stream().map(RegisteredVm::id).toList();
    List<String> names = new ArrayList<>();
    for (VmIdentity domain : VmConnector.identities(hypervisor)) {
      String address = VmConnector.addressBeside(hypervisor, domain.id());
      if (!registered.contains(domain.id()) && usesSharedDisk(address)) {
        names.add(domain.name());
      }
    }
    return names.stream().sorted().toList();
  }

  private boolean usesSharedDisk(String address) throws IOException {
    try (VmSession guest = VmConnector.hypervisor(address, address)) {
      for (VmDisk disk : guest.vm().disks()) {
        LayerRow layer = new OwnFiles(context).layer(disk.file());
        if (layer != null && isShared(layer.disk())) {
          return true;
        }
      }
      return guest.vm().served().stream()
          .flatMap(disk -> resolver.idOf(disk.name().replaceFirst("@.*", "")).stream())
          .anyMatch(this::isShared);
    } catch (VmGoneException _) {
      return false;
    }
  }

  boolean powerOff(String name) throws IOException {
    try (VmSession guest = guest(name)) {
      if (guest == null || guest.vm().state() == VmState.OFF) {
        return false;
      }
      guest.vm().powerOff();
      return true;
    }
  }

  Optional<Takeovers.LocalCopy> localCopy(String name) throws IOException {
    try (VmSession guest = guest(name)) {
      StoredVm stored = guest == null ? null : guest.vm().stored();
      if (guest == null || stored == null) {
        return Optional.empty();
      }
      List<VmFile> files = guest.vm().files();
      return Optional.of(
          new Takeovers.LocalCopy(stored.definition(), files, FirmwareCopies.digest(files)));
    }
  }

  boolean differsOnlyInLayers(String name, PortableVm other) throws IOException {
    try (VmSession guest = guest(name)) {
      StoredVm stored = guest == null ? null : guest.vm().stored();
      if (guest == null || stored == null) {
        return false;
      }
      String pattern = Pattern.quote(stored.definition());
      for (VmDisk disk : guest.vm().disks()) {
        LayerRow layer = new OwnFiles(context).layer(disk.file());
        if (layer != null && layer.disk().equals(other.files().get(disk.device()))) {
          pattern = pattern.replace("/" + disk.file().getFileName(), "/\\E[^/'\"]+\\Q");
        }
      }
      return other.definition().matches(pattern);
    }
  }

  void abandon(String name) throws IOException {
    try (VmSession guest = guest(name)) {
      StoredVm stored = guest == null ? null : guest.vm().stored();
      if (stored != null) {
        stored.undefine();
      }
    }
    catalog.disconnect(name);
  }

  /// Finds the guest by its identity alone, because the pools may be unreadable after an eviction.
  private @Nullable VmSession guest(String name) throws IOException {
    RegisteredVm entry = catalog.find(name).orElse(null);
    if (entry == null || entry.isDamaged() || !entry.hasHypervisor()) {
      return null;
    }
    String id = entry.id();
    String address =
        id == null ? entry.guestAddress() : VmConnector.addressBeside(entry.guestAddress(), id);
    try {
      return VmConnector.hypervisor(name, address);
    } catch (VmGoneException _) {
      return null;
    }
  }
}

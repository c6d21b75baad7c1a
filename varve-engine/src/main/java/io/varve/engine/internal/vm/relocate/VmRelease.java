// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.file.MountPoints;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.core.CopyNeed;
import io.varve.engine.internal.disk.core.ImageFiles;
import io.varve.engine.internal.disk.integrity.CopyVerifier;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.view.ReleaseSpec;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;

/// Gives a libvirt VM standalone files for its disks. [ReleaseEnd] does what follows.
final class VmRelease {
  private final Context context;
  private final Journal journal;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final VmDisks vmDisks;
  private final ImageFiles imageFiles;
  private final ReleaseEnd end;
  private final ReleaseSpec spec;
  private final String vm;
  private final Path directory;
  private final Map<VmDisk, ResolvedDisk> devices = new LinkedHashMap<>();
  private final List<ExcludedDisk> excluded = new ArrayList<>();

  /// The devices that the VM gets only at its next start.
  private final Set<VmDisk> pending = new HashSet<>();

  VmRelease(
      Context context,
      Journal journal,
      OperationRunner operations,
      VmConnector connector,
      VmDisks vmDisks,
      ImageFiles imageFiles,
      ReleaseEnd end) {
    this.context = context;
    this.journal = journal;
    this.operations = operations;
    this.connector = connector;
    this.vmDisks = vmDisks;
    this.imageFiles = imageFiles;
    this.end = end;
    this.spec = end.spec();
    this.vm = spec.vm();
    this.directory = spec.directory().toAbsolutePath().normalize();
  }

  Relocation run(boolean dryRun) throws IOException {
    connector.catalog().requireListed(vm).requireOwned("release them");
    RelocationsImpl.requireFinished(vmDisks, vm, dryRun);
    for (ResolvedDisk disk : vmDisks.recordedDisks(connector.catalog().require(vm))) {
      operations.drift().requireNoOverlay(disk);
    }
    findDevices();
    requireDirectory();
    end.check(devices.values());
    List<DiskAddress> addresses =
        devices.values().stream().map(found -> DiskAddress.parse(found.address())).toList();
    if (!dryRun) {
      for (ResolvedDisk found : devices.values()) {
        CopyVerifier.verifyAll(context, found, DiskAddress.parse(found.address()));
      }
    }
    List<Relocation.Disk> disks =
        dryRun
            ? release(List.copyOf(devices.values()), true)
            : operations.onDisks(addresses, found -> release(found, false));
    Map<String, ResolvedDisk> released = new LinkedHashMap<>();
    devices.forEach((device, found) -> released.put(device.device(), found));
    List<String> notes = end.run(released, excluded, dryRun);
    return new Relocation(vm, !dryRun, disks, excluded, notes);
  }

  private void findDevices() throws IOException {
    OwnFiles files = new OwnFiles(context);
    try (VmSession session = connector.hypervisor(vm)) {
      VmStorage storage = Handover.storageOf(session);
      NextStartGuard.requireNotSavedToFile(session);
      for (ServedDisk served : session.vm().served()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' has %s from varve serve".formatted(vm, served.device()),
            "Shut it down and give it the files: varve vm serve %s --off".formatted(vm));
      }
      for (ServedDisk served : session.vm().storedDevices().served()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' gets %s from varve serve at its next start".formatted(vm, served.device()),
            "Give it the files: varve vm serve %s --off".formatted(vm));
      }
      for (VmStorage.Drive drive : storage.drives()) {
        VmDisk device = drive.disk();
        ResolvedDisk found = files.disk(device.file());
        if (found != null && drive.obstacle() == null) {
          devices.put(device, found);
        } else if (found != null && VmStorage.Drive.NOT_STORED.equals(drive.obstacle())) {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "%s of VM '%s' is not in its stored definition, and would stay in the pool"
                  .formatted(device.device(), vm),
              "Add it there (virsh attach-disk --config), or unplug it (virsh detach-disk"
                  + " --live).");
        } else if (found != null || files.layer(device.file()) != null) {
          String why = Objects.requireNonNullElse(drive.obstacle(), "snapshot");
          excluded.add(
              new ExcludedDisk(device.device(), why + ": " + device.file(), device.writable()));
        }
      }
      findPendingDevices(session, files);
      requireNoForeignSnapshots(storage);
      connector.catalog().requirePools(vm);
    }
  }

  /// The new files would lack them, and libvirt would still list them.
  private void requireNoForeignSnapshots(VmStorage storage) throws IOException {
    for (Map.Entry<VmDisk, ResolvedDisk> each : devices.entrySet()) {
      if (!storage.snapshots().isEmpty()
          && Policy.snapshotKind(context, each.getValue().poolDir()) == SnapshotKind.STORAGE
          && LayerHeaders.hasSnapshots(each.getKey().file())) {
        throw new RefusedException(
            ProblemCode.HAS_COMPUTE_SNAPSHOTS,
            "%s of VM '%s' has internal snapshots of libvirt, which its new file would lack"
                .formatted(each.getKey().device(), vm),
            "Delete them with virsh snapshot-delete, or keep them in the pool: varve vm take-in "
                + vm);
      }
    }
  }

  private void findPendingDevices(VmSession session, OwnFiles files) throws IOException {
    Set<Path> seen = new HashSet<>();
    session.vm().disks().forEach(device -> seen.add(device.file()));
    for (DiskReference reference : session.vm().references()) {
      VmDisk device = reference.disk();
      if (!seen.add(device.file())) {
        continue;
      }
      ResolvedDisk found = files.disk(device.file());
      if (found != null && device.writable()) {
        if (!devices.containsValue(found)) {
          devices.put(device, found);
          pending.add(device);
        }
      } else if (found != null || files.layer(device.file()) != null) {
        String source = "read-only from the next start: " + device.file();
        excluded.add(new ExcludedDisk(device.device(), source, device.writable(), false));
      }
    }
  }

  private void requireDirectory() {
    if (!Files.isDirectory(directory)) {
      throw new NotFoundException(
          ProblemCode.FILE_NOT_FOUND, "there is no directory " + directory, "Create it first.");
    }
    if (!Files.isWritable(directory)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "no file can be created in " + directory,
          "Choose another directory with --to.");
    }
    imageFiles.requireOutside(directory);
  }

  private Path fileOf(ResolvedDisk found, VmDisk device) {
    String name = found.disk().name();
    boolean unique =
        devices.values().stream().filter(d -> d.disk().name().equals(name)).count() < 2;
    String stem = unique ? name : name + "-" + device.device();
    Function<String, Path> path = each -> directory.resolve(each + PoolDirectory.SUFFIX);
    Path file =
        path.apply(
            spec.freeNames()
                ? AutomaticNames.free(
                    stem, each -> Files.exists(path.apply(each), LinkOption.NOFOLLOW_LINKS))
                : stem);
    if (Files.exists(file, LinkOption.NOFOLLOW_LINKS)) {
      throw new AlreadyExistsException(
          ProblemCode.FILE_EXISTS,
          file + " already exists",
          "Move it away, or choose another directory with --to.");
    }
    return file;
  }

  /// @param found the disks of [#devices], in their order
  private List<Relocation.Disk> release(List<ResolvedDisk> found, boolean dryRun)
      throws IOException {
    List<ReleaseDisks.Item> items = new ArrayList<>();
    List<Relocation.Disk> disks = new ArrayList<>();
    try (VmSession session = connector.hypervisor(vm)) {
      boolean off = session.vm().state() == VmState.OFF;
      for (VmDisk device : devices.keySet()) {
        boolean running = !off && !pending.contains(device);
        ResolvedDisk disk = found.get(items.size());
        Path file = fileOf(disk, device);
        new KnownDamage(context)
            .requireNone(disk.poolDir(), disk.disk().activeLayer(), RangeSet.ALL);
        Chain content = open(disk, device, running || dryRun);
        boolean moved = !running && isMovable(disk) && (dryRun || content.depth() == 1);
        items.add(new ReleaseDisks.Item(disk, device, content, file, running, moved));
        if (running) {
          Handover.requireCopyable(session, device.device());
          MappedHoles.requireFew(device.file(), disk.address(), vm);
        }
        long bytes =
            moved ? 0 : Math.max(1, CopyNeed.of(FreeSpaceGuard.in(context, directory), content));
        disks.add(
            new Relocation.Disk(
                device.device(), disk.address(), file.toString(), List.of(), bytes, running));
      }
      requireSpace(disks);
      if (!dryRun && !items.isEmpty()) {
        new ReleaseDisks(context, journal, connector).release(session, items);
      }
      return disks;
    } finally {
      for (ReleaseDisks.Item item : items) {
        item.content().close();
      }
    }
  }

  /// True if the disk is one file once its snapshots are deleted, and that file can get a name in
  /// the directory.
  private boolean isMovable(ResolvedDisk found) throws IOException {
    DiskRow disk = found.disk();
    return spec.deleteDisks()
        && found.poolDir().virtual()
        && context.read(tx -> tx.layersOfFamily(disk.family())).stream()
            .allMatch(layer -> layer.disk().equals(disk.id()) && layer.role() != NodeRole.DELETED)
        && MountPoints.isSameMount(found.poolDir().folder(), directory);
  }

  private void requireSpace(List<Relocation.Disk> disks) throws IOException {
    long bytes = disks.stream().mapToLong(Relocation.Disk::copyBytes).sum();
    try {
      if (bytes > 0) {
        FreeSpaceGuard.in(context, directory).require("the release", bytes);
      }
    } catch (StoreException e) {
      throw new StoreException(
          e.code(),
          e.reason(),
          e.cure()
              + " A VM that is shut down and has no clones needs no copy on its pool's file system,"
              + " with --delete-snapshots.",
          e);
    }
  }

  /// @param shared a VM may write to it; only its size and allocation are meaningful then
  private Chain open(ResolvedDisk disk, VmDisk device, boolean shared) throws IOException {
    Path active = disk.poolDir().file(Layers.active(context, disk.disk()));
    if (!Files.isSameFile(active, device.file())) {
      throw new BusyException(
          ProblemCode.CONFLICT, disk.address() + " has just changed", "Repeat the command.");
    }
    LockMode lock = shared ? LockMode.FORCE_SHARE : LockMode.SHARED_READER;
    ChainOptions options = ChainOptions.readOnly(disk.poolDir().gate()).withBaseLock(lock);
    return Chain.open(active, LayerFormat.QCOW2, options);
  }
}

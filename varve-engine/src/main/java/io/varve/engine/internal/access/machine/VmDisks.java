// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Resolves the name of a VM to a [Machine]. It queries the VM, and uses the recorded disks if the
/// VM is off and has no stored definition.
public final class VmDisks {
  private final Context context;
  private final Journal journal;
  private final Resolver resolver;
  private final VmConnector connector;
  private final MachineReader reader;
  private final OwnFiles files;
  private final ServedGuests guests;

  public VmDisks(
      Context context,
      Journal journal,
      Resolver resolver,
      VmConnector connector,
      ServedGuests guests,
      ServedFiles servedFiles) {
    this.context = context;
    this.journal = journal;
    this.resolver = resolver;
    this.connector = connector;
    this.reader = new MachineReader(context, connector, servedFiles);
    this.files = new OwnFiles(context);
    this.guests = guests;
  }

  /// Recovers interrupted operations, which may have left the VM on a layer that is not yet a disk.
  /// Call it before connecting to the VM, because recovery may connect too.
  ///
  /// @param vm the VM that is about to be changed; null to only report interrupted operations
  public void settle(@Nullable String vm) throws IOException {
    List<PoolRow> pools = context.respondingPools();
    Set<UUID> open = vm == null || !hasIntents(pools) ? Set.of() : layers(vm);
    for (PoolRow pool : pools) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (vm == null) {
        journal.mark(poolDir);
      } else {
        journal.settle(poolDir, vm, open);
      }
    }
    if (vm != null && EngineCall.unfinished(vm) != null && !hasIntents(vm)) {
      EngineCall.isFinished(vm);
    }
  }

  /// Recovers the interrupted operations of all connected VMs.
  public void settleAll() throws IOException {
    List<RegisteredVm> vms = connector.catalog().all();
    if (!vms.isEmpty() && hasIntents(context.respondingPools())) {
      for (RegisteredVm vm : vms) {
        settle(vm.name());
      }
    }
  }

  private boolean hasIntents(List<PoolRow> pools) {
    return context.read(tx -> pools.stream().anyMatch(pool -> !tx.intents(pool.id()).isEmpty()));
  }

  /// The IDs of the layers that a VM has open as its disks, derived from their file names.
  private Set<UUID> layers(String vm) throws IOException {
    Set<UUID> layers = new HashSet<>();
    try (VmSession session = connector.writer(vm)) {
      for (VmDisk disk : session.vm().disks()) {
        PoolDirectory.layerOf(disk.file()).ifPresent(layers::add);
      }
    } catch (VmException _) {
      // Its operations are found by its name too, and the caller reports that it is unreachable.
    }
    return layers;
  }

  /// True if a file is in the layer folder of a pool.
  public boolean isLayer(Path file) {
    return reader.isLayer(file);
  }

  /// Recovers the operations on a VM before it is removed, because recovery needs its connection to
  /// reattach its disks or thaw its guest.
  ///
  /// @throws BusyException if one cannot be finished now
  public void requireFinished(String vm) throws IOException {
    settle(vm);
    if (!hasIntents(vm)) {
      return;
    }
    String why = EngineCall.unfinished(vm);
    String cure = EngineCall.cure(vm);
    throw new BusyException(
        ProblemCode.BUSY,
        "VM '%s' is still needed: %s"
            .formatted(vm, why == null ? "an operation on it is in progress" : why),
        cure == null ? "Wait for it, then retry." : cure);
  }

  public boolean hasIntents(String vm) {
    return context.read(tx ->
        tx.pools().stream()
            .flatMap(pool -> tx.intents(pool.id()).stream())
            .anyMatch(row -> vm.equals(Args.decode(row.args()).textOrNull("vm"))));
  }

  /// Resolves a VM without writing anything. During an interrupted operation the VM has other files
  /// open than its disks, so the recorded disks are returned.
  ///
  /// @throws RefusedException if it has no disk in a pool
  public Machine look(String vm) throws IOException {
    return steady().of(vm, () -> lookOnce(vm));
  }

  public SteadyRead steady() {
    return new SteadyRead(context, connector.catalog(), this);
  }

  private Machine lookOnce(String vm) throws IOException {
    connector.catalog().requireListed(vm);
    settle(null);
    RegisteredVm entry = connector.catalog().require(vm);
    boolean interrupted = EngineCall.unfinished(vm) != null && !entry.recordedDisks().isEmpty();
    return EngineCall.withCachedRows(() -> {
      Machine machine;
      try (VmSession guest = connector.hypervisor(connector.catalog().require(vm))) {
        machine = query(guest);
      } catch (VmGoneException e) {
        return interrupted ? reader.ofGone(entry, recordedDisks(entry)) : ofGone(entry, e);
      }
      if (interrupted) {
        List<MachineDisk> recorded = reader.withoutDevices(entry, recordedDisks(entry));
        return machine.with(machine.state(), recorded, List.of());
      }
      requireNoDrift(machine);
      requireNoHiddenDisk(machine);
      return requireDisks(machine);
    });
  }

  /// Resolves a VM for an operation that changes it. First recovers its interrupted operations, and
  /// afterwards records its address and disks, and asks the server to open the served ones.
  ///
  /// @throws RefusedException if it has no disk in a pool
  public Machine of(String vm) throws IOException {
    return of(vm, _ -> List.of());
  }

  /// Finds the disks that an operation attaches to a VM again.
  public interface Returning {
    List<UUID> to(Machine machine) throws IOException;
  }

  /// Like [#of(String)], without a warning for a detached disk that is about to return.
  public Machine of(String vm, Returning returning) throws IOException {
    return steady().of(vm, () -> resolveOnce(vm, returning));
  }

  private Machine resolveOnce(String vm, Returning returning) throws IOException {
    connector.catalog().requireListed(vm);
    settle(vm);
    return EngineCall.withCachedRows(() -> {
      Machine machine;
      try (VmSession guest = connector.hypervisor(vm)) {
        machine = query(guest);
      } catch (VmGoneException e) {
        return ofGone(connector.catalog().require(vm), e);
      }
      connector.catalog().publisher().joinByDisks(vm, addresses(machine));
      requireNoDrift(machine);
      requireNoHiddenDisk(machine);
      warnOfDetachedDisks(machine, returning);
      recordAddress(machine);
      connector.catalog().recordDisks(vm, addresses(machine));
      machine = machine.withId(connector.catalog().require(vm).vmId());
      guests.reserve(requireDisks(machine));
      return machine.isServed() && !machine.exports().isEmpty()
          ? requireDisks(asServed(machine))
          : machine;
    });
  }

  private void warnOfDetachedDisks(Machine machine, Returning returning) throws IOException {
    for (ResolvedDisk disk : recordDetachedDisks(machine)) {
      if (returning.to(machine).contains(disk.disk().id())) {
        continue;
      }
      context
          .config()
          .progress()
          .warning(
              "VM '%s' no longer has the disk %s, so its new snapshots lack it"
                  .formatted(machine.name(), disk.address()));
    }
  }

  private List<ResolvedDisk> recordDetachedDisks(Machine machine) throws IOException {
    List<ResolvedDisk> gone =
        recordedDisks(connector.catalog().require(machine.name())).stream()
            .filter(disk -> machine.disk(disk).isEmpty())
            .toList();
    new VmMembership(context).addDetached(machine.name(), gone);
    return gone;
  }

  /// A guest that has not connected to the server may report no disks, so the recorded ones are
  /// used instead.
  private Machine query(VmSession guest) throws IOException {
    Machine machine = reader.read(guest);
    boolean reportsNoDisks = machine.devices().isEmpty() && machine.unmanaged().isEmpty();
    if (reportsNoDisks && !machine.address().equals(machine.guestAddress())) {
      throw new VmGoneException("it has no disk from varve serve any more", null)
          .known(machine.name());
    }
    return machine;
  }

  /// Resolves a VM on a connection from [VmConnector#hypervisor(String)], whatever disks it has.
  public Machine read(VmSession guest) throws IOException {
    return reader.read(guest);
  }

  /// Resolves a VM from what its hypervisor has reported, whatever disks it has.
  public Machine read(RegisteredVm vm, VmDescription description) throws IOException {
    return reader.read(vm, description);
  }

  /// Queries a VM again once its disks are locked, because a disk may have been attached during the
  /// wait.
  ///
  /// @throws BusyException if its disks have changed
  public void requireUnchanged(Machine machine) throws IOException {
    RegisteredVm vm = connector.catalog().require(machine.name());
    if (machine.id() != null && !machine.id().equals(vm.vmId())) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "the name '%s' was given to another VM while Varve waited for its disks"
              .formatted(vm.name()),
          "Nothing was changed. Check the VMs: varve vm list");
    }
    List<String> changed;
    try (VmSession guest = connector.hypervisor(vm)) {
      changed = reader.read(guest).changesSince(machine);
    } catch (VmGoneException _) {
      // Plain QEMU that is off has only its recorded disks.
      return;
    }
    if (!changed.isEmpty()) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "the disks of VM '%s' changed while Varve waited for their locks: %s"
              .formatted(machine.name(), String.join(", ", changed)),
          "Nothing was changed. Run the command again.");
    }
  }

  /// A VM with served disks counts as running if a client has any of them open.
  private Machine asServed(Machine machine) throws IOException {
    VmState state;
    try (VmSession server = connector.writer(new RegisteredVm(machine.name(), machine.address()))) {
      state = server.vm().state();
    } catch (VmGoneException _) {
      return machine.with(VmState.OFF, machine.disks(), machine.unmanaged());
    }
    List<MachineDisk> open = new ArrayList<>();
    List<ExcludedDisk> unmanaged = new ArrayList<>(machine.unmanaged());
    for (MachineDisk disk : machine.disks()) {
      if (connector.writers().serverOf(disk.found()) != null) {
        open.add(disk);
      } else {
        String source = disk.found().address() + ", which the server does not have open";
        unmanaged.add(new ExcludedDisk(disk.device(), source, true));
      }
    }
    return machine.with(state, open, unmanaged);
  }

  private Machine ofGone(RegisteredVm entry, VmGoneException gone) throws IOException {
    connector.catalog().requireComplete(entry.name());
    List<RecordedDisk> recorded = entry.recordedDisks();
    if (recorded.isEmpty()) {
      throw gone;
    }
    return reader.ofGone(
        entry, recorded.stream().map(disk -> resolveRecorded(entry.name(), disk)).toList());
  }

  /// An operation on the recorded disks would miss the guest's data.
  private void requireNoDrift(Machine machine) throws IOException {
    for (Drift drift : drifts(machine)) {
      if (drift.isDiverted() || !isLayer(drift.device().file())) {
        throw drift.refusal(machine.name());
      }
    }
  }

  /// The devices that have another file in place of a recorded disk.
  public List<Drift> drifts(Machine machine) throws IOException {
    return machine.outside().isEmpty()
        ? List.of()
        : connector.catalog().require(machine.name()).drifts(context).ofFiles(machine.devices());
  }

  /// An unrecognized file or export may be a disk in a pool that is not available to this caller.
  private void requireNoHiddenDisk(Machine machine) throws IOException {
    for (VmDisk file : machine.outside()) {
      connector.catalog().requirePools(machine.name());
      requireOutside(machine.name(), file);
    }
    for (ServedDisk export : machine.exports()) {
      if (machine.disk(export.device()).isEmpty() && !export.name().contains("@")) {
        connector.catalog().requirePools(machine.name());
        if (machine.isServed() && !machine.runs()) {
          // Reports that the disk was deleted or renamed.
          resolver.disk(DiskAddress.parse(export.name()));
        }
      }
    }
  }

  private static Machine requireDisks(Machine machine) {
    if (machine.disks().isEmpty()) {
      List<Path> outside = machine.outside().stream().map(VmDisk::file).toList();
      throw noneInPools(machine.name(), outside, machine.unmanaged());
    }
    return machine;
  }

  private static List<String> addresses(Machine machine) {
    return machine.found().stream().map(ResolvedDisk::address).toList();
  }

  /// Records whether a VM is reached through a server, after its definition has changed.
  public void updateAddress(String vm) throws IOException {
    Machine machine;
    try (VmSession guest = connector.hypervisor(vm)) {
      machine = reader.read(guest);
    } catch (VmException _) {
      // The VM's view reports why it is unreachable.
      return;
    }
    recordAddress(machine);
    if (machine.isServed() && !machine.exports().isEmpty()) {
      connector
          .catalog()
          .recordDisks(vm, machine.exports().stream().map(ServedDisk::name).toList());
    }
  }

  /// [VmLocator] records the hypervisor's part of the address.
  private void recordAddress(Machine machine) throws IOException {
    RegisteredVm entry = connector.catalog().require(machine.name());
    if ((entry.isServed() || machine.isServed()) && !entry.address().equals(machine.address())) {
      connector.catalog().setAddress(entry, machine.address());
    }
  }

  /// Records the disks of a VM that opens its files directly, for use while it is unreachable.
  /// Records nothing if a file may be a disk that cannot be recognized now: a missing file, or a
  /// layer of an unfinished operation.
  public void recordDisks(Machine machine) throws IOException {
    if (!machine.exports().isEmpty()
        && machine.writtenBy(MachineDisk.Writer.HYPERVISOR, machine.found()).isEmpty()) {
      return;
    }
    VmCatalog catalog = connector.catalog();
    catalog.publisher().joinByDisks(machine.name(), addresses(machine));
    List<VmDisk> outside = machine.outside();
    if (outside.isEmpty()
        || (catalog.unavailable(machine.name()) == null
            && drifts(machine).isEmpty()
            && outside.stream()
                .allMatch(each ->
                    Files.exists(each.file())
                        && !isLayer(each.file())
                        && !isRestoreOverlay(each.file())))) {
      recordDetachedDisks(machine);
      connector.catalog().recordDisks(machine.name(), addresses(machine));
    }
  }

  /// Rereads the disks of a VM from the catalog.
  public List<ResolvedDisk> found(Machine machine) {
    return machine.addresses().stream().map(resolver::disk).toList();
  }

  /// @param outside the known files of its disks
  public static RefusedException noneInPools(String vm, List<Path> outside) {
    return noneInPools(vm, outside, List.of());
  }

  private static RefusedException noneInPools(
      String vm, List<Path> outside, List<ExcludedDisk> excluded) {
    Optional<Path> image = outside.stream().filter(Files::isRegularFile).findFirst();
    return new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "VM '"
            + vm
            + "' has no disk in a pool"
            + (excluded.isEmpty() ? "" : ": " + Machine.labels(excluded)),
        image.isPresent()
            ? ("Under libvirt, run varve vm adopt DOMAIN --pool POOL. Otherwise shut it down and"
                    + " move its image into a pool: varve disk adopt POOL/%s %s")
                .formatted(vm, ShellWord.of(image.get()))
            : "Move its images into a pool with varve disk adopt or varve disk import. If varve"
                + " serve provides its disks, register it by them: varve vm add NAME"
                + " serve:SOCKET#POOL/DISK.");
  }

  /// Refuses a pool layer that is not the active layer of a disk. Ignoring it would snapshot only a
  /// part of the VM.
  public void requireOutside(String vm, VmDisk disk) {
    if (isRestoreOverlay(disk.file())) {
      throw new BusyException(
          ProblemCode.BUSY,
          "VM '%s' is being restored".formatted(vm),
          "Wait for the restore. If it was interrupted: varve vm restore --resume " + vm);
    }
    PoolRow pool = containingPool(disk);
    if (pool != null && String.valueOf(disk.file().getFileName()).contains(".TRANSIENT-")) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "%s of VM '%s' is transient, so it writes to an overlay of libvirt"
              .formatted(disk.device(), vm),
          "Shut the VM down first.");
    }
    if (pool != null) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "VM '%s' writes to %s, which is not the active layer of a disk in pool '%s'"
              .formatted(vm, disk.file(), pool.name()),
          "If it was started with an old path, shut it down and start it with the file that 'varve"
              + " disk path DISK' prints. To repair a libvirt definition: varve doctor "
              + pool.name()
              + " --fix");
    }
  }

  private boolean isRestoreOverlay(Path file) {
    return context.read(CatalogTx::pools).stream()
        .map(PoolDirectory::new)
        .anyMatch(pool ->
            pool.virtual() && file.startsWith(pool.root().resolve(PoolDirectory.RESTORING)));
  }

  /// The pool whose layer folder contains the file, or null.
  private @Nullable PoolRow containingPool(VmDisk disk) {
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (poolDir.virtual() && poolDir.folder().equals(disk.file().getParent())) {
        return pool;
      }
    }
    return null;
  }

  /// True for the file of a deleted disk that can be undeleted.
  public boolean isDeleted(VmDisk disk) throws IOException {
    return containingPool(disk) != null
        && LayerFiles.identity(disk.file())
            .filter(own -> own.role() == VarveIdentity.Role.DELETED && own.snapshotId() == null)
            .isPresent();
  }

  /// The recorded disks of a VM that still exist.
  public List<ResolvedDisk> recordedDisks(RegisteredVm vm) {
    List<ResolvedDisk> disks = new ArrayList<>();
    for (RecordedDisk disk : vm.recordedDisks()) {
      try {
        disks.add(resolveRecorded(vm.name(), disk));
      } catch (NotFoundException _) {
        // Deleted or renamed since, so it is no longer a disk of the VM.
      }
    }
    return disks;
  }

  /// @throws NotFoundException if it was deleted or renamed, even if another disk has its name now.
  ///   Otherwise the operation would cover only a part of the VM, or another VM's disk
  private ResolvedDisk resolveRecorded(String vm, RecordedDisk disk) {
    ResolvedDisk found = resolver.disk(DiskAddress.parse(disk.address()));
    if (disk.id() != null && !disk.id().equals(found.disk().id())) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "disk '%s' is not the one that VM '%s' had".formatted(disk.address(), vm),
          "Start the VM, so that Varve can query its disks.");
    }
    return found;
  }

  /// Returns the pool disk whose active layer is this file, or null.
  public @Nullable ResolvedDisk disk(VmDisk disk) throws IOException {
    return files.disk(disk.file());
  }
}

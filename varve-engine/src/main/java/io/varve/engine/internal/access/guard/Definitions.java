// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Ensures that stopped VMs can still start. It maintains two invariants: their stored definitions
/// and managed saves name the active layer of each disk and no backing file, and a disk does not
/// change while saved memory depends on it.
///
/// These methods fail if a VM that had one of the disks is unreachable, unless that disk is open
/// for writing, which means that its VM is running.
public final class Definitions {
  private final Context context;
  private final VmConnector connector;
  private final OwnFiles files;

  public Definitions(Context context, VmConnector connector) {
    this.context = context;
    this.connector = connector;
    this.files = new OwnFiles(context);
  }

  /// See [MigrationGuard#requireNotMigrating].
  public void requireNotMigrating(List<ResolvedDisk> disks) throws IOException {
    new MigrationGuard(context, connector).requireNotMigrating(disks);
  }

  /// See [MigrationGuard#requireNoPausedGuest].
  public void requireNoPausedGuest(List<ResolvedDisk> disks) throws IOException {
    if (!connector.view().vms().isEmpty()) {
      new MigrationGuard(context, connector).requireNoPausedGuest(idle(disks));
    }
  }

  public DriftGuard drift() {
    return new DriftGuard(context, connector);
  }

  private interface Visitor {
    void visit(VmSession vm) throws IOException;
  }

  /// Call before these disks get a new active layer.
  ///
  /// @throws BusyException if the definition of their VM could not be updated afterwards
  public void requireReachable(List<ResolvedDisk> disks) throws IOException {
    for (RegisteredVm entry :
        defined(
            connector.catalog().having(disks.stream().map(disk -> disk.disk().id()).toList()))) {
      List<ResolvedDisk> idle =
          idle(
              disks.stream()
                  .filter(disk -> disk.poolDir().virtual() && had(entry, List.of(disk)))
                  .toList());
      if (!idle.isEmpty()) {
        visit(entry, idle, vm -> vm.vm().references());
      }
    }
  }

  /// Call before the contents of these disks change.
  ///
  /// @throws RefusedException if a guest with a managed save has one of them, or one that `virsh
  ///   restore` would resume on it
  public void requireNotSaved(List<ResolvedDisk> disks) throws IOException {
    List<ResolvedDisk> idle = anyDefined() ? idle(disks) : List.of();
    for (ResolvedDisk disk : idle) {
      drift().requireNoOverlay(disk);
    }
    for (RegisteredVm entry : defined(connector.view().naming(idle))) {
      visit(
          entry,
          idle,
          vm -> {
            ManagedSave saved = vm.vm().managedSave();
            boolean inFile = saved == null && NextStartGuard.isSavedToFile(vm.vm());
            for (ResolvedDisk disk : idle) {
              if (saved != null && has(vm.vm(), disk)) {
                throw Machine.savedRefusal(vm.name(), saved, "disk '" + disk.address() + "'");
              }
              if (inFile && has(vm.vm(), disk)) {
                new NextStartGuard(context, connector).requireForChange(vm, disk);
              }
            }
          });
    }
  }

  /// Gives each stopped VM with one of these disks a new generation ID. Call before the disks are
  /// reverted: a crash can then cause a needless change of the ID, but never a missed one.
  public void renewGenerationIds(List<ResolvedDisk> disks) throws IOException {
    List<ResolvedDisk> idle = anyDefined() ? idle(disks) : List.of();
    for (RegisteredVm entry : defined(connector.view().naming(idle))) {
      if (!entry.isMirrored()) {
        visit(entry, idle, vm -> renewGenerationId(vm.vm(), idle));
      }
    }
  }

  private void renewGenerationId(RunningVm vm, List<ResolvedDisk> disks) throws IOException {
    StoredVm stored = vm.hasGenerationId() && vm.state() == VmState.OFF ? vm.stored() : null;
    for (ResolvedDisk disk : disks) {
      if (stored != null && has(vm, disk)) {
        stored.renewGenerationId();
        return;
      }
    }
  }

  private boolean has(RunningVm vm, ResolvedDisk disk) throws IOException {
    for (VmDisk each : vm.disks()) {
      LayerRow layer = files.layer(each.file());
      // A read-only device may have a snapshot, which does not change with the disk.
      if (layer != null
          && layer.disk().equals(disk.disk().id())
          && (each.writable() || layer.id().equals(disk.disk().activeLayer()))) {
        return true;
      }
    }
    for (ServedDisk each : vm.served()) {
      if ((each.name().equals(disk.address()) || each.name().equals(disk.disk().name()))
          && (connector.writers().homeServer() == null
              || connector.writers().serverOf(each) != null)) {
        return true;
      }
    }
    return false;
  }

  /// Points the VMs at the new active layers of the disks whose active layer was replaced.
  ///
  /// @param disks as they were before the operation
  /// @throws StoreException if a VM could not be updated; the others were
  public void follow(List<ResolvedDisk> disks) throws IOException {
    List<ResolvedDisk> moved = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      DiskRow now =
          disk.poolDir().virtual()
              ? context.read(tx -> tx.disk(disk.disk().id())).orElse(null)
              : null;
      if (now != null && !now.activeLayer().equals(disk.disk().activeLayer())) {
        moved.add(disk);
      }
    }
    followAll(moved);
  }

  /// Points the VMs at a disk's active layer, which another host may have replaced.
  ///
  /// @param before the last known state of the disk; null if there is none
  public void catchUp(ResolvedDisk disk, @Nullable ResolvedDisk before) throws IOException {
    followAll(List.of(before == null ? disk : before));
  }

  /// Points the stopped VMs of a disk from one of its layers to another, before the metadata
  /// records that. After a crash, nothing but the operation's intent could tell which disk a
  /// deleted layer belonged to. A failure is only a warning, because [#follow] repeats the update
  /// and reports it.
  public void replace(PoolDirectory poolDir, UUID disk, UUID from, UUID to) throws IOException {
    Path old = poolDir.file(PoolDirectory.fileName(from));
    Path next = poolDir.file(PoolDirectory.fileName(to));
    for (RegisteredVm entry :
        Files.exists(next) ? connector.catalog().having(List.of(disk)) : List.<RegisteredVm>of()) {
      try {
        if (entry.hasDefinition() || !entry.isServed()) {
          visit(
              entry,
              List.of(),
              vm -> {
                List<NewLayer> layers =
                    vm.vm().references().stream()
                        .map(DiskReference::disk)
                        .filter(device -> device.file().equals(old))
                        .map(device -> new NewLayer(device, next, to))
                        .distinct()
                        .toList();
                if (!layers.isEmpty()) {
                  vm.vm().moved(layers);
                }
              });
        }
      } catch (BusyException e) {
        context.warn("VM '" + entry.name() + "' is not updated yet", e);
      }
    }
  }

  private void followAll(List<ResolvedDisk> moved) throws IOException {
    List<RegisteredVm> entries = connector.view().naming(moved);
    List<ResolvedDisk> idle = entries.isEmpty() ? List.of() : idle(moved);
    List<String> failures = new ArrayList<>();
    for (RegisteredVm entry : entries) {
      try {
        if (mayNameFiles(entry, idle)) {
          visit(entry, idle, vm -> follow(vm.vm(), moved));
        }
      } catch (BusyException e) {
        failures.add(e.reason());
      }
    }
    if (!failures.isEmpty()) {
      throw new StoreException(
          ProblemCode.VM_REFUSED,
          "the operation is complete, but a VM still names the previous layer: "
              + String.join("; ", failures),
          "Before you start the VM, run: varve doctor %s --fix"
              .formatted(moved.getFirst().poolDir().row().name()));
    }
  }

  private void follow(RunningVm vm, List<ResolvedDisk> moved) throws IOException {
    Set<NewLayer> layers = new LinkedHashSet<>();
    for (DiskReference reference : vm.references()) {
      VmDisk device = reference.disk();
      LayerRow named = files.layer(device.file());
      for (ResolvedDisk disk : moved) {
        // The previous layer may have been deleted with its row.
        UUID previous = disk.disk().activeLayer();
        boolean wasActive =
            named == null
                ? device.file().equals(disk.poolDir().file(PoolDirectory.fileName(previous)))
                : named.id().equals(previous);
        LayerRow active = active(disk);
        // An earlier update was missed, so the VM still names an older layer. A managed save is not
        // updated then, because its memory may no longer match the disk.
        boolean missed =
            named != null
                && named.disk().equals(disk.disk().id())
                && !named.id().equals(active.id())
                && device.writable()
                && vm.managedSave() == null;
        if ((wasActive && !previous.equals(active.id())) || missed) {
          layers.add(new NewLayer(device, disk.poolDir().file(active), active.id()));
        }
      }
    }
    if (!layers.isEmpty()) {
      vm.moved(List.copyOf(layers));
    }
  }

  /// Removes the backing files of these disks from definitions, since merges delete them.
  public void dropBackingFiles(List<ResolvedDisk> disks) throws IOException {
    if (disks.stream().noneMatch(disk -> disk.poolDir().virtual()) || !anyDefined()) {
      return;
    }
    Set<UUID> families =
        disks.stream().map(disk -> disk.disk().family()).collect(Collectors.toSet());
    List<ResolvedDisk> idle = idle(disks);
    for (RegisteredVm entry : defined(connector.view().naming(disks))) {
      if (mayNameFiles(entry, idle)) {
        visit(entry, idle, vm -> dropBackingFiles(vm.vm(), families::contains));
      }
    }
  }

  /// Removes the backing files of all disks from the definitions of reachable VMs that have a
  /// managed save.
  ///
  /// @throws BusyException if one could not be updated; the others were
  public void repairManagedSaves() throws IOException {
    List<String> failures = new ArrayList<>();
    for (RegisteredVm entry : defined(connector.view().vms())) {
      try {
        if (!mayBeSaved(entry)) {
          continue;
        }
        visit(
            entry,
            List.of(),
            vm -> {
              if (vm.vm().managedSave() != null) {
                dropBackingFiles(vm.vm(), _ -> true);
              }
            });
      } catch (BusyException e) {
        failures.add(e.reason());
      }
    }
    if (!failures.isEmpty()) {
      throw new BusyException(ProblemCode.BUSY, String.join("; ", failures), "Run: varve doctor");
    }
  }

  private void dropBackingFiles(RunningVm vm, Predicate<UUID> families) throws IOException {
    Set<NewLayer> layers = new LinkedHashSet<>();
    for (DiskReference reference : vm.references()) {
      Path file = reference.disk().file();
      ResolvedDisk disk = reference.backingFiles().isEmpty() ? null : files.disk(file);
      if (disk != null && disk.poolDir().virtual() && families.test(disk.disk().family())) {
        layers.add(new NewLayer(reference.disk(), file, disk.disk().activeLayer()));
      }
    }
    if (!layers.isEmpty()) {
      vm.moved(List.copyOf(layers));
    }
  }

  /// A VM with served disks names layer files only if it also has disks that are not served.
  private static boolean mayNameFiles(RegisteredVm entry, List<ResolvedDisk> idle) {
    return !entry.isServed() || (entry.hasDefinition() && !idle.isEmpty());
  }

  private static List<RegisteredVm> defined(List<RegisteredVm> vms) {
    return vms.stream().filter(RegisteredVm::hasDefinition).toList();
  }

  private boolean anyDefined() throws IOException {
    return connector.view().vms().stream().anyMatch(RegisteredVm::hasDefinition);
  }

  private boolean mayBeSaved(RegisteredVm vm) throws IOException {
    try {
      return connector.view().of(vm).description().managedSave() != null;
    } catch (VmException _) {
      // The visit decides whether the failure matters.
      return true;
    }
  }

  private boolean had(RegisteredVm entry, List<ResolvedDisk> disks) {
    return disks.stream().anyMatch(disk -> connector.catalog().had(entry, disk.disk().id()));
  }

  /// @param idle an unreachable VM is an error if it had one of these disks
  private void visit(RegisteredVm entry, List<ResolvedDisk> idle, Visitor visitor)
      throws IOException {
    if (connector.catalog().find(entry.name()).isEmpty()) {
      // It was removed during this command.
      return;
    }
    boolean reached = false;
    try (VmSession vm = connector.hypervisor(entry.name())) {
      reached = true;
      visitor.visit(vm);
    } catch (VmGoneException _) {
      // It has no definition.
    } catch (VmException e) {
      if (entry.hasDefinition() && (reached || had(entry, idle))) {
        throw new BusyException(
            ProblemCode.BUSY,
            "cannot check or update the definition of VM '%s': %s"
                .formatted(entry.name(), e.getMessage()),
            (e.cure() + " If the VM no longer exists: varve vm remove " + entry.name()).strip(),
            e);
      }
    }
  }

  /// Returns the disks that no process has open for writing.
  private List<ResolvedDisk> idle(List<ResolvedDisk> disks) throws IOException {
    List<ResolvedDisk> idle = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      Path file =
          context
              .read(tx -> tx.disk(disk.disk().id()).flatMap(now -> tx.layer(now.activeLayer())))
              .map(disk.poolDir()::file)
              .orElse(null);
      if (file == null || !Files.exists(file) || !ImageUse.of(file).written()) {
        idle.add(disk);
      }
    }
    return idle;
  }

  private LayerRow active(ResolvedDisk disk) {
    return Layers.active(
        context, context.read(tx -> tx.disk(disk.disk().id())).orElse(disk.disk()));
  }
}

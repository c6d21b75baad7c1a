// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.DefinedVm;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// What the hypervisors have reported about the registered VMs during this command (ADR 59).
///
/// A VM is read when it is first needed, and again after an operation has connected to it or one of
/// its disks has a new active layer. The view serves listings, and selects the VMs that an
/// operation visits. The operation then reads them again. Thread-safe.
public final class HostView {

  /// A VM as its hypervisor reported it. See [RunningVm] for the other components.
  ///
  /// @param disks the pool disks whose active layers it has as files, by device
  /// @param lacksSharedMemory it has a vhost-user disk that cannot work
  public record Observation(
      Survey survey,
      Map<VmDisk, ResolvedDisk> disks,
      String program,
      boolean lacksSharedMemory,
      int safeLayers,
      int mostLayers) {
    public VmDescription description() {
      return survey.description();
    }
  }

  /// A change removes the slot, which also discards a read in progress.
  private static final class Slot {
    private volatile @Nullable Observation observation;
  }

  private record Slots(Map<String, Slot> byName) {}

  private final Context context;
  private final VmConnector connector;
  private final OwnFiles files;
  private final StoredDefinitions definitions;

  HostView(Context context, VmConnector connector) {
    this.context = context;
    this.connector = connector;
    this.files = new OwnFiles(context);
    this.definitions = new StoredDefinitions(context);
  }

  private Map<String, Slot> slots() {
    return context.cache().get(Slots.class, () -> new Slots(new ConcurrentHashMap<>())).byName;
  }

  private Slot slot(RegisteredVm vm) {
    return slots().computeIfAbsent(vm.name(), _ -> new Slot());
  }

  public void invalidate(String vm) {
    slots().remove(vm);
    definitions.invalidate(vm);
  }

  /// The connected VMs, by name.
  public List<RegisteredVm> vms() throws IOException {
    return connector.catalog().cached();
  }

  /// Returns what the view has, or reads the VM. A failure is not cached.
  public Observation of(RegisteredVm vm) throws IOException {
    Observation known = cached(vm);
    return known == null ? read(vm) : known;
  }

  /// Null if the VM has not been read, or has changed since.
  public @Nullable Observation cached(RegisteredVm vm) {
    Observation known = slot(vm).observation;
    return known != null
            && context.read(tx ->
                known.disks.values().stream()
                    .map(ResolvedDisk::disk)
                    .allMatch(disk -> tx.disk(disk.id()).filter(disk::equals).isPresent()))
        ? known
        : null;
  }

  /// The survey of a VM if it is [#cached].
  public Optional<Survey> survey(RegisteredVm vm) {
    return Optional.ofNullable(cached(vm)).map(Observation::survey);
  }

  /// Reads a VM now. Writes nothing.
  public Observation read(RegisteredVm vm) throws IOException {
    invalidate(vm.name());
    Slot slot = slot(vm);
    try (VmSession guest = connector.hypervisor(vm)) {
      Survey survey = guest.vm().survey();
      VmDescription description = survey.description();
      Map<VmDisk, ResolvedDisk> disks = new LinkedHashMap<>();
      boolean switching = false;
      for (VmDisk device : description.disks()) {
        ResolvedDisk disk = files.disk(device.file());
        if (disk != null) {
          disks.put(device, disk);
        } else {
          switching |= device.writable() && PoolDirectory.layerOf(device.file()).isPresent();
        }
      }
      Observation observation =
          new Observation(
              survey,
              disks,
              guest.vm().program(),
              description.served().stream().anyMatch(ServedDisk::isVhost)
                  && !guest.vm().sharesMemory(),
              guest.vm().safeLayers(),
              guest.vm().mostLayers());
      // During another process's snapshot, no row would show when the observation is outdated.
      slot.observation = switching ? null : observation;
      return observation;
    }
  }

  /// The VMs whose stored definition or managed save names a layer of one of these disks, also as a
  /// backing file, or gets one from a server. Adds the VMs that are recorded with one of the disks,
  /// and those that cannot be read.
  ///
  /// @param disks if their active layers have been deleted, those are recognized by their paths
  public List<RegisteredVm> naming(List<ResolvedDisk> disks) throws IOException {
    if (disks.isEmpty()) {
      return List.of();
    }
    Set<Object> wanted = new HashSet<>();
    for (ResolvedDisk disk : disks) {
      wanted.addAll(List.of(disk.disk().id(), disk.address(), disk.disk().name()));
      wanted.add(disk.poolDir().file(PoolDirectory.fileName(disk.disk().activeLayer())));
    }
    Set<String> recorded = new HashSet<>();
    connector
        .catalog()
        .having(disks.stream().map(disk -> disk.disk().id()).toList())
        .forEach(vm -> recorded.add(vm.name()));
    List<RegisteredVm> vms = vms();
    definitions.readMissingDefinitions(
        vms.stream()
            .filter(vm -> !recorded.contains(vm.name()) && slot(vm).observation == null)
            .toList());
    List<RegisteredVm> selected = new ArrayList<>();
    for (RegisteredVm vm : vms) {
      try {
        if (recorded.contains(vm.name())
            || (vm.hasDefinition() && !Collections.disjoint(wanted, named(vm)))) {
          selected.add(vm);
        }
      } catch (VmException _) {
        // The caller gets the same failure, and decides whether it matters.
        selected.add(vm);
      }
    }
    return selected;
  }

  private Set<Object> named(RegisteredVm vm) throws IOException {
    StoredDefinitions.Slot slot = definitions.of(vm);
    Set<Object> named = slot.named;
    if (named != null) {
      return named;
    }
    DefinedVm defined = slot.defined;
    List<DiskReference> references;
    List<ServedDisk> served;
    if (defined == null) {
      VmDescription description = of(vm).description();
      references = description.references();
      served = description.served();
    } else {
      references = defined.references();
      served = defined.served();
    }
    named = new HashSet<>(served.stream().map(ServedDisk::name).toList());
    for (DiskReference reference : references) {
      add(reference.disk().file(), named);
      for (Path backing : reference.backingFiles()) {
        add(backing, named);
      }
    }
    slot.named = named;
    return named;
  }

  private void add(Path file, Set<Object> named) throws IOException {
    named.add(file);
    LayerRow layer = files.layer(file);
    if (layer != null) {
      named.add(layer.disk());
    }
  }
}

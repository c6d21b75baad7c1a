// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.access.machine.MachineDisk.Writer;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.ExcludedDisk.Kind;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.StoredExclusions;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// Builds a [Machine] from what its hypervisor reports. It writes nothing.
record MachineReader(Context context, VmConnector connector, ServedFiles servedFiles) {
  /// @param guest connected to the hypervisor, or to the server if the VM's hypervisor is unknown
  Machine read(VmSession guest) throws IOException {
    return read(connector.catalog().require(guest.name()), guest.vm().describe());
  }

  Machine read(RegisteredVm entry, VmDescription vm) throws IOException {
    if (entry.isMirrored()) {
      return mirrored(entry, vm);
    }
    VmState state = vm.state();
    List<VmDisk> files = vm.disks();
    List<ServedDisk> served = vm.served();
    List<VmDisk> devices = new ArrayList<>(files);
    List<MachineDisk> disks = new ArrayList<>();
    List<ExcludedDisk> unmanaged = new ArrayList<>();
    Writer writer = entry.hasHypervisor() ? Writer.HYPERVISOR : Writer.SERVER;
    boolean opensLayers = false;
    for (VmDisk file : files) {
      ResolvedDisk found = new OwnFiles(context).disk(file.file());
      opensLayers |= found != null || (file.writable() && isLayer(file.file()));
      if (found == null) {
        unmanaged.add(unmanaged(file));
      } else {
        disks.add(new MachineDisk(file.device(), found, writer));
      }
    }
    List<ServedDisk> exports = new ArrayList<>();
    for (ServedDisk export : served) {
      boolean ours = isFromItsServer(entry, export) || servedFiles.isOurs(export);
      ResolvedDisk found = ours ? servedFiles.named(export) : null;
      if (ours) {
        exports.add(export);
      }
      if (found == null) {
        // A snapshot is served read-only.
        boolean writable = !ours || !export.name().contains("@");
        unmanaged.add(new ExcludedDisk(export.device(), export.source(), writable));
      } else {
        Path layer = found.poolDir().file(Layers.active(context, found.disk()));
        devices.add(new VmDisk(export.device(), layer, export.writable()));
        disks.add(new MachineDisk(export.device(), found, Writer.SERVER));
      }
    }
    for (NonFileDisk disk : vm.nonFileDisks()) {
      unmanaged.add(disk.excluded());
    }
    if (state != VmState.OFF) {
      unmanaged.addAll(pending(vm, files, served));
    }
    Set<String> excluded = excludedDevices(entry, vm, unmanaged);
    unmanaged.replaceAll(disk ->
        excluded.contains(disk.device())
            ? disk.withKind(Kind.EXCLUDED)
            : vm.noSnapshot().contains(disk.device()) ? disk.withKind(Kind.MARKED) : disk);
    return new Machine(
        entry.name(),
        entry.vmId(),
        address(entry, vm, opensLayers ? List.of() : exports, files.isEmpty()),
        state,
        vm.managedSave(),
        vm.defined(),
        List.copyOf(disks),
        List.copyOf(unmanaged),
        List.copyOf(devices),
        List.copyOf(exports),
        withMarked(excluded, vm));
  }

  /// The devices whose disks the stored exclusions have.
  private Set<String> excludedDevices(
      RegisteredVm entry, VmDescription vm, List<ExcludedDisk> unmanaged) throws IOException {
    UUID id = entry.vmId();
    if (id == null || unmanaged.stream().noneMatch(ExcludedDisk::writable)) {
      return Set.of();
    }
    Map<String, String> sources = new HashMap<>();
    unmanaged.forEach(disk -> sources.put(disk.device(), disk.source()));
    vm.disks().forEach(disk -> sources.replace(disk.device(), disk.file().toString()));
    List<Mirrors.Exclusion> stored = new StoredExclusions(context.config().home(), id).read();
    sources
        .entrySet()
        .removeIf(disk ->
            stored.stream().noneMatch(each -> each.matches(disk.getKey(), disk.getValue())));
    return sources.keySet();
  }

  private static Set<String> withMarked(Set<String> excluded, VmDescription vm) {
    Set<String> all = new HashSet<>(excluded);
    all.addAll(vm.noSnapshot());
    return Set.copyOf(all);
  }

  /// The disks of this VM are the mirrors of its last pull, whichever devices it has now.
  private Machine mirrored(RegisteredVm entry, VmDescription vm) throws IOException {
    connector.catalog().requirePools(entry.name());
    Map<String, ResolvedDisk> mirrors = new VmMembership(context).mirrors(entry);
    Map<String, String> sources = new HashMap<>();
    vm.disks().forEach(each -> sources.put(each.device(), each.file().toString()));
    vm.served().forEach(each -> sources.put(each.device(), each.source()));
    vm.nonFileDisks().forEach(each -> sources.put(each.device(), each.source()));
    Mirrors.Settings settings = Objects.requireNonNull(entry.mirrors());
    sources.entrySet().removeIf(each -> !settings.excludes(each.getKey(), each.getValue()));
    Set<String> excluded = sources.keySet();
    List<VmDisk> devices = new ArrayList<>(vm.disks());
    devices.removeIf(each -> excluded.contains(each.device()));
    List<MachineDisk> disks = new ArrayList<>();
    mirrors.forEach((device, mirror) -> {
      disks.add(new MachineDisk(device, mirror, Writer.HYPERVISOR));
      if (devices.stream().noneMatch(each -> each.device().equals(device))) {
        devices.add(
            new VmDisk(device, mirror.poolDir().file(Layers.active(context, mirror.disk())), true));
      }
    });
    List<ExcludedDisk> others = new ArrayList<>();
    vm.disks().forEach(each -> others.add(unmanaged(each)));
    vm.served()
        .forEach(
            each -> others.add(new ExcludedDisk(each.device(), each.source(), each.writable())));
    vm.nonFileDisks().forEach(each -> others.add(each.excluded()));
    others.removeIf(each -> mirrors.containsKey(each.device()));
    others.replaceAll(each ->
        excluded.contains(each.device())
            ? new ExcludedDisk(each.device(), Mirrors.EXCLUDED, each.writable())
                .withKind(Kind.EXCLUDED)
            : each);
    return new Machine(
        entry.name(),
        entry.vmId(),
        address(entry, vm, List.of(), false),
        vm.state(),
        vm.managedSave(),
        vm.defined(),
        List.copyOf(disks),
        List.copyOf(others),
        List.copyOf(devices),
        List.of(),
        withMarked(excluded, vm));
  }

  /// Builds a VM that is off and has no stored definition from its recorded disks.
  Machine ofGone(RegisteredVm entry, List<ResolvedDisk> recorded) {
    return new Machine(
        entry.name(),
        entry.vmId(),
        entry.address(),
        VmState.OFF,
        null,
        false,
        withoutDevices(entry, recorded),
        List.of(),
        List.of(),
        List.of());
  }

  List<MachineDisk> withoutDevices(RegisteredVm entry, List<ResolvedDisk> disks) {
    return disks.stream()
        .map(disk -> {
          boolean served = entry.isServed() || connector.writers().serverOf(disk) != null;
          return new MachineDisk("", disk, served ? Writer.SERVER : Writer.HYPERVISOR);
        })
        .toList();
  }

  /// True if a file is in the layer folder of a pool.
  boolean isLayer(Path file) {
    return context.read(CatalogTx::pools).stream()
        .map(PoolDirectory::new)
        .anyMatch(poolDir -> poolDir.virtual() && file.startsWith(poolDir.folder()));
  }

  private static boolean isFromItsServer(RegisteredVm entry, ServedDisk export) {
    return entry.isServed() && ServerAddress.serves(entry.address(), export);
  }

  /// Returns the VM's address, with its current name in the hypervisor and the server of these
  /// exports. A VM that reports no disks at all keeps its recorded server.
  private String address(
      RegisteredVm entry, VmDescription vm, List<ServedDisk> exports, boolean noFiles)
      throws IOException {
    VmIdentity identity = entry.hasDefinition() ? vm.identity() : null;
    String guest =
        identity == null
            ? entry.guestAddress()
            : VmConnector.addressBeside(entry.guestAddress(), identity.name());
    for (ServedDisk export : exports) {
      String server =
          isFromItsServer(entry, export)
              ? ServerAddress.server(entry.address())
              : connector.writers().serverOf(export);
      if (server != null) {
        return new GuestAddress(server, guest).toString();
      }
    }
    GuestAddress recorded = noFiles ? GuestAddress.parse(entry.address()) : null;
    return recorded == null ? guest : new GuestAddress(recorded.server(), guest).toString();
  }

  private static ExcludedDisk unmanaged(VmDisk disk) {
    String kind =
        Files.exists(disk.file()) && !Files.isRegularFile(disk.file()) ? "block device " : "file ";
    return new ExcludedDisk(disk.device(), kind + disk.file(), disk.writable());
  }

  /// The disks that a running VM gets only at its next start.
  private static List<ExcludedDisk> pending(
      VmDescription vm, List<VmDisk> open, List<ServedDisk> served) {
    Set<String> devices = new HashSet<>();
    open.forEach(disk -> devices.add(disk.device()));
    served.forEach(disk -> devices.add(disk.device()));
    List<ExcludedDisk> pending = new ArrayList<>(PendingDevices.of(vm, devices));
    vm.references().stream()
        .filter(each -> !each.saved())
        .map(DiskReference::disk)
        .filter(disk -> !devices.contains(disk.device()))
        .filter(disk -> open.stream().noneMatch(each -> each.file().equals(disk.file())))
        .map(disk ->
            new ExcludedDisk(
                disk.device(),
                "file " + disk.file() + ", attached at the next start",
                disk.writable(),
                false))
        .forEach(pending::add);
    return pending;
  }
}

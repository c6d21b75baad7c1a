// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.InPlaceDriver;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.engine.view.Inspection.VmFault.Kind;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmNetwork;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Checks from the host view that each VM exists, and would start on its own disks.
final class VmInspector {
  private final Context context;
  private final VmConnector connector;
  private final boolean reread;
  private final OwnFiles files;
  private final Set<VmFault> faults = new LinkedHashSet<>();

  /// By the address of a hypervisor or server, each of which is asked once.
  private final Map<String, Optional<VmException>> failures = new HashMap<>();

  private final Set<String> hookChecked = new HashSet<>();
  private final Set<String> storageChecked = new HashSet<>();

  /// By the address of a hypervisor, and a network.
  private final Map<List<Object>, Optional<VmNetwork.Fault>> networks = new HashMap<>();

  /// @param reread ignore what the host view has cached
  VmInspector(Context context, VmConnector connector, boolean reread) {
    this.context = context;
    this.connector = connector;
    this.reread = reread;
    this.files = new OwnFiles(context);
  }

  List<VmFault> inspect(List<VmView> views) throws IOException {
    Map<String, RegisteredVm> registered = new HashMap<>();
    connector.view().vms().forEach(vm -> registered.put(vm.name(), vm));
    for (VmView view : views) {
      RegisteredVm vm = registered.get(view.name());
      if (vm != null && !vm.isDamaged()) {
        inspect(vm, view);
      }
    }
    return List.copyOf(faults);
  }

  private void inspect(RegisteredVm vm, VmView view) throws IOException {
    if (vm.isServed() && !vm.hasHypervisor()) {
      String server = connector.writerOf(vm.name());
      server(vm, server, DiskWriters.nbdSocket(server));
    } else if (view.status() == VmStatus.UNREACHABLE) {
      if (vm.hasDefinition()) {
        hypervisor(vm);
      }
    } else {
      try {
        inspect(vm, reread ? connector.view().read(vm) : connector.view().of(vm));
      } catch (VmGoneException e) {
        // A plain QEMU is merely off.
        if (vm.hasDefinition()) {
          add(vm, Kind.NO_DEFINITION, String.valueOf(e.getMessage()), "", "");
        }
      }
    }
  }

  private void inspect(RegisteredVm vm, HostView.Observation seen) throws IOException {
    for (VmNetwork network : seen.description().networks()) {
      network(vm, network);
    }
    withheld(vm, seen.description().withheld());
    if (vm.isMirrored()) {
      // Its definition and its disks belong to another tool.
      formerDisks(vm, Set.of());
      lostImages(vm, seen.description());
      return;
    }
    VmDescription description = seen.description();
    Map<String, ResolvedDisk> attached = new TreeMap<>();
    seen.disks().forEach((device, disk) -> attached.put(device.device(), disk));
    ServedFiles served = new ServedFiles(context, new Resolver(context), connector);
    for (ServedDisk export : description.served()) {
      ResolvedDisk disk = served.find(export);
      if (disk != null) {
        attached.put(export.device(), disk);
        server(vm, connector.writers().serverOf(export), export.nbdSocket());
      }
    }
    Set<UUID> ids = new HashSet<>();
    attached.values().forEach(disk -> ids.add(disk.disk().id()));
    vm.recordedDisks().stream().map(RecordedDisk::id).filter(Objects::nonNull).forEach(ids::add);
    List<DiskRow> disks =
        context.read(tx -> ids.stream().flatMap(id -> tx.disk(id).stream()).toList());
    if (context.read(
        tx -> disks.stream().anyMatch(disk -> !tx.intents(disk.pool(), disk.family()).isEmpty()))) {
      return;
    }
    if (vm.hasDefinition() && storageChecked.add(hypervisorOf(vm))) {
      faults.addAll(new DriftInspector(context, connector, vm).storagePools());
    }
    List<VmFault> drift = new DriftInspector(context, connector, vm).inspect(seen.survey());
    if (faults.addAll(drift)) {
      return;
    }
    if (description.state() != VmState.OFF) {
      live(vm, description);
      if (description.defined()) {
        stored(vm, description, attached, served);
      }
    }
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      if (vm.hasDefinition() && disks.stream().anyMatch(disk -> disk.pool().equals(pool.id()))) {
        doctor(vm, seen, new PoolDirectory(pool));
      }
    }
    sources(vm, description);
    if (description.state() == VmState.OFF && !context.rows().isRestricted()) {
      disks.stream()
          .filter(disk ->
              attached.values().stream().noneMatch(each -> each.disk().id().equals(disk.id())))
          .forEach(disk -> detached(vm, seen, disk));
    }
    formerDisks(vm, ids);
    for (VmFirmware.Missing lost : VmFirmware.deleted(connector, vm.name())) {
      add(
          vm,
          Kind.FIRMWARE_LOST,
          "it has lost its %s: %s".formatted(lost.kind().label(), lost.reason()),
          lost.cure(),
          "");
    }
  }

  private void withheld(RegisteredVm vm, List<VmCloneChange> changes) throws IOException {
    if (changes.isEmpty() || connector.catalog().unavailable(vm.name()) != null) {
      return;
    }
    List<VmCloneChange.Withheld> items =
        changes.stream().map(VmCloneChange::withheld).filter(Objects::nonNull).toList();
    add(
        vm,
        items.stream().allMatch(item -> item.effect() == VmCloneChange.Effect.MINOR)
            ? Kind.MINOR_ITEMS_WITHHELD
            : Kind.ITEMS_WITHHELD,
        "its restore has withheld %s%s"
            .formatted(
                changes.stream().map(VmCloneChange::item).collect(Collectors.joining("; ")),
                changes.stream().anyMatch(VmCloneChange::withholdsProtection)
                    ? ", so it lacks a protection, and Varve does not start it"
                    : ""),
        items.stream()
            .map(VmCloneChange.Withheld::cure)
            .filter(cure -> !cure.isEmpty())
            .findFirst()
            .orElse(""),
        items.stream().anyMatch(VmCloneChange.Withheld::applicable) ? VmFault.APPLICABLE : "");
  }

  private void network(RegisteredVm vm, VmNetwork network) throws VmException {
    List<Object> key = List.of(hypervisorOf(vm), network);
    Optional<VmNetwork.Fault> known = networks.get(key);
    if (known == null) {
      known = VmConnector.networkFault(vm.guestAddress(), network);
      networks.put(key, known);
    }
    known.ifPresent(fault ->
        add(
            vm,
            fault.inactive() ? Kind.NETWORK_INACTIVE : Kind.NETWORK_MISSING,
            fault.problem() + ", so the VM would not start",
            fault.inactive()
                ? fault.cure()
                : fault.cure() + " Or connect the VM to another network with virsh edit.",
            ""));
  }

  /// An unfinished restore is reported instead.
  private void lostImages(RegisteredVm vm, VmDescription description) throws IOException {
    if (connector.catalog().unavailable(vm.name()) != null) {
      return;
    }
    Map<String, ResolvedDisk> mirrors = new VmMembership(context).mirrors(vm);
    for (VmDisk device : description.disks()) {
      ResolvedDisk mirror = mirrors.get(device.device());
      boolean missing = Files.notExists(device.file());
      if (mirror != null
          && device.writable()
          && (missing || lacksHeader(device.file(), description))
          && RestoreRow.problem(context, mirror.disk()) == null) {
        LayerRow active = Layers.active(context, mirror.disk());
        String snapshot =
            context.read(tx ->
                Layers.chain(tx, active).stream()
                    .flatMap(layer -> tx.snapshotOfLayer(layer.id()).stream())
                    .findFirst()
                    .map(SnapshotRow::name)
                    .orElse(""));
        add(
            vm,
            Kind.IMAGE_LOST,
            "the image of %s %s: %s"
                .formatted(
                    device.device(), missing ? "is missing" : "has no qcow2 header", device.file()),
            missing
                ? "If its storage is not mounted, mount it."
                : "If it has another format, correct its driver's type with virsh edit.",
            snapshot);
        return;
      }
    }
  }

  /// False also for a file that only QEMU may read.
  private static boolean lacksHeader(Path file, VmDescription description) throws IOException {
    if (description.references().stream()
            .noneMatch(each -> each.disk().file().equals(file) && each.format().equals("qcow2"))
        || !Files.isRegularFile(file)
        || !Files.isReadable(file)) {
      return false;
    }
    try (InputStream in = Files.newInputStream(file)) {
      return !Arrays.equals(in.readNBytes(4), new byte[] {'Q', 'F', 'I', (byte) 0xfb});
    }
  }

  private void sources(RegisteredVm vm, VmDescription description) throws IOException {
    for (DiskReference reference : description.references()) {
      VmDisk device = reference.disk();
      if (!reference.format().equals("qcow2") && files.layer(device.file()) != null) {
        add(
            vm,
            Kind.WRONG_DEFINITION,
            "%s is defined as %s, so the guest would overwrite the image's metadata"
                .formatted(device.device(), reference.format()),
            "With virsh edit, set its driver's type to qcow2.",
            "");
      } else if (!device.writable() && !reference.optional() && Files.notExists(device.file())) {
        add(
            vm,
            Kind.MEDIUM_MISSING,
            "the file of %s is missing, so the VM would not start".formatted(device.device()),
            "Copy the file back, or remove it from the definition with virsh edit.",
            device.device());
      }
    }
  }

  /// A recorded disk has left the definition.
  private void detached(RegisteredVm vm, HostView.Observation seen, DiskRow disk) {
    String instead =
        seen.description().disks().stream()
            .filter(device -> device.writable() && !seen.disks().containsKey(device))
            .findFirst()
            .map(device -> ", and names " + device.file())
            .orElse("");
    String pool = context.read(tx -> tx.pool(disk.pool())).orElseThrow().name();
    detached(vm, pool + "/" + disk.name(), instead);
  }

  /// The disks that the VM has been recorded without.
  ///
  /// @param present the ids of those that it has now
  private void formerDisks(RegisteredVm vm, Set<UUID> present) throws IOException {
    new VmMembership(context)
        .detached(vm.name())
        .forEach((id, address) -> {
          if (!present.contains(id)) {
            detached(vm, address, "");
          }
        });
  }

  private void detached(RegisteredVm vm, String disk, String instead) {
    add(
        vm,
        Kind.DISK_DETACHED,
        vm.isMirrored()
            ? "it no longer has " + InPlaceDriver.of(vm).describeDisk(disk)
            : "its definition lacks its disk " + disk + instead,
        vm.isMirrored()
            ? "Attach the disk again, and take a snapshot."
            : "With virsh edit, attach the file that 'varve disk path %s' prints.".formatted(disk),
        disk);
  }

  private void live(RegisteredVm vm, VmDescription description) throws IOException {
    for (VmDisk device : description.disks()) {
      LayerRow layer = device.writable() ? files.layer(device.file()) : null;
      if (layer != null && layer.role() != NodeRole.ACTIVE) {
        add(
            vm,
            Kind.WRONG_DEFINITION,
            "%s writes to a frozen layer, which changes the snapshots that are based on it"
                .formatted(device.device()),
            "Shut it down, and then run: varve doctor",
            "");
      }
    }
  }

  private void stored(
      RegisteredVm vm,
      VmDescription description,
      Map<String, ResolvedDisk> attached,
      ServedFiles served)
      throws IOException {
    Set<UUID> named = new HashSet<>();
    for (DiskReference reference : description.references()) {
      Optional.ofNullable(files.layer(reference.disk().file()))
          .ifPresent(layer -> named.add(layer.disk()));
    }
    for (ServedDisk export : description.storedDevices().served()) {
      Optional.ofNullable(served.find(export)).ifPresent(disk -> named.add(disk.disk().id()));
    }
    Set<String> devices = new HashSet<>();
    description.references().forEach(each -> devices.add(each.disk().device()));
    description.storedDevices().served().forEach(each -> devices.add(each.device()));
    attached.forEach((device, disk) -> {
      if (!named.contains(disk.disk().id())) {
        add(
            vm,
            Kind.DEFINITIONS_DIFFER,
            "its stored definition lacks %s (%s), so it would restart without that disk"
                .formatted(disk.address(), device),
            "With virsh edit, give %s the source that 'virsh dumpxml' shows. If the change is intended, restart the VM."
                .formatted(device),
            devices.contains(device) ? "" : device);
      }
    });
  }

  private void doctor(RegisteredVm vm, HostView.Observation seen, PoolDirectory poolDir)
      throws IOException {
    VmDescription description = seen.description();
    Findings found = new Findings(false);
    VmDoctor doctor = new VmDoctor(context, new Resolver(context), connector, poolDir, found);
    doctor.checkDefinition(
        vm, description.references(), description.managedSave(), description.served());
    boolean hook =
        poolDir.virtual() && !seen.disks().isEmpty() && hookChecked.add(hypervisorOf(vm));
    if (hook || ClusterRow.isShared(context, poolDir)) {
      try (VmSession session = connector.hypervisor(vm)) {
        if (hook) {
          doctor.checkHook(session.vm());
        }
        doctor.checkAutostart(vm, session.vm());
      }
    }
    for (DoctorReport.Ailment each : found.all()) {
      ServedDisk unattached = doctor.unattached.get(each);
      if (unattached != null) {
        add(vm, Kind.NOT_ATTACHED, each.problem(), "", unattached.name());
      } else if (each.repair() != null) {
        add(vm, Kind.OUTDATED_DEFINITION, each.problem(), "", poolDir.row().name());
      } else {
        add(
            vm,
            each.kind() == DoctorReport.Kind.VM_DEFINITION
                ? Kind.WRONG_DEFINITION
                : Kind.START_HAZARD,
            each.problem(),
            each.cure(),
            "");
      }
    }
  }

  private static String hypervisorOf(RegisteredVm vm) {
    return VmConnector.addressBeside(vm.guestAddress(), "*");
  }

  private void hypervisor(RegisteredVm vm) {
    String address = hypervisorOf(vm);
    failure(address, () -> VmConnector.identities(address))
        .ifPresent(e ->
            add(
                vm,
                Kind.HYPERVISOR_UNREACHABLE,
                String.valueOf(e.getMessage()),
                e.cure(),
                address));
  }

  /// @param address null if no server has announced one
  private void server(RegisteredVm vm, @Nullable String address, Path socket) {
    if (address == null
        || failure(address, () -> connector.writers().connect(address).status()).isPresent()) {
      String folder = String.valueOf(socket.getParent());
      add(vm, Kind.SERVER_DOWN, "varve serve does not answer in " + folder, "", folder);
    }
  }

  private interface Probe {
    void run() throws VmException;
  }

  private Optional<VmException> failure(String address, Probe probe) {
    return failures.computeIfAbsent(
        address,
        _ -> {
          try {
            probe.run();
            return Optional.empty();
          } catch (VmException e) {
            return Optional.of(e);
          }
        });
  }

  private void add(RegisteredVm vm, Kind kind, String problem, String cure, String target) {
    faults.add(new VmFault(vm.name(), kind, problem, cure, target));
  }
}

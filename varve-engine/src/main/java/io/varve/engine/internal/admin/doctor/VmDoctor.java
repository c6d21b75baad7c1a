// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.tree.DevicePools;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.StartHazard;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checks that registered VMs will start on the active layers of a pool's disks.
final class VmDoctor {
  private final Context context;
  private final Resolver resolver;
  private final VmConnector connector;
  private final PoolDirectory poolDir;
  private final Findings found;
  private final OwnFiles files;

  /// The served disks that were reported as not attached.
  final Map<DoctorReport.Ailment, ServedDisk> unattached = new HashMap<>();

  VmDoctor(
      Context context,
      Resolver resolver,
      VmConnector connector,
      PoolDirectory poolDir,
      Findings found) {
    this.context = context;
    this.resolver = resolver;
    this.connector = connector;
    this.poolDir = poolDir;
    this.found = found;
    this.files = new OwnFiles(context);
  }

  void run() throws IOException {
    for (RegisteredVm entry : connector.catalog().all()) {
      if (!entry.hasDefinition()) {
        checkRecordedDisks(entry);
        continue;
      }
      try (VmSession session = connector.hypervisor(entry.name())) {
        List<DiskReference> references = session.vm().references();
        List<ServedDisk> served = session.vm().served();
        checkDefinition(entry, references, session.vm().managedSave(), served);
        boolean writesLayer = writesLayer(references);
        if (writesLayer) {
          checkHook(session.vm());
        }
        if (writesLayer || served.stream().anyMatch(this::isInPool)) {
          checkAutostart(entry, session.vm());
        }
      } catch (VmGoneException _) {
        // It has no definition.
      } catch (VmException e) {
        if (hadDiskHere(entry)) {
          found.report(
              Kind.VM_DEFINITION,
              null,
              "cannot check the definition of VM '%s': %s".formatted(entry.name(), e.getMessage()),
              (e.cure() + " If the VM no longer exists: varve vm remove " + entry.name()).strip());
        }
      }
    }
  }

  void checkDefinition(
      RegisteredVm entry,
      List<DiskReference> references,
      @Nullable ManagedSave save,
      List<ServedDisk> served)
      throws IOException {
    List<VmDisk> diverted = new ArrayList<>();
    for (Drift drift :
        entry
            .drifts(context)
            .ofFiles(references.stream().map(DiskReference::disk).distinct().toList())) {
      // Another image in the definition does not concern the pool's files.
      boolean inPool =
          drift.kind() == Drift.Kind.DISPLACED
              ? files.layer(drift.device().file()) != null
              : drift.kind() == Drift.Kind.OVERLAY;
      if (inPool && drift.disk().disk().pool().equals(poolDir.row().id())) {
        diverted.add(drift.device());
        found.report(
            Kind.VM_DEFINITION,
            drift.device().file(),
            drift.refusal(entry.name()).reason(),
            drift.cure(entry.name()));
      }
    }
    for (DiskReference reference : references) {
      if (diverted.contains(reference.disk())) {
        continue;
      }
      // A repair changes both definitions if they name the same file.
      boolean saved =
          references.stream()
              .anyMatch(each -> each.saved() && each.disk().equals(reference.disk()));
      check(entry, reference, saved ? save : null);
    }
    for (ServedDisk disk : served) {
      check(entry, disk);
    }
  }

  private void repoint(RegisteredVm entry, VmDisk device, LayerRow layer) throws IOException {
    try (VmSession session = connector.hypervisor(entry.name())) {
      session.vm().moved(List.of(new NewLayer(device, poolDir.file(layer), layer.id())));
    }
  }

  /// Without a definition, only the record shows which disks a VM needs.
  private void checkRecordedDisks(RegisteredVm entry) throws IOException {
    VmMembership membership = new VmMembership(context);
    if (connector.catalog().pools(entry.name()).contains(poolDir.row().name())) {
      VmDirectory.Listing vm = membership.of(entry);
      for (String disk : vm.lost()) {
        if (disk.startsWith(poolDir.row().name() + "/")) {
          found.report(
              Kind.VM_DEFINITION,
              null,
              "VM '%s' has lost its disk %s".formatted(vm.name(), disk),
              vm.cure(disk));
        }
      }
    }
  }

  private boolean writesLayer(List<DiskReference> references) throws IOException {
    for (DiskReference reference : references) {
      LayerRow layer = reference.disk().writable() ? files.layer(reference.disk().file()) : null;
      if (layer != null && layer.pool().equals(poolDir.row().id())) {
        return true;
      }
    }
    return false;
  }

  private boolean isInPool(ServedDisk disk) {
    return disk.name().startsWith(poolDir.row().name() + "/");
  }

  /// External storage has no frozen layers.
  void checkHook(RunningVm vm) throws VmException {
    StartHazard hazard =
        poolDir.virtual() && !found.has(Kind.LIBVIRT_HOOK) ? vm.missingHook() : null;
    if (hazard != null) {
      found.report(Kind.LIBVIRT_HOOK, null, hazard.problem(), hazard.cure());
    }
  }

  void checkAutostart(RegisteredVm entry, RunningVm vm) throws VmException {
    StartHazard hazard = ClusterRow.isShared(context, poolDir) ? vm.autostart() : null;
    if (hazard != null) {
      found.report(
          Kind.AUTOSTART,
          null,
          "VM '%s' has a shared disk and %s, so this host would start it even after a takeover"
              .formatted(entry.name(), hazard.problem()),
          hazard.cure());
    }
  }

  /// The exports of another home's server, or of one that is stopped, are not known.
  private void check(RegisteredVm entry, ServedDisk disk) throws IOException {
    String server = connector.writers().serverOf(disk);
    if (server == null || !server.equals(connector.writers().homeServer()) || !isInPool(disk)) {
      return;
    }
    ExportConfig exports = ExportConfig.read(context.config().home());
    DiskAddress address = DiskAddress.parse(disk.name());
    boolean exists = resolver.idOf(address.diskOnly().toString()).isPresent();
    if (exists && (disk.isVhost() ? exports.words().contains(disk.name()) : exports.has(address))) {
      return;
    }
    found.report(
        Kind.VM_DEFINITION,
        null,
        "%s of VM '%s' is the served disk %s, which %s"
            .formatted(
                disk.device(),
                entry.name(),
                disk.name(),
                exists ? "is not attached" : "does not exist"),
        exists
            ? "Attach it: varve attach " + ShellWord.of(disk.name())
            : "With virsh edit, remove the device or correct its source.");
    if (exists) {
      unattached.put(found.all().getLast(), disk);
    }
  }

  private boolean hadDiskHere(RegisteredVm entry) {
    return context.read(tx -> tx.disksOfPool(poolDir.row().id())).stream()
        .anyMatch(disk -> connector.catalog().had(entry, disk.id()));
  }

  /// @param saved null unless saved memory depends on this file
  private void check(RegisteredVm entry, DiskReference reference, @Nullable ManagedSave saved)
      throws IOException {
    VmDisk device = reference.disk();
    Path file = device.file();
    boolean exists = !Files.notExists(file);
    String subject =
        "%s in the %s of VM '%s'"
            .formatted(
                device.device(), reference.saved() ? "managed save" : "definition", entry.name());
    LayerRow layer = files.layer(file);
    DiskRow disk = layer == null ? null : context.read(tx -> tx.disk(layer.disk())).orElse(null);
    if (layer == null || disk == null) {
      boolean inPool = poolDir.virtual() && poolDir.folder().equals(file.getParent());
      if (inPool && found.has(Kind.MIXED_FILES)) {
        // The administrator's choice may list this layer.
        return;
      }
      LayerRow successor =
          inPool && !exists && device.writable() && saved == null ? successor(file) : null;
      if (successor != null) {
        found.mend(
            Kind.VM_DEFINITION,
            file,
            subject + " names a layer that a rescan has dropped",
            "point it at " + poolDir.file(successor),
            () -> repoint(entry, device, successor));
      } else if (inPool && (!exists || device.writable())) {
        report(
            saved,
            reference,
            subject + " names a layer that " + (exists ? "belongs to no disk" : "is missing"),
            "DISK");
      } else if (!exists
          && device.writable()
          && (entry.recordedDisks().isEmpty() || hadDiskHere(entry))) {
        // It may have been adopted while the VM was not registered.
        report(saved, reference, subject + " names a file that is missing", "DISK");
      }
      return;
    }
    if (Files.isSymbolicLink(poolDir.root())
        && !Files.isSymbolicLink(file)
        && DevicePools.isSame(poolDir.root(), file)) {
      report(
          null,
          reference,
          subject + " uses a kernel name, which may be another volume after a reboot",
          new ResolvedDisk(poolDir, disk).address());
    }
    if (!poolDir.virtual() || !layer.pool().equals(poolDir.row().id())) {
      return;
    }
    String address = new ResolvedDisk(poolDir, disk).address();
    LayerRow wanted = device.writable() ? Layers.active(context, disk) : layer;
    String problem;
    if (!wanted.id().equals(layer.id())) {
      problem = subject + " names a frozen layer of disk " + address;
    } else if (!exists) {
      problem = subject + " names a layer of disk " + address + " that is missing";
    } else if (reference.backingFiles().stream().anyMatch(Files::notExists)) {
      problem = subject + " names backing files that were merged away";
    } else {
      return;
    }
    // After a promote, a frozen layer belongs to another disk than the one that wrote it.
    boolean sameDisk =
        wanted.id().equals(layer.id())
            || entry.recordedDisks().isEmpty()
            || connector.catalog().had(entry, disk.id());
    Path target = poolDir.file(wanted);
    if (sameDisk && isUsable(wanted) && (saved == null || isUnchanged(wanted, layer))) {
      found.mend(
          Kind.VM_DEFINITION,
          file,
          problem,
          "point it at " + target,
          () -> repoint(entry, device, wanted));
    } else {
      report(saved, reference, problem, address);
    }
  }

  /// The active layer of the disk that a dropped layer belonged to.
  private @Nullable LayerRow successor(Path file) throws IOException {
    UUID id = PoolDirectory.layerOf(file).orElse(null);
    return id == null
        ? null
        : RefusedLayers.dropped(poolDir, id)
            .flatMap(it -> context.read(tx -> tx.disk(it.disk())))
            .flatMap(disk -> context.read(tx -> tx.layer(disk.activeLayer())))
            .filter(this::isUsable)
            .orElse(null);
  }

  /// While files of different ages are unresolved, the listed layer may be the wrong one.
  private boolean isUsable(LayerRow layer) {
    return Files.exists(poolDir.file(layer)) && !found.has(Kind.MIXED_FILES);
  }

  /// True if the layers from `top` down to `base` are empty, so that both have the same contents.
  private boolean isUnchanged(LayerRow top, LayerRow base) throws IOException {
    List<LayerRow> chain = context.read(tx -> Layers.chain(tx, top));
    if (chain.stream().noneMatch(layer -> layer.id().equals(base.id()))) {
      return false;
    }
    Set<Long> sizes = new HashSet<>();
    for (LayerRow layer : chain) {
      try (Qcow2Layer open = LayerFiles.openToInspect(poolDir.file(layer))) {
        sizes.add(open.size());
        if (layer.id().equals(base.id())) {
          break;
        }
        if (FileFacts.holdsAnything(open)) {
          return false;
        }
      }
    }
    return sizes.size() == 1;
  }

  private void report(
      @Nullable ManagedSave saved, DiskReference reference, String problem, String disk) {
    found.report(
        Kind.VM_DEFINITION,
        reference.disk().file(),
        problem,
        saved != null
            ? "The saved memory may not match the disk. Discard it: " + saved.discardCommand()
            : "With virsh edit, remove the device or set its source to the output of: varve disk"
                + " path "
                + disk);
  }
}

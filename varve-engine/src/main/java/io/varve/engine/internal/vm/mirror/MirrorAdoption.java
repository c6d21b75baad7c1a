// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.machine.LayerLimits;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/// Adopts a VM with mirrors: after a last pull, its definition names them. The disks keep their
/// IDs, and so their snapshots and replicas. The former images stay where they are.
///
/// The change of the definition is the commit point. Repeating the adoption completes it.
public record MirrorAdoption(MirrorDisks mirrors, RegisteredVm vm, VmAdoptSpec spec) {
  /// The mirrors must be in the pool of the request.
  public Relocation run() throws IOException {
    return run(spec.dryRun());
  }

  /// A dry run, wherever the mirrors are.
  public Relocation preview() throws IOException {
    return run(true);
  }

  private Relocation run(boolean dryRun) throws IOException {
    try (PoolLocks.Held lock = mirrors.release().lock(vm);
        VmSession session = mirrors.connector().hypervisor(vm.name())) {
      List<Relocation.Disk> disks = new ArrayList<>();
      List<String> notes = new ArrayList<>();
      if (!isSwitched(session)) {
        for (Mirrors.Disk disk : plan(session)) {
          disks.add(
              new Relocation.Disk(
                  disk.device(),
                  disk.source(),
                  disk.mirror(),
                  List.of(),
                  InPlaceDriver.of(vm).bytesToAdopt(session, disk.device()),
                  false));
          notes.add("%s stays in place; the VM continues on its mirror".formatted(disk.source()));
        }
        mirrors.of(vm.name()).values().stream()
            .map(ResolvedDisk::address)
            .filter(mirror -> disks.stream().noneMatch(disk -> disk.to().equals(mirror)))
            .forEach(mirror ->
                notes.add(
                    "%s is not adopted; it keeps its snapshots, and gets no new ones"
                        .formatted(mirror)));
        if (!dryRun) {
          MirrorRelease.cleanDomain(mirrors.context(), mirrors.connector(), vm);
          new MirrorPull(mirrors, session, lock.fence())
              .run(
                  snapshotName(),
                  VmSnapshotSpec.PLAIN,
                  PendingRemark.NONE,
                  () -> switchDefinition(session));
        }
      }
      if (!dryRun) {
        mirrors.context().step("vm-adopt", "mirrors");
        mirrors.release().finish(mirrors.connector().catalog().require(vm.name()));
      }
      List<ExcludedDisk> excluded =
          DirectRecords.excluded(vm, session).stream()
              .map(device -> new ExcludedDisk(device, Mirrors.EXCLUDED, true))
              .toList();
      return new Relocation(vm.name(), !dryRun, disks, excluded, notes);
    }
  }

  private Mirrors.Settings settings() {
    return Objects.requireNonNull(vm.mirrors());
  }

  private boolean isSwitched(VmSession session) throws IOException {
    for (VmDisk disk : session.vm().disks()) {
      ResolvedDisk found = new OwnFiles(mirrors.context()).disk(disk.file());
      if (found != null && mirrors.connector().catalog().had(vm, found.disk().id())) {
        return true;
      }
    }
    return false;
  }

  private List<Mirrors.Disk> plan(VmSession session) throws IOException {
    requireOff(session);
    if (!Objects.requireNonNull(session.vm().storage()).snapshots().isEmpty()) {
      throw refusal(
          "libvirt's own snapshots would still name the former images",
          "Delete them first with virsh snapshot-delete; --metadata is enough.");
    }
    if (!DirectRecords.excluded(vm, session).containsAll(spec.exclude())) {
      throw refusal(
          "all of them are adopted",
          "Exclude the disk first: varve vm protect %s --exclude DEVICE".formatted(vm.name()));
    }
    List<Mirrors.Disk> planned =
        mirrors.plan(
            session,
            settings(),
            mirrors.selection().select(session, settings(), _ -> true).stream()
                .filter(source -> source.kind() == VmBackup.Kind.DISK)
                .toList());
    if (planned.isEmpty()) {
      throw Placeholder.refusal(vm.name(), "adopted");
    }
    for (Mirrors.Disk disk : planned) {
      if (disk.size() == 0) {
        throw refusal(
            "its disk %s is not a plain local image".formatted(disk.device()),
            "Undefine the domain, and define it on its last snapshot: varve vm define "
                + vm.name());
      }
    }
    return planned;
  }

  private void requireOff(VmSession session) throws VmException {
    if (session.vm().state() != VmState.OFF || session.vm().managedSave() != null) {
      throw refusal(
          "it can switch to them only while it is shut down",
          "Shut it down first: varve vm stop " + vm.name());
    }
    NextStartGuard.requireNotSavedToFile(session);
  }

  private RefusedException refusal(String why, String cure) {
    return new RefusedException(
        ProblemCode.VM_REFUSED, "VM '%s' has mirrors, and %s".formatted(vm.name(), why), cure);
  }

  private String snapshotName() throws IOException {
    Collection<ResolvedDisk> disks = mirrors.of(vm.name()).values();
    return AutomaticNames.free(
        "adopted",
        name ->
            mirrors
                .context()
                .read(tx ->
                    disks.stream()
                        .anyMatch(disk -> tx.snapshot(disk.disk().id(), name).isPresent())));
  }

  private void switchDefinition(VmSession session) throws IOException {
    requireOff(session);
    Context context = mirrors.context();
    Map<String, ResolvedDisk> disks = mirrors.of(vm.name());
    int limit = new LayerLimits(context.config()).of(session.vm());
    List<NewLayer> layers = new ArrayList<>();
    for (VmDisk device : session.vm().disks()) {
      ResolvedDisk mirror = disks.get(device.device());
      if (mirror != null) {
        LayerRow active = Layers.active(context, mirror.disk());
        if (context.read(tx -> Layers.chain(tx, active)).size() > limit) {
          throw refusal(
              "libvirt cannot start it with more than %d layers".formatted(limit),
              "Delete snapshots first.");
        }
        context.write(tx -> FormerFiles.add(tx, active.pool(), active.disk(), device.file()));
        layers.add(new NewLayer(device, mirror.poolDir().file(active), active.id()));
      }
    }
    session.vm().moved(layers);
  }
}

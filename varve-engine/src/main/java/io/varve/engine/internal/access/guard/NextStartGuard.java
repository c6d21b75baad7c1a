// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.LayerLimits;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.image.storage.ImageUse;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Refuses a storage snapshot after which a VM could not be started or restored. It concerns only
/// the disks that the VM will open as files; served disks have no such limits.
public record NextStartGuard(Context context, VmConnector connector) {
  /// Call before these disks get one more layer.
  ///
  /// @param unattended true if no user is present to read a warning
  /// @throws RefusedException if a chain would become too deep for its VM, or if an unattended
  ///   snapshot would invalidate the file of `virsh save`
  public void requireForSnapshot(List<ResolvedDisk> disks, boolean unattended) throws IOException {
    for (RegisteredVm entry :
        connector.catalog().having(disks.stream().map(disk -> disk.disk().id()).toList())) {
      List<ResolvedDisk> affected = new ArrayList<>();
      for (ResolvedDisk disk : entry.hasDefinition() ? disks : List.<ResolvedDisk>of()) {
        if (disk.poolDir().virtual()
            && connector.catalog().had(entry, disk.disk().id())
            && (isIdle(disk) || depth(disk) >= LayerLimits.LOWEST)) {
          affected.add(disk);
        }
      }
      if (!affected.isEmpty()) {
        check(entry.name(), affected, unattended);
      }
    }
  }

  /// Like [#requireForSnapshot], but checks only the depth of the chains.
  public void requireBelowLimits(List<ResolvedDisk> disks) throws IOException {
    List<ResolvedDisk> deep =
        disks.stream().filter(disk -> depth(disk) >= LayerLimits.LOWEST).toList();
    if (!deep.isEmpty()) {
      requireForSnapshot(deep, false);
    }
  }

  /// False if the host view shows that a VM is not [#isSavedToFile(String, List)].
  public boolean mayBeSavedToFile(String vm) throws IOException {
    return connector
        .catalog()
        .find(vm)
        .flatMap(connector.view()::survey)
        .map(Survey::mayBeSavedToFile)
        .orElse(true);
  }

  /// True if a registered VM was stopped by `virsh save`, and the hook would not follow one of
  /// these disks to its next layer. Only the saved file shows whether the guest had them as files
  /// or from the server.
  public boolean isSavedToFile(String vm, List<ResolvedDisk> disks) throws IOException {
    if (connector
        .catalog()
        .find(vm)
        .filter(each -> each.hasDefinition() && !each.isMirrored())
        .isEmpty()) {
      return false;
    }
    try (VmSession session = connector.hypervisor(connector.catalog().require(vm))) {
      return isSavedToFile(session.vm(), disks);
    } catch (VmGoneException _) {
      return false;
    }
  }

  private boolean isSavedToFile(RunningVm vm, List<ResolvedDisk> disks) throws IOException {
    VmIdentity identity = vm.identity();
    for (ResolvedDisk disk : disks) {
      if (disk.poolDir().virtual()
          && (identity == null || !new SaveRecords(context).exist(disk.poolDir(), identity.id()))) {
        return isSavedToFile(vm);
      }
    }
    return false;
  }

  /// Call before the contents of a disk of this VM change, if it [#isSavedToFile(RunningVm)].
  ///
  /// @throws RefusedException if the file would be restored on the changed disk, even with the hook
  void requireForChange(VmSession session, ResolvedDisk disk) throws IOException {
    if (!disk.poolDir().virtual() || !session.vm().served().isEmpty()) {
      throw savedToFile(session.name());
    }
    if (isSavedToFile(session.vm(), List.of(disk))) {
      context
          .config()
          .progress()
          .warning(
              "if VM '%s' has a file from virsh save, do not restore it after this change to %s"
                  .formatted(session.name(), disk.address()));
    }
  }

  /// True if the VM was stopped by `virsh save`.
  public static boolean isSavedToFile(RunningVm vm) throws VmException {
    StoredVm stored = vm.stored();
    return stored != null && stored.isSavedToFile();
  }

  /// Call before a VM gets other files for its disks. A restored guest would still use the old
  /// ones.
  public static void requireNotSavedToFile(VmSession session) throws VmException {
    if (isSavedToFile(session.vm())) {
      throw savedToFile(session.name());
    }
  }

  public static RefusedException savedToFile(String vm) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' was stopped by virsh save, and that file names its present disks".formatted(vm),
        "Restore it first with virsh restore. If the save is discarded or no longer needed, start"
            + " the VM; virsh start --paused and virsh destroy are enough.");
  }

  public static RefusedException noSnapshot(String vm) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' was stopped by virsh save, and could not be restored after a snapshot"
            .formatted(vm),
        "Restore it, or start it if the save was discarded. Varve's libvirt hook lifts this limit"
            + " for later saves, unless the disks are served; varve doctor checks it.");
  }

  private void check(String vm, List<ResolvedDisk> disks, boolean unattended) throws IOException {
    try (VmSession session = connector.hypervisor(connector.catalog().require(vm))) {
      List<ResolvedDisk> deep =
          disks.stream().filter(disk -> depth(disk) >= LayerLimits.LOWEST).toList();
      for (ResolvedDisk disk : deep.isEmpty() ? deep : openedAsFiles(session.vm(), deep)) {
        requireBelowLimit(session, disk);
      }
      if (isSavedToFile(session.vm(), disks)) {
        reportSaved(vm, unattended);
      }
    } catch (VmGoneException _) {
      // It has no definition to start from.
    } catch (VmException e) {
      // Only a served disk gets here: a snapshot of a file fails if its VM is unreachable.
      context.warn("the next start of VM '%s' was not checked".formatted(vm), e);
    }
  }

  private void requireBelowLimit(VmSession session, ResolvedDisk disk) throws IOException {
    int limit = new LayerLimits(context.config()).of(session.vm());
    int depth = depth(disk);
    if (depth >= limit) {
      String vm = ShellWord.of(session.name());
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "disk '%s' has %d layers, and libvirt cannot start VM '%s' with more than %d"
              .formatted(disk.address(), depth, session.name(), limit),
          (limit < session.vm().mostLayers() ? "This bug is fixed in libvirt 12.0. " : "")
              + "Delete snapshots that are not needed, or let varve serve provide the disks:"
              + " varve vm serve %s. To take the snapshot anyway: varve vm snapshot %1$s@NAME --force"
                  .formatted(vm));
    }
  }

  /// libvirt reports the same state after `virsh managedsave-remove`, so an interactive snapshot
  /// only gets a warning.
  private void reportSaved(String vm, boolean unattended) {
    if (unattended) {
      throw noSnapshot(vm);
    }
    context
        .config()
        .progress()
        .warning(
            ("VM '%s' was stopped by virsh save. Before you restore that file, point it at the new"
                    + " layers with virsh save-image-edit")
                .formatted(vm));
  }

  /// Returns the disks whose files the VM's definition or managed save names.
  private List<ResolvedDisk> openedAsFiles(RunningVm vm, List<ResolvedDisk> disks)
      throws IOException {
    OwnFiles files = new OwnFiles(context);
    List<ResolvedDisk> opened = new ArrayList<>();
    for (DiskReference reference : vm.references()) {
      LayerRow layer = files.layer(reference.disk().file());
      disks.stream()
          .filter(
              disk -> disk.poolDir().virtual() && layer != null && names(reference, layer, disk))
          .forEach(opened::add);
    }
    return opened;
  }

  /// A read-only device may have a snapshot, which gets no more layers.
  private static boolean names(DiskReference reference, LayerRow layer, ResolvedDisk disk) {
    return layer.disk().equals(disk.disk().id())
        && (reference.disk().writable() || layer.id().equals(disk.disk().activeLayer()));
  }

  private boolean isIdle(ResolvedDisk disk) throws IOException {
    Path file = disk.poolDir().file(Layers.active(context, disk.disk()));
    return Files.exists(file) && !ImageUse.of(file).written();
  }

  private int depth(ResolvedDisk disk) {
    LayerRow active = Layers.active(context, disk.disk());
    return context.read(tx -> Layers.chain(tx, active)).size();
  }
}

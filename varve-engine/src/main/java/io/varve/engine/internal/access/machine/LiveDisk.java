// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// A pool disk that a VM has open.
///
/// @param open as its writer reported it
/// @param device how the VM's definition names it
public record LiveDisk(ResolvedDisk found, VmDisk open, String device) {
  public LiveDisk(ResolvedDisk found, VmDisk open) {
    this(found, open, open.device());
  }

  /// Looks up a disk among those that a VM currently has open.
  ///
  /// @throws BusyException if the VM has another layer of it open, or has closed it
  public static LiveDisk of(Context context, VmSession session, ResolvedDisk found)
      throws IOException {
    Path file = found.poolDir().file(Layers.active(context, found.disk()));
    return VmConnector.disk(session, file)
        .map(disk -> new LiveDisk(found, disk))
        .orElseThrow(() ->
            new BusyException(
                ProblemCode.CONFLICT,
                "VM '" + session.name() + "' does not have " + file + " open any more",
                "Check the VM's disks, then try again: varve vm show " + session.name() + "."));
  }

  /// Refuses one more layer if the VM's hypervisor could not open it.
  public void requireShallow(Context context, VmSession session) throws IOException {
    int maxLayers = session.vm().mostLayers();
    if (maxLayers == Integer.MAX_VALUE) {
      return;
    }
    LayerRow active = Layers.active(context, found.disk());
    int depth = context.read(tx -> Layers.chain(tx, active)).size();
    int counted = session.vm().countedLayers(open);
    if (counted >= maxLayers) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "libvirt has %d layers of disk '%s' open for VM '%s', and allows no more"
              .formatted(counted, found.address(), session.name()),
          (depth >= maxLayers
                  ? "Delete snapshots that are not needed. "
                  : "Release the merged layers: varve pool collect %s. "
                      .formatted(found.poolDir().row().name()))
              + "Disks from varve serve have no such limit:"
              + " varve vm serve "
              + session.name());
    }
    if (depth >= maxLayers) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "disk '%s' has %d layers, which is the limit for its VM"
              .formatted(found.address(), depth),
          "Delete snapshots that are not needed: their layers merge while the VM runs.");
    }
    int safe =
        counted < LayerLimits.LOWEST
            ? maxLayers
            : new LayerLimits(context.config()).of(session.vm());
    if (counted >= safe) {
      context
          .config()
          .progress()
          .warning(
              ("libvirt counts more than %d layers of %s, and this version stops VM"
                      + " '%s' when its daemon restarts. See varve doctor")
                  .formatted(safe, found.address(), session.name()));
    }
  }

  /// Returns the disks as their writer reported them.
  public static List<VmDisk> open(List<LiveDisk> disks) {
    return disks.stream().map(LiveDisk::open).toList();
  }

  /// Flushes the layer directories, so that the directory entries of new layers are durable.
  public static void flushFolders(List<LiveDisk> disks) throws IOException {
    for (Path folder :
        disks.stream().map(disk -> disk.found().poolDir().folder()).distinct().toList()) {
      Directories.flush(folder);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Determines whether a VM has switched to its new layers if its reply was lost. The switch is
/// atomic across the group, so evidence from any disk applies to all:
///
/// | found | means |
/// |---|---|
/// | the header of an old layer names the snapshot | switched: the header is written afterwards |
/// | the VM writes to an old layer | not switched |
/// | the VM writes to a new layer and to no old one | switched |
/// | nobody writes to any, but a new one holds data, or the VM's definition names it | switched, and the VM has ended |
/// | no process writes to any, and the disks were open in Varve's server, which was killed | treated as switched: writes to the new layers may exist only in their redo logs |
/// | none of these | not switched, or nothing was written since: a rollback loses nothing |
///
/// Varve's server is asked directly, because it keeps an old layer locked if it could not flush it.
record LiveSwitch(Context context, LiveGroup group) {

  boolean happened(VmConnector connector) throws IOException {
    for (LiveGroup.Member member : group.members()) {
      if (!Files.exists(next(member))) {
        return false;
      }
      try (Qcow2Layer layer = LayerFiles.openToInspect(old(member))) {
        if (LayerFiles.requireLayer(layer, member.old()).snapshotId() != null) {
          return true;
        }
      }
    }
    group.settle(connector);
    if (group.isServed(connector) && group.isNamed(connector)) {
      return true;
    }
    boolean writesNext = false;
    for (LiveGroup.Member member : group.members()) {
      if (ImageUse.of(old(member)).written()) {
        return false;
      }
      writesNext |= ImageUse.of(next(member)).written();
    }
    return writesNext
        || anyHoldsData()
        || group.isNamed(connector)
        || group.isServerGone(connector);
  }

  private Path old(LiveGroup.Member member) {
    return member.file(context, member.old());
  }

  private Path next(LiveGroup.Member member) {
    return member.file(context, member.next());
  }

  private boolean anyHoldsData() throws IOException {
    for (LiveGroup.Member member : group.members()) {
      if (holdsData(next(member))) {
        return true;
      }
    }
    return false;
  }

  /// True if the layer exists and a process has it open.
  static boolean isOpen(Path layer) throws IOException {
    return Files.exists(layer) && ImageUse.of(layer).read();
  }

  /// Refuses to delete a layer that is open or contains guest data.
  static void requireLeft(Path layer) throws IOException {
    if (!Files.exists(layer)) {
      return;
    }
    if (isOpen(layer)) {
      throw new BusyException(
          ProblemCode.BUSY, layer + " is still open in a VM", "Shut the VM down, then try again.");
    }
    if (holdsData(layer)) {
      throw new BusyException(
          ProblemCode.BUSY,
          layer + " holds data, and so does its backing file",
          "A VM was started with an old path and wrote to the backing file. To continue"
              + " with that file, move this one out of the pool's directory.");
    }
  }

  static boolean holdsData(Path layer) throws IOException {
    try (Qcow2Layer opened = LayerFiles.openToInspect(layer)) {
      return FileFacts.holdsAnything(opened);
    }
  }

  static BusyException diverged(Path next) {
    return new BusyException(
        ProblemCode.BUSY,
        next + " holds data, but the disk's previous file was modified later",
        "If a VM was started with the previous path, move this file out of the pool's directory"
            + " to continue with that one. If none was, run 'touch %s'.".formatted(next));
  }
}

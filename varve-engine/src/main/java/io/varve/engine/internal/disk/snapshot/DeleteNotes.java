// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.disk.merge.ActiveLayerSwitch;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageException;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Warnings that a delete's preview shows in addition to its figures.
final class DeleteNotes {
  private DeleteNotes() {}

  /// For a layer whose file is deleted. An adopted layer may contain QEMU's internal snapshots,
  /// which a merge does not preserve.
  static void ofGone(PoolDirectory poolDir, LayerRow row, String displayName, List<String> notes)
      throws IOException {
    int inside = row.role() == NodeRole.ACTIVE ? 0 : inside(poolDir, row);
    if (inside > 0) {
      notes.add(
          "the file of %s also contains compute snapshots (%d), which would be lost with it"
              .formatted(displayName, inside));
    }
  }

  /// For the top layer of a merge.
  static void ofReader(
      Context context, PoolDirectory poolDir, LayerRow row, String displayName, List<String> notes)
      throws IOException {
    if (inside(poolDir, row) > 0) {
      notes.add(
          "nothing is merged or freed while the file of %s contains compute snapshots"
              .formatted(displayName));
    } else if (row.role() == NodeRole.ACTIVE && isWritten(poolDir.file(row))) {
      String note =
          new AttachmentRows(context).isWritten(poolDir, row)
              ? "varve serve is writing to %s: the disk continues in a new layer, and the merged"
                  + " layer remains as its backing file. The figures exclude writes that the"
                  + " client has not flushed"
              : "a program is writing to %s. A registered VM continues in a new layer, and the"
                  + " merge waits for any other program";
      notes.add(note.formatted(displayName));
    }
  }

  /// For the disks that read a merged layer while a hypervisor has them open.
  static void ofRunningDisks(
      Context context,
      PoolDirectory poolDir,
      Family family,
      List<MergeRange> ranges,
      long deletedBytes,
      List<String> notes)
      throws IOException {
    Set<UUID> above = new HashSet<>();
    ranges.forEach(range -> above.addAll(family.branch(range.top().id())));
    for (LayerRow row : family.layers()) {
      DiskRow disk = family.disk(row.disk());
      if (disk != null
          && row.role() == NodeRole.ACTIVE
          && above.contains(row.id())
          && isWritten(poolDir.file(row))
          && !new AttachmentRows(context).isWritten(poolDir, row)) {
        long copy = Math.min(Files.size(poolDir.file(row)), ActiveLayerSwitch.LARGEST_COPY);
        List<String> vms = new VmMembership(context).vmsOf(disk.id());
        String user = vms.isEmpty() ? "" : " by VM '" + String.join("' or '", vms) + "'";
        notes.add(
            deletedBytes < ActiveLayerSwitch.WORTH_A_PAUSE
                ? ("disk %s is in use%s. Under libvirt, less than 1 MiB stays held open until a"
                        + " refresh is due")
                    .formatted(disk.name(), user)
                : ("disk %s is in use%s. Under libvirt, freeing the space pauses its guest briefly,"
                        + " and needs about %d MiB for a moment")
                    .formatted(disk.name(), user, Math.ceilDiv(copy, 1 << 20)));
      }
    }
  }

  /// Only a writer blocks a merge; readers do not.
  private static boolean isWritten(Path file) throws IOException {
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FILLER)) {
      return false;
    } catch (ImageInUseException _) {
      return true;
    } catch (NoSuchFileException _) {
      return false;
    }
  }

  private static int inside(PoolDirectory poolDir, LayerRow row) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(row))) {
      return layer.info().snapshots();
    } catch (ImageException | NoSuchFileException _) {
      // An unreadable layer can still be deleted.
      return 0;
    }
  }
}

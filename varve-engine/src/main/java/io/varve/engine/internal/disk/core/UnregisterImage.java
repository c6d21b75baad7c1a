// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.CorruptImageException;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/// Unregisters an image on external storage: removes Varve's identity from its header, and then its
/// metadata. The image and its compute snapshots remain in place.
///
/// Both steps are idempotent, so recovery rolls forward.
public final class UnregisterImage extends StepListOperation<UnregisterImage.Unregistered> {
  record Unregistered(UUID disk, String file) {}

  public UnregisterImage(Context context, Journal journal) {
    super("disk-unregister", Unregistered.class, context, journal);
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  /// Unregisters the disk, under the family's lock.
  ///
  /// @throws io.varve.image.ImageInUseException before any change, if the image is open
  public void unregister(ResolvedDisk found) throws IOException {
    PoolDirectory poolDir = found.poolDir();
    DiskRow disk = found.disk();
    if (poolDir.virtual()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '"
              + poolDir.row().name()
              + "' is virtual storage, where a disk consists of several files that Varve manages",
          "Export the disk to a standalone image, then delete it.");
    }
    Path file = poolDir.file(Layers.active(context, disk));
    if (Files.exists(file)) {
      LayerFiles.claim(file).close();
    }
    run(poolDir, disk.family(), new Unregistered(disk.id(), file.toString()));
  }

  @Override
  protected void list(Steps steps, Unregistered it) {
    steps.step("unmark", () -> unmark(Path.of(it.file), it.disk)).commit(tx -> commit(tx, it.disk));
  }

  /// Leaves the file unchanged if it now belongs to another disk, or is too damaged to be opened.
  private static void unmark(Path file, UUID disk) throws IOException {
    if (!Files.exists(file)) {
      return;
    }
    try (Qcow2Layer layer = LayerFiles.openForWriting(file)) {
      if (layer.identity().map(own -> own.diskId().equals(disk)).orElse(false)) {
        layer.removeIdentity();
      }
    } catch (CorruptImageException | WrongFormatException | ReadOnlyImageException _) {
      // Damage must not prevent unregistering. At worst, a rescan lists the image again.
    }
  }

  private static void commit(CatalogTx tx, UUID disk) {
    UUID family = Layers.requireDisk(tx, disk).family();
    tx.layersOfFamily(family).forEach(layer -> tx.deleteLayer(layer.id()));
    tx.deleteDisk(disk);
  }
}

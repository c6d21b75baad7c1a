// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.DevicePools;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Registers an image on external storage as a disk, in place. It writes Varve's identity to the
/// header, and then updates the metadata. Recovery rolls forward if the header has the identity.
public final class RegisterImage extends StepListOperation<RegisterImage.Registered> {
  record Registered(UUID disk, UUID layer, String name, String file, long when) {}

  public RegisterImage(Context context, Journal journal) {
    super("disk-register", Registered.class, context, journal);
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  /// Registers it, under the lock of the new family, whose id is `disk`.
  public void register(PoolDirectory poolDir, String name, Path image, UUID disk)
      throws IOException {
    Path real =
        DevicePools.isSame(image, poolDir.root()) ? poolDir.root() : DevicePools.storedName(image);
    requireInside(poolDir, real);
    requireNew(poolDir, name, real);
    try {
      Intake.requireFit(context, real);
    } catch (WrongFormatException e) {
      throw Intake.refused(real, e);
    }
    UUID known = known(real);
    UUID layer = known == null ? context.newId() : known;
    Registered it = new Registered(disk, layer, name, real.toString(), context.now());
    run(
        poolDir,
        disk,
        it,
        steps -> {
          if (known == null) {
            steps.step("mark", () -> mark(real, it));
          }
        });
  }

  /// The layer ID that another home gave the image. It must be kept, or that home would no longer
  /// recognize the image. A copy of an image that is registered here needs a new ID.
  private @Nullable UUID known(Path image) throws IOException {
    return LayerFiles.identity(image)
        .filter(own -> own.role() == VarveIdentity.Role.ACTIVE && own.parentId() == null)
        .map(VarveIdentity::layerId)
        .filter(id -> context.read(tx -> tx.layer(id)).isEmpty())
        .orElse(null);
  }

  private static void requireInside(PoolDirectory poolDir, Path real) throws IOException {
    if (!real.toRealPath().startsWith(poolDir.root().toRealPath())) {
      throw new RefusedException(
          ProblemCode.IMPORT_REFUSED,
          real + " is outside the pool's location " + poolDir.root(),
          "Register it in a pool for its directory, or import a copy of it.");
    }
  }

  private void requireNew(PoolDirectory poolDir, String name, Path real) throws IOException {
    if (context.read(tx -> tx.disk(poolDir.row().id(), name)).isPresent()) {
      throw FreeNames.diskExists(poolDir, name);
    }
    for (LayerRow layer : context.read(tx -> tx.layersOfPool(poolDir.row().id()))) {
      if (DevicePools.isSame(real, poolDir.file(layer))) {
        throw new AlreadyExistsException(
            ProblemCode.DISK_EXISTS, real + " is already a disk of this pool", "");
      }
    }
  }

  private static void mark(Path file, Registered it) throws IOException {
    FileStorage storage = Fence.openForWriting(file, LockMode.WRITER);
    try (Qcow2Layer layer = Qcow2Layer.open(storage, Qcow2Options.readWrite())) {
      layer.setIdentity(VarveIdentity.active(it.layer, null, it.disk, it.name, it.when));
    }
  }

  /// The disk exists only once the metadata records it, so the header needs no rollback.
  @Override
  protected void list(Steps steps, Registered it) {
    UUID pool = steps.poolDir().row().id();
    steps
        .commitPoint(() -> isMarked(Path.of(it.file), it.layer))
        .unlessTaken()
        .commit(() -> {
          NewImage image = NewImage.of(Path.of(it.file));
          LayerRow layer =
              NewImage.layer(it.layer, pool, steps.family(), it.disk, it.file, it.when);
          return tx -> image.insert(tx, layer, it.name);
        });
  }

  /// True if the file is a readable image with this layer ID.
  static boolean isMarked(Path file, UUID layer) {
    try {
      return LayerFiles.isLayer(file, layer);
    } catch (IOException _) {
      return false;
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DamagedException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.row.RowType;
import io.varve.image.CorruptImageException;
import io.varve.image.EncryptionException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileKey;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// External pools that are one block device.
///
/// A device keeps the name that it was given. The kernel's name behind a link, such as `/dev/dm-0`,
/// may belong to another volume after a reboot. Earlier releases stored that name, so their pools
/// count as unconfirmed until the administrator names the device again.
public final class DevicePools {
  private static final String KEY = "device";
  private static final RowType<String> GIVEN_NAME =
      RowType.of(KEY, _ -> KEY, (name, out) -> out.text(name), in -> in.text());

  private DevicePools() {}

  public static boolean isDevice(Path path) throws IOException {
    return Files.exists(path) && ((int) Files.getAttribute(path, "unix:mode") & 0170000) == 0060000;
  }

  /// The path to store and print: as given for a device, and without links for anything else.
  public static Path storedName(Path path) throws IOException {
    return isDevice(path) ? path.toAbsolutePath().normalize() : path.toRealPath();
  }

  /// True if both paths are equal, or currently lead to one device.
  public static boolean isSame(Path one, Path other) throws IOException {
    return one.equals(other)
        || (isDevice(one) && isDevice(other) && FileKey.of(one).equals(FileKey.of(other)));
  }

  /// Records that the administrator gave the pool's path.
  public static void confirm(Context context, PoolRow pool) {
    context.write(tx -> GIVEN_NAME.in(tx, pool.id()).put(pool.path()));
  }

  public static boolean isUnconfirmed(Context context, PoolDirectory poolDir) throws IOException {
    return !poolDir.virtual()
        && isDevice(poolDir.root())
        && !Files.isSymbolicLink(poolDir.root())
        && context
            .read(tx -> GIVEN_NAME.in(tx, poolDir.row().id()).get(KEY))
            .filter(poolDir.row().path()::equals)
            .isEmpty();
  }

  /// Refuses to overwrite a device that may not be the one that the administrator meant.
  public static void requireConfirmed(Context context, PoolDirectory poolDir) throws IOException {
    if (isUnconfirmed(context, poolDir)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE, unconfirmed(poolDir), cure(context, poolDir));
    }
  }

  public static String unconfirmed(PoolDirectory poolDir) {
    return "pool '%s' has the kernel name %s, which may be another volume after a reboot"
        .formatted(poolDir.row().name(), poolDir.root());
  }

  public static String cure(Context context, PoolDirectory poolDir) {
    String pool = poolDir.row().name();
    return layers(context, poolDir).isEmpty()
        ? "Remove the empty pool: varve pool forget %1$s. Then give the device's stable name: varve pool create %1$s DEVICE --kind external."
            .formatted(pool)
        : "Give the device's stable name, such as /dev/vg0/db: varve pool rescan DEVICE. If the disk no longer exists: varve pool forget %s --with-disks."
            .formatted(pool);
  }

  private static List<LayerRow> layers(Context context, PoolDirectory poolDir) {
    return context.read(tx -> tx.layersOfPool(poolDir.row().id()));
  }

  /// Refuses a pool whose device does not hold its disk.
  public static void requireOwnVolume(Context context, PoolDirectory poolDir) throws IOException {
    if (isOtherVolume(context, poolDir)) {
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE, otherVolume(poolDir), cure(context, poolDir));
    }
  }

  public static String otherVolume(PoolDirectory poolDir) {
    return "%s does not hold the disk of pool '%s'".formatted(poolDir.root(), poolDir.row().name());
  }

  /// A device without an image is not another volume if an interrupted delete may have wiped it.
  public static boolean isOtherVolume(Context context, PoolDirectory poolDir) throws IOException {
    if (poolDir.virtual() || !isDevice(poolDir.root())) {
      return false;
    }
    List<LayerRow> layers = layers(context, poolDir);
    if (layers.isEmpty()) {
      return false;
    }
    try {
      return layerOn(poolDir.root())
          .map(id -> !id.equals(layers.getFirst().id()))
          .orElseGet(() ->
              context.read(tx -> tx.intents(poolDir.row().id())).stream()
                  .noneMatch(intent -> intent.verb().equals("disk-delete")));
    } catch (CorruptImageException _) {
      // Whatever opens the image reports that, and a repair needs its path.
      return false;
    }
  }

  private static Optional<UUID> layerOn(Path device) throws IOException {
    try {
      return LayerFiles.identity(device).map(VarveIdentity::layerId);
    } catch (WrongFormatException | UnsupportedImageException | EncryptionException _) {
      return Optional.empty();
    }
  }

  /// Finds the pool whose disk is on this device, and stores the device's name. Writes nothing to
  /// the device.
  public static PoolDirectory reconnect(Context context, Path given) throws IOException {
    Path device = storedName(given);
    PoolDirectory poolDir = poolOn(context, device);
    try (PoolLocks.Held _ = context.locks().wholePool(poolDir)) {
      if (isDevice(poolDir.root())
          && !isSame(poolDir.root(), device)
          && layerOn(poolDir.root()).equals(layerOn(device))) {
        throw new AlreadyExistsException(
            ProblemCode.POOL_EXISTS,
            "both %s and %s hold the disk of pool '%s'"
                .formatted(device, poolDir.root(), poolDir.row().name()),
            "Detach the copy, or remove the pool and create it on the right device: varve pool forget %s --with-disks."
                .formatted(poolDir.row().name()));
      }
      context.write(tx -> rename(tx, poolDir.row().id(), device.toString()));
    }
    PoolRow renamed = context.read(tx -> tx.pool(poolDir.row().id())).orElseThrow();
    confirm(context, renamed);
    if (!device.equals(poolDir.root())) {
      context
          .config()
          .progress()
          .warning(
              "in each VM that uses this disk, replace %s with %s"
                  .formatted(poolDir.root(), device));
    }
    return new PoolDirectory(renamed);
  }

  private static PoolDirectory poolOn(Context context, Path device) throws IOException {
    Optional<UUID> id = layerOn(device);
    return context
        .read(tx ->
            id.flatMap(tx::layer)
                .flatMap(layer ->
                    tx.pool(layer.pool()).filter(pool -> pool.path().equals(layer.file()))))
        .map(PoolDirectory::new)
        .orElseThrow(() ->
            new InvalidRequestException(
                ProblemCode.INVALID_REQUEST,
                device + " does not hold the disk of any pool",
                "Check the name, or create a pool on it: varve pool create NAME %s --kind external."
                    .formatted(ShellWord.of(device))));
  }

  private static void rename(CatalogTx tx, UUID pool, String device) {
    for (PoolRow other : tx.pools()) {
      if (!other.id().equals(pool) && other.path().equals(device)) {
        throw new AlreadyExistsException(
            ProblemCode.POOL_EXISTS,
            device + " is the name of pool '" + other.name() + "'",
            "Give the device's stable name, such as /dev/vg0/db.");
      }
    }
    tx.update(tx.pool(pool).orElseThrow().withPath(device));
    for (LayerRow old : tx.layersOfPool(pool)) {
      tx.update(
          new LayerRow(
              old.id(),
              pool,
              old.family(),
              old.disk(),
              old.parent(),
              old.role(),
              device,
              old.createdMillis(),
              old.frozenMillis(),
              old.version()));
    }
  }
}

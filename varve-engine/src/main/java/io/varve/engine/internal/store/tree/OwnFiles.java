// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Maps a file to its disk or layer, by any path to the file.
public record OwnFiles(Context context) {

  /// The disk whose active layer is this file; null if no pool has it.
  public @Nullable ResolvedDisk disk(Path file) throws IOException {
    if (!Files.exists(file)) {
      return null;
    }
    FileKey key = FileKey.of(file);
    boolean named = Files.isRegularFile(file) && !Files.isSymbolicLink(file);
    ResolvedDisk found = named ? first(key, context.read(tx -> layer(tx, file))) : null;
    return found != null
        ? found
        : first(key, context.read(tx -> disks(tx, named ? file.getFileName() : null)));
  }

  /// The layer that a file is, active or frozen. A layer of a virtual pool is recognized by its
  /// name if the file is missing.
  public @Nullable LayerRow layer(Path file) throws IOException {
    ResolvedDisk active = disk(file);
    if (active != null) {
      return context.read(tx -> tx.layer(active.disk().activeLayer())).orElse(null);
    }
    boolean exists = Files.exists(file);
    Path real = exists ? file.toRealPath() : file;
    LayerRow row = context.read(tx -> PoolDirectory.layerOf(real).flatMap(tx::layer)).orElse(null);
    PoolRow pool = row == null ? null : context.read(tx -> tx.pool(row.pool())).orElse(null);
    if (row == null || pool == null) {
      return null;
    }
    Path own = new PoolDirectory(pool).file(row);
    return !exists || (Files.exists(own) && Files.isSameFile(own, real)) ? row : null;
  }

  /// The disk that a layer belongs to, even if it is not the active one. During a snapshot, a VM
  /// writes to an overlay that has no row yet, and the file that it has reported may be frozen a
  /// moment later.
  public @Nullable ResolvedDisk diskOfLayer(Path file) throws IOException {
    LayerRow layer = layer(file);
    Optional<UUID> id = layer != null ? Optional.of(layer.disk()) : diskInHeader(file);
    return context
        .read(tx ->
            id.flatMap(tx::disk)
                .flatMap(disk ->
                    tx.pool(disk.pool())
                        .map(pool -> new ResolvedDisk(new PoolDirectory(pool), disk))))
        .filter(disk -> file.startsWith(disk.poolDir().folder()))
        .orElse(null);
  }

  private static Optional<UUID> diskInHeader(Path file) throws IOException {
    return PoolDirectory.layerOf(file).isPresent() && Files.exists(file)
        ? LayerFiles.identity(file).map(VarveIdentity::diskId)
        : Optional.empty();
  }

  private static @Nullable ResolvedDisk first(FileKey key, List<Own> among) throws IOException {
    for (Own own : among) {
      if (Files.exists(own.file) && FileKey.of(own.file).equals(key)) {
        return own.found;
      }
    }
    return null;
  }

  /// The disk that owns the layer that the file is named after, with its active layer.
  private static List<Own> layer(CatalogTx tx, Path file) {
    return PoolDirectory.layerOf(file)
        .flatMap(tx::layer)
        .flatMap(layer -> tx.disk(layer.disk()))
        .flatMap(disk ->
            tx.pool(disk.pool())
                .flatMap(pool -> tx.layer(disk.activeLayer()).map(layer -> own(pool, disk, layer))))
        .stream()
        .toList();
  }

  private static Own own(PoolRow pool, DiskRow disk, LayerRow active) {
    PoolDirectory poolDir = new PoolDirectory(pool);
    return new Own(new ResolvedDisk(poolDir, disk), poolDir.file(active));
  }

  private record Own(ResolvedDisk found, Path file) {}

  /// The disks whose active layer has this file name, or all if it is null. Filtering by name
  /// avoids checking thousands of files.
  private static List<Own> disks(CatalogTx tx, @Nullable Path name) {
    List<Own> all = new ArrayList<>();
    for (PoolRow pool : tx.pools()) {
      for (DiskRow disk : tx.disksOfPool(pool.id())) {
        tx.layer(disk.activeLayer())
            .map(active -> own(pool, disk, active))
            .filter(own -> name == null || name.equals(own.file.getFileName()))
            .ifPresent(all::add);
      }
    }
    return all;
  }
}

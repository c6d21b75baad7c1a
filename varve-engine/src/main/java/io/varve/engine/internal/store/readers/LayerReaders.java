// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.readers;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.shared.OtherHosts;
import io.varve.engine.shared.OtherHosts.Readers;
import io.varve.image.process.Descriptor;
import io.varve.image.process.ProcessFiles;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.OtherReaders;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.UUID;

/// Finds programs that read a layer through an overlay outside the pool.
///
/// In a shared pool the readers may be on any host, and a FUSE mount does not list its locks in
/// `/proc`. Each host therefore checks the names of the files that its processes have open.
public final class LayerReaders {

  private static final String DELETED = " (deleted)";

  private LayerReaders() {}

  /// True if a program may read `layer` other than through `above`.
  ///
  /// @param shared the pool belongs to a cluster
  public static boolean anyBeside(
      Context context, PoolDirectory poolDir, boolean shared, LayerRow layer, LayerRow above)
      throws IOException {
    if (!shared) {
      return poolDir.isReadBeside(layer, List.of(above))
          || OutdatedReaders.anyFromOtherFamily(context, poolDir, layer);
    }
    if (!OtherReaders.any(poolDir.file(layer))) {
      return false;
    }
    OtherHosts hosts = context.otherHosts().get();
    if (hosts == null) {
      return true;
    }
    Readers own = scan(layer.id(), above.id(), false);
    // A lock that no host can explain belongs to a hidden process.
    return Collections.max(List.of(own, hosts.readers(layer.id(), above.id()))) != Readers.KNOWN;
  }

  /// See [io.varve.engine.shared.Owners#readers].
  public static Readers scan(UUID layer, UUID above, boolean includeSelf) throws IOException {

    Readers found = Readers.NONE;
    for (long process : ProcessFiles.processes()) {
      List<String> open =
          includeSelf || process != ProcessFiles.SELF ? openFiles(process) : List.of();
      if (open.contains(PoolDirectory.fileName(layer))) {
        // Varve opens the layers of a long chain on demand, and holds a lock on the pool.
        if (count(open, layer) > count(open, above) && !open.contains(PoolLocks.LOCK_FILE)) {
          return Readers.FOREIGN;
        }
        found = Readers.KNOWN;
      }
    }
    return found;
  }

  /// QEMU opens a layer once for each of its disks that reads it.
  private static int count(List<String> open, UUID layer) {
    return Collections.frequency(open, PoolDirectory.fileName(layer));
  }

  /// For a shared pool: true if other processes read a layer, all of them on this host and only
  /// through these active layers.
  public static boolean onlyThrough(Context context, LayerRow layer, List<LayerRow> disks)
      throws IOException {
    OtherHosts hosts = context.otherHosts().get();
    List<List<String>> readers =
        processesWith(layer).stream().map(LayerReaders::openFiles).toList();
    return !readers.isEmpty()
        && readers.stream()
            .allMatch(open ->
                count(open, layer.id())
                    <= disks.stream().mapToInt(disk -> count(open, disk.id())).sum())
        && hosts != null
        && hosts.readers(layer.id(), layer.id()) == Readers.NONE;
  }

  /// For a shared pool: true if a reader of this layer on this host has a layer open that has been
  /// replaced or deleted.
  public static boolean anyWithFormerFile(PoolDirectory poolDir, LayerRow layer)
      throws IOException {
    long device = FileKey.of(poolDir.folder()).device();
    for (long process : processesWith(layer)) {
      for (Descriptor descriptor : ProcessFiles.of(process).descriptors()) {
        String name = nameOf(descriptor);
        try {
          if (PoolDirectory.layerOf(Path.of(name)).isPresent()
              && FileKey.of(descriptor.path()).device() == device
              && !Files.isSameFile(descriptor.path(), descriptor.name())) {
            return true;
          }
        } catch (IOException _) {
          // Its name is gone, or another host has deleted it.
          return true;
        }
      }
    }
    return false;
  }

  private static List<Long> processesWith(LayerRow layer) throws IOException {
    return ProcessFiles.processes().stream()
        .filter(
            process -> process != ProcessFiles.SELF && count(openFiles(process), layer.id()) > 0)
        .toList();
  }

  /// A hidden process has none, and then explains no lock.
  private static List<String> openFiles(long process) {
    return ProcessFiles.of(process).descriptors().stream().map(LayerReaders::nameOf).toList();
  }

  private static String nameOf(Descriptor descriptor) {
    try {
      return String.valueOf(descriptor.name().getFileName()).replace(DELETED, "");
    } catch (IOException _) {
      // Closed in the meantime.
      return "";
    }
  }
}

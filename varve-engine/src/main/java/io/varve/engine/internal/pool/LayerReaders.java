// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.shared.OtherHosts;
import io.varve.engine.shared.OtherHosts.Readers;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.OtherReaders;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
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
      Context context, PoolSite site, boolean shared, LayerRow layer, LayerRow above)
      throws IOException {
    if (!shared) {
      return site.isReadBeside(layer, List.of(above))
          || OutdatedReaders.anyFromOtherFamily(context, site, layer);
    }
    if (!OtherReaders.any(site.file(layer))) {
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
    String self = Long.toString(ProcessHandle.current().pid());
    Readers found = Readers.NONE;
    try (DirectoryStream<Path> processes = Files.newDirectoryStream(Path.of("/proc"), "[0-9]*")) {
      for (Path process : processes) {
        List<String> open = includeSelf || !process.endsWith(self) ? openFiles(process) : List.of();
        if (open.contains(PoolSite.fileName(layer))) {
          // Varve opens the layers of a long chain on demand, and holds a lock on the pool.
          if (count(open, layer) > count(open, above) && !open.contains(PoolLocks.LOCK_FILE)) {
            return Readers.FOREIGN;
          }
          found = Readers.KNOWN;
        }
      }
    }
    return found;
  }

  /// QEMU opens a layer once for each of its disks that reads it.
  private static int count(List<String> open, UUID layer) {
    return Collections.frequency(open, PoolSite.fileName(layer));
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
  public static boolean anyWithFormerFile(PoolSite site, LayerRow layer) throws IOException {
    long device = FileKey.of(site.folder()).device();
    for (Path process : processesWith(layer)) {
      for (Path descriptor : descriptors(process)) {
        String name = nameOf(descriptor);
        try {
          if (PoolSite.layerOf(Path.of(name)).isPresent()
              && FileKey.of(descriptor).device() == device
              && !Files.isSameFile(descriptor, Files.readSymbolicLink(descriptor))) {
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

  private static List<Path> processesWith(LayerRow layer) throws IOException {
    String self = Long.toString(ProcessHandle.current().pid());
    List<Path> found = new ArrayList<>();
    try (DirectoryStream<Path> processes = Files.newDirectoryStream(Path.of("/proc"), "[0-9]*")) {
      for (Path process : processes) {
        if (!process.endsWith(self) && count(openFiles(process), layer.id()) > 0) {
          found.add(process);
        }
      }
    }
    return found;
  }

  private static List<String> openFiles(Path process) {
    return descriptors(process).stream().map(LayerReaders::nameOf).toList();
  }

  private static List<Path> descriptors(Path process) {
    List<Path> all = new ArrayList<>();
    try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(process.resolve("fd"))) {
      descriptors.forEach(all::add);
    } catch (IOException | DirectoryIteratorException _) {
      // It has ended or is hidden, and then explains no lock.
    }
    return all;
  }

  private static String nameOf(Path descriptor) {
    try {
      return String.valueOf(Files.readSymbolicLink(descriptor).getFileName()).replace(DELETED, "");
    } catch (IOException _) {
      // Closed in the meantime.
      return "";
    }
  }
}

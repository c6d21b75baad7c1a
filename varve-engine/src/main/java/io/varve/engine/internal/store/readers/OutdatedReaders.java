// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.readers;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.image.EncryptionException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.process.Descriptor;
import io.varve.image.process.ProcessFiles;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.OtherReaders;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Finds processes that read a layer through a chain that the pool no longer has, such as a VM
/// between a flatten and its refresh. Another of its disks may read the same layer in the current
/// way, so this follows the headers of the very files that each process has open.
///
/// It sees only processes that this user may inspect. [PoolDirectory#isReadBeside] reports the
/// others.
public final class OutdatedReaders {
  private static final Pattern READ_LOCK = Pattern.compile("(?m)^lock:.* 100 \\d+$");

  /// @param current the pool has this file under the layer's name
  private record OpenLayer(UUID id, @Nullable UUID parent, UUID disk, boolean current) {}

  private OutdatedReaders() {}

  /// True if the layer is read through a former file of a disk that has left its family.
  public static boolean anyFromOtherFamily(Context context, PoolDirectory poolDir, LayerRow layer)
      throws IOException {
    return anyAbove(
        poolDir,
        layer,
        open ->
            !open.current
                && context
                    .read(tx -> tx.disk(open.disk))
                    .filter(disk -> disk.family().equals(layer.family()))
                    .isEmpty());
  }

  /// True if the layer is read through a file that has been replaced or deleted.
  public static boolean anyThroughFormerFile(PoolDirectory poolDir, LayerRow layer)
      throws IOException {
    return anyAbove(poolDir, layer, open -> !open.current);
  }

  private static boolean anyAbove(
      PoolDirectory poolDir, LayerRow layer, Predicate<OpenLayer> wanted) throws IOException {
    Path file = poolDir.file(layer);
    for (long process : OtherReaders.any(file) ? ImageUse.holders(file) : List.<Long>of()) {
      List<OpenLayer> left =
          process == ProcessFiles.SELF ? new ArrayList<>() : openLayers(poolDir, process);
      Deque<UUID> parents = new ArrayDeque<>(List.of(layer.id()));
      while (!parents.isEmpty()) {
        UUID parent = parents.remove();
        // A downward merge gives a lower file the ID of the top one, which is then above it.
        List<OpenLayer> children =
            left.stream()
                .filter(open -> parent.equals(open.parent) || parent.equals(open.id))
                .toList();
        if (children.stream().anyMatch(wanted)) {
          return true;
        }
        left.removeAll(children);
        children.forEach(open -> parents.add(open.id));
      }
    }
    return false;
  }

  private static List<OpenLayer> openLayers(PoolDirectory poolDir, long process)
      throws IOException {
    List<OpenLayer> layers = new ArrayList<>();
    ProcessFiles open = ProcessFiles.of(process);
    if (!open.complete()) {
      throw new JobWaitException("cannot inspect the images that process " + process + " has open");
    }
    for (Descriptor descriptor : open.descriptors()) {
      inspect(poolDir, descriptor).ifPresent(layers::add);
    }
    return layers;
  }

  private static Optional<OpenLayer> inspect(PoolDirectory poolDir, Descriptor open)
      throws IOException {
    Path descriptor = open.path();
    try {
      if (!READ_LOCK.matcher(open.info()).find()
          || FileKey.of(descriptor).device() != FileKey.of(poolDir.folder()).device()) {
        return Optional.empty();
      }
      VarveIdentity own = LayerFiles.identity(descriptor).orElse(null);
      if (own == null) {
        return Optional.empty();
      }
      Path named = poolDir.file(PoolDirectory.fileName(own.layerId()));
      boolean current = Files.exists(named) && Files.isSameFile(named, descriptor);
      return Optional.of(new OpenLayer(own.layerId(), own.parentId(), own.diskId(), current));
    } catch (WrongFormatException | UnsupportedImageException | EncryptionException _) {
      // Such an image is not a layer.
      return Optional.empty();
    } catch (IOException e) {
      // Unless it has been closed since the listing, nothing proves what it reads.
      if (open.isOpen()) {
        throw new JobWaitException(
            "cannot inspect an image that a process has open: " + Problems.reason(e));
      }
      return Optional.empty();
    }
  }
}

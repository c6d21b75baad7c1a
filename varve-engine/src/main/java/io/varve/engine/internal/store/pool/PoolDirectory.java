// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.file.MountPoints;
import io.varve.engine.model.PoolKind;
import io.varve.ffi.Errno;
import io.varve.ffi.SystemCallException;
import io.varve.image.chain.OpenGate;
import io.varve.image.storage.OtherReaders;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// The paths of one pool.
///
/// A virtual pool has `varve-pool.json`, `varve-pool.lock`, and the folder `layers` with one
/// `<layer id>.qcow2` per layer. Backing names are relative, so that the pool can be moved.
public record PoolDirectory(PoolRow row) {
  public static final String LAYERS = "layers";
  public static final String INDEX = "index";
  public static final String CHECKSUMS = "checksums";
  public static final String FIRMWARE = "firmware";
  public static final String WORK = "work";
  public static final String RECEIVING = "receiving";

  /// The folder of the overlays that guests write to during a live restore.
  public static final String RESTORING = "restoring";

  /// The folder of the save records, which libvirt's hook writes.
  public static final String SAVES = "saves";

  public static final String SUFFIX = ".qcow2";

  /// The suffix of a file that is being created. Nothing reads it, and recovery deletes it.
  public static final String UNFINISHED = ".new";

  public boolean virtual() {
    return row.kind() == PoolKind.VIRTUAL;
  }

  public Path root() {
    return Path.of(row.path());
  }

  /// The folder of the layer files; for external storage, the pool's own path.
  public Path folder() {
    return virtual() ? root().resolve(LAYERS) : root();
  }

  /// @param name relative to the folder of layers; an absolute path for external storage
  /// @throws DamagedException if a virtual pool names a file outside that folder
  public Path file(String name) {
    if (!virtual()) {
      return Path.of(name);
    }
    if (name.indexOf('/') >= 0 || name.startsWith(".")) {
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE,
          "pool '%s' lists a layer outside its directory: %s".formatted(row.name(), name),
          "Rebuild its metadata: varve pool rescan " + row.name() + ".");
    }
    return folder().resolve(name);
  }

  public Path file(LayerRow layer) {
    return file(layer.file());
  }

  /// Returns true if a process reads a layer through an overlay outside the pool, which shows as
  /// having none of the layer's children open. A Varve process with a long chain may have none open
  /// either, and is recognised by its lock on the pool. A reader that cannot be inspected counts as
  /// true.
  public boolean isReadBeside(LayerRow layer, List<LayerRow> above) throws IOException {
    List<Path> known = new ArrayList<>(above.stream().map(this::file).toList());
    known.add(root().resolve(PoolLocks.LOCK_FILE));
    return OtherReaders.anyBeside(file(layer), known);
  }

  /// The file name of a new layer, as the metadata and backing names record it.
  public static String fileName(UUID layer) {
    return layer + SUFFIX;
  }

  /// The inverse of [#fileName]; empty for other names.
  public static Optional<UUID> layerOf(Path file) {
    String name = String.valueOf(file.getFileName());
    try {
      UUID layer = UUID.fromString(name.substring(0, Math.max(0, name.length() - SUFFIX.length())));
      return fileName(layer).equals(name) ? Optional.of(layer) : Optional.empty();
    } catch (IllegalArgumentException _) {
      return Optional.empty();
    }
  }

  /// The directory of the pool that has this layer, unless the file is none or the pool is `known`.
  public static Optional<Path> unknownAround(Path file, List<PoolRow> known) throws IOException {
    Path folder = file.getParent();
    Path root = folder != null && folder.endsWith(LAYERS) ? folder.getParent() : null;
    if (root == null || layerOf(file).isEmpty() || !PoolFile.isIn(root)) {
      return Optional.empty();
    }
    UUID id = PoolFile.read(root).id();
    return known.stream().anyMatch(pool -> pool.id().equals(id))
        ? Optional.empty()
        : Optional.of(root);
  }

  /// Layers may refer only to each other, and images on external storage to nothing.
  public OpenGate gate() {
    return virtual() ? OpenGate.confinedTo(List.of(folder())) : OpenGate.closed();
  }

  /// True if new layers get subclusters where their clusters are large enough.
  public boolean extendedL2() throws IOException {
    return virtual() && PoolFile.read(root()).extendedL2();
  }

  /// True if upkeep makes running VMs release deleted layers. External storage has no layers.
  public boolean autoRefresh() throws IOException {
    return virtual() && PoolFile.read(root()).autoRefresh();
  }

  /// @throws StoreException if the path is missing or belongs to another pool
  public void requirePresent() throws IOException {
    if (virtual()) {
      requirePoolFile();
    } else {
      requireRoot();
    }
  }

  private void requireRoot() {
    if (!Files.exists(root())) {
      throw gone("its place " + root() + " does not exist");
    }
  }

  /// Reads the pool file of a virtual pool.
  ///
  /// @throws StoreException if the directory is gone or is another pool
  public PoolFile requirePoolFile() throws IOException {
    PoolFile found;
    try {
      found = PoolFile.read(root());
    } catch (IOException e) {
      if (e.getCause() instanceof SystemCallException call && call.errno() == Errno.ESHUTDOWN) {
        throw new StoreException(
            ProblemCode.POOL_GONE,
            "pool '%s' is not available: %s".formatted(row.name(), call.reason()),
            Problems.REMOUNT,
            e);
      }
      requireRoot();
      if (!PoolFile.isIn(root())) {
        throw gone(root() + " holds no " + PoolFile.FILE_NAME);
      }
      throw e;
    }
    if (!found.id().equals(row.id())) {
      throw new StoreException(
          ProblemCode.POOL_GONE,
          "pool '%s' is not there: %s is another pool, '%s'"
              .formatted(row.name(), root(), found.name()),
          "Mount its drive again. If the other drive is unknown, add it: varve pool rescan %s."
              .formatted(ShellWord.of(root())));
    }
    return found;
  }

  /// True if this pool's directory is missing or empty, or has another pool. A pool that has only
  /// lost or damaged its pool file is still there.
  public boolean isAbsent() {
    return virtual()
        && otherPool()
            .map(_ -> true)
            .orElseGet(() ->
                MountPoints.isMissing(folder())
                    && MountPoints.isMissing(root().resolve(PoolFile.FILE_NAME)));
  }

  /// The pool that is in this one's directory instead.
  public Optional<PoolFile> otherPool() {
    try {
      return Optional.of(PoolFile.read(root())).filter(file -> !file.id().equals(row.id()));
    } catch (IOException | DamagedException _) {
      // requirePoolFile() reports it.
      return Optional.empty();
    }
  }

  /// @throws StoreException if none of the images exists
  public void requireAny(List<LayerRow> images) {
    if (!images.isEmpty() && images.stream().noneMatch(row -> Files.exists(file(row)))) {
      throw gone("none of its images is in " + root());
    }
  }

  private StoreException gone(String why) {
    return new StoreException(
        ProblemCode.POOL_GONE,
        "pool '" + row.name() + "' is not there: " + why,
        virtual()
            ? "Mount it again. If it was moved: varve pool rescan NEW-DIR. If only %s was lost: varve doctor %s --fix."
                .formatted(PoolFile.FILE_NAME, row.name())
            : root().startsWith("/dev") && !root().startsWith("/dev/shm")
                ? "Attach it again. If the device has another name: varve pool rescan DEVICE."
                : "Mount or attach it again. If it is a device with a new name: varve pool rescan"
                    + " DEVICE.");
  }
}

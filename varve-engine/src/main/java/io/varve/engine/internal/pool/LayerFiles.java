// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.CorruptImageException;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.Directories;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ForwardingStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// What happens to layer files. Every method can be repeated after a crash.
///
/// A frozen layer has mode 0444, and its header says that it is frozen; [#openActive] refuses it
/// even where the user is root. [#openFrozen] is for merges and for changing what a layer says of
/// itself, and only the verbs of this package reach it.
public final class LayerFiles {
  /// The largest cluster: header, extensions and backing name.
  private static final long WIPED = 2 << 20;

  private LayerFiles() {}

  /// Creates an empty layer: staged, flushed, then published. Its name is durable once the folder
  /// is flushed.
  public static void make(Fence fence, Path file, Qcow2CreateOptions options) throws IOException {
    make(fence, file, options, null, null);
  }

  /// Creates an empty layer that replaces a disk's active layer.
  ///
  /// @param replaced passes on its owner and mode, so that the same VM can open the new layer
  /// @param backing passes on the dirty bitmaps that backup tools keep in it
  public static void make(
      Fence fence,
      Path file,
      Qcow2CreateOptions options,
      @Nullable Path replaced,
      @Nullable Qcow2Layer backing)
      throws IOException {
    try (FileStorage storage = fence.createStaged(file, LockMode.NONE)) {
      NewLayer.of(options).write(storage, null);
      if (backing != null && !backing.bitmaps().list().isEmpty()) {
        try (Qcow2Layer overlay =
            Qcow2Layer.open(ForwardingStorage.handleOn(storage), readWrite())) {
          overlay.bitmaps().inherit(List.of(backing));
        }
      }
      if (replaced != null) {
        Ownership.of(replaced).giveTo(storage.path());
      }
      storage.flush();
    }
    fence.publish(file);
  }

  /// Flushes a staged file that was written without flushes.
  public static void flush(Path staged) throws IOException {
    try (FileStorage storage = Fence.openForWriting(staged, LockMode.NONE)) {
      storage.flush();
    }
  }

  /// Rolls back the creation of a layer, whether it is staged or published.
  public static void undo(Fence fence, Path file) throws IOException {
    fence.discardStaged(file);
    if (fence.delete(file)) {
      Directories.flush(folderOf(file));
    }
  }

  /// What the file says of itself, read beside any program that has it open; empty for an image of
  /// another maker.
  ///
  /// @throws NoSuchFileException if there is no such file
  public static Optional<VarveIdentity> identity(Path file) throws IOException {
    try (Qcow2Layer layer = openToLook(file)) {
      return layer.identity();
    }
  }

  /// True if the header of a storage snapshot records a hold. False if the file is missing or
  /// corrupt, so that such a snapshot can still be deleted.
  public static boolean isHeld(PoolSite site, SnapshotRow snapshot) {
    if (!site.virtual() || snapshot.kind() != SnapshotKind.STORAGE) {
      return false;
    }
    try {
      return identity(site.file(PoolSite.fileName(snapshot.layer())))
          .filter(VarveIdentity::held)
          .isPresent();
    } catch (NoSuchFileException
        | CorruptImageException
        | WrongFormatException
        | UnsupportedImageException _) {
      return false;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Changes with every write to the file; null if there is none.
  public static @Nullable String stamp(Path file) throws IOException {
    return Files.isRegularFile(file)
        ? Files.size(file) + " " + Files.getLastModifiedTime(file).toInstant()
        : null;
  }

  /// True if the file is there and says that it is this layer.
  public static boolean isLayer(Path file, UUID id) throws IOException {
    if (!Files.exists(file)) {
      return false;
    }
    return identity(file).map(own -> own.layerId().equals(id)).orElse(false);
  }

  /// Opens a file read-only, also while a VM writes it: for headers, tables and sizes.
  public static Qcow2Layer openToLook(Path file) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE),
        Qcow2Options.readOnly());
  }

  /// As [#openToLook], for a layer that is told of: what was cut off its end is missed.
  public static Qcow2Layer openWhole(Path file) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE),
        Qcow2Options.readOnly().withRequireWhole(true));
  }

  /// Refuses a file that another program writes to. To be called before an index is called damaged:
  /// a VM has parts of it in memory alone.
  public static void requireUnwritten(Path file) throws IOException {
    FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER).close();
  }

  /// Looks at the whole index.
  ///
  /// @throws io.varve.image.CorruptImageException if it names a cluster behind the end of the file
  public static void requireWhole(Path file) throws IOException {
    Qcow2Options options = Qcow2Options.readOnly().withRequireWhole(true);
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE), options)) {
      for (long at = 0; at < layer.size(); ) {
        at = layer.lookup(GuestOffset.of(at), layer.size() - at).end();
      }
    }
  }

  /// Opens the active layer of a disk for changing it.
  ///
  /// @throws DamagedException if the file is not that layer, or is frozen
  public static Qcow2Layer openActive(Path file, UUID id) throws IOException {
    Qcow2Layer layer = openForWriting(file);
    try {
      requireActive(layer, id);
      return layer;
    } catch (IOException | RuntimeException e) {
      closeAfter(layer, e);
      throw e;
    }
  }

  private static void requireActive(Qcow2Layer layer, UUID id) throws IOException {
    VarveIdentity own = requireLayer(layer, id);
    if (own.role() != VarveIdentity.Role.ACTIVE) {
      throw new DamagedException(
          ProblemCode.FROZEN,
          layer.name()
              + " is frozen ("
              + own.role()
              + "), but the metadata lists it as an active layer",
          "Rebuild the metadata from the files: " + rescan(layer) + ".");
    }
  }

  /// What an open layer says of itself.
  ///
  /// @throws DamagedException if it is another layer
  public static VarveIdentity requireLayer(Qcow2Layer layer, UUID id) throws IOException {
    VarveIdentity own = layer.identity().orElse(null);
    if (own == null || !own.layerId().equals(id)) {
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE,
          layer.name()
              + " is not the layer that the metadata lists: expected "
              + id
              + ", found "
              + (own == null ? "an image without a Varve identity" : own.layerId()),
          "Restore the right file, or rebuild the metadata from the files: " + rescan(layer) + ".");
    }
    return own;
  }

  /// Opens a frozen layer for the journal's own work; freeze it again afterwards.
  public static Qcow2Layer openFrozen(Path file, UUID id) throws IOException {
    thaw(file);
    Qcow2Layer layer = openForWriting(file);
    try {
      requireLayer(layer, id);
      return layer;
    } catch (IOException | RuntimeException e) {
      closeAfter(layer, e);
      throw e;
    }
  }

  /// Opens a frozen layer for changes that no reader of its chain sees; it may be open for reading
  /// elsewhere. Its mode is that of a frozen layer all the time but for a moment.
  ///
  /// @throws io.varve.image.ImageInUseException if a program writes to it, or fills it in
  public static Qcow2Layer openFilling(Path file) throws IOException {
    return Qcow2Layer.open(unfrozen(file, LockMode.FILLER), readWrite().withRequireWhole(true));
  }

  /// Changes what a layer says of itself, beside its readers; writes nothing where it says so
  /// already.
  ///
  /// @throws DamagedException if the file is another layer
  /// @throws io.varve.image.ImageInUseException if a program writes to it, or fills it in
  public static void relabel(Path file, UUID id, UnaryOperator<VarveIdentity> change)
      throws IOException {
    VarveIdentity next;
    try (Qcow2Layer layer = openToLook(file)) {
      VarveIdentity own = requireLayer(layer, id);
      next = change.apply(own);
      if (next.equals(own)) {
        refreeze(file, own);
        return;
      }
    }
    try {
      Served.by(
          openFilling(file),
          layer -> {
            layer.setIdentity(change.apply(requireLayer(layer, id)));
            return true;
          });
    } finally {
      refreeze(file, next);
    }
  }

  /// A crash may have come while the file could be written.
  private static void refreeze(Path file, VarveIdentity own) throws IOException {
    if (own.role() != VarveIdentity.Role.ACTIVE) {
      protect(file);
    }
  }

  /// As [#freeze]; costs no flush where that was done before.
  public static void protect(Path file) throws IOException {
    if (Files.getPosixFilePermissions(file).contains(PosixFilePermission.OWNER_WRITE)) {
      freeze(file);
    }
  }

  /// Opens a file for writing whatever its mode, and leaves it the mode that it has.
  public static FileStorage unfrozen(Path file, LockMode lock) throws IOException {
    // The mode keeps no root out, and then it needs no change.
    boolean thawed = !Files.isWritable(file);
    thaw(file);
    try {
      return Fence.openForWriting(file, lock);
    } finally {
      if (thawed) {
        freeze(file);
      }
    }
  }

  /// For a verb that checks for itself which layer it has.
  public static Qcow2Layer openForWriting(Path file) throws IOException {
    return Qcow2Layer.open(Fence.openForWriting(file, LockMode.WRITER), readWrite());
  }

  /// Opens a layer for a merge or a compaction. These do not change the content of any disk, so
  /// dirty bitmaps do not record them.
  public static Qcow2Layer openToReorganize(FileStorage file, Qcow2Options options)
      throws IOException {
    Qcow2Layer layer = Qcow2Layer.open(file, options);
    layer.bitmaps().suspend();
    return layer;
  }

  /// How the engine opens a layer that may be frozen, to change what no disk shows.
  public static Qcow2Options readWrite() {
    return Qcow2Options.readWrite().withSealKept(true);
  }

  private static void closeAfter(Qcow2Layer layer, Exception e) {
    try {
      layer.close();
    } catch (IOException again) {
      e.addSuppressed(again);
    }
  }

  /// Takes the permission to write from a file.
  public static void freeze(Path file) throws IOException {
    Fence.setWritable(file, false);
  }

  /// Opens a file with the lock of a writer, to prove that nobody uses it. Whether it is a healthy
  /// image does not matter.
  public static FileStorage claim(Path file) throws IOException {
    thaw(file);
    return Fence.openForWriting(file, LockMode.WRITER);
  }

  /// Gives the permission to write back, where this user lacks it.
  public static void thaw(Path file) throws IOException {
    if (Files.exists(file) && !Files.isWritable(file)) {
      Fence.setWritable(file, true);
    }
  }

  /// Deletes a layer's file if nobody uses it, durably. Returns the bytes that the store gets back;
  /// 0 if it was gone already. A block device is left as it is.
  ///
  /// @throws io.varve.image.ImageInUseException if a program does
  public static long delete(Fence fence, Path file) throws IOException {
    if (!Files.exists(file)) {
      Directories.flush(folderOf(file));
      return 0;
    }
    if (!Files.isRegularFile(file)) {
      wipe(file);
      return 0;
    }
    try (FileStorage claimed = claim(file)) {
      long bytes = claimed.allocatedBytes();
      fence.delete(file);
      Directories.flush(folderOf(file));
      return bytes;
    }
  }

  /// Refuses a chain in which a file is not the layer that the one above it stands on: a file that
  /// was replaced by another one, or a header that another program changed.
  public static void requireLineage(Chain chain) throws IOException {
    List<Layer> layers = chain.layers();
    for (int i = 0; i < layers.size(); i++) {
      if (!(layers.get(i) instanceof Qcow2Layer layer)) {
        continue;
      }
      VarveIdentity own = layer.identity().orElse(null);
      if (own == null) {
        continue;
      }
      UUID parent = own.parentId();
      Layer base = i + 1 < layers.size() ? layers.get(i + 1) : null;
      if (parent == null
          ? base == null
          : base instanceof Qcow2Layer qcow2 && isLayer(qcow2, parent)) {
        continue;
      }
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE,
          layer.name()
              + " must be backed by layer "
              + parent
              + ", but its backing file is "
              + (base == null ? "none" : base.name() + ", which is a different layer"),
          "Restore the right file. To recover what does not depend on it: " + rescan(layer) + ".");
    }
  }

  private static String rescan(Qcow2Layer layer) {
    return "varve pool rescan " + PoolFile.nameAround(Path.of(layer.name()));
  }

  private static boolean isLayer(Qcow2Layer layer, UUID id) throws IOException {
    return layer.identity().map(own -> own.layerId().equals(id)).orElse(false);
  }

  /// A device cannot be unlinked: its header goes, so that nothing finds an image there any more.
  private static void wipe(Path device) throws IOException {
    try (FileStorage claimed = claim(device)) {
      claimed.zero(0, Math.min(WIPED, claimed.size()));
      claimed.flush();
    }
  }

  public static Path folderOf(Path file) {
    Path folder = file.toAbsolutePath().getParent();
    if (folder == null) {
      throw new IllegalArgumentException(file + " has no parent directory");
    }
    return folder;
  }

  /// Lists a directory by name, without the hidden deleted files of NFS and FUSE.
  public static List<Path> list(Path folder) throws IOException {
    List<Path> files = new ArrayList<>();
    try (DirectoryStream<Path> all = Files.newDirectoryStream(folder)) {
      all.forEach(files::add);
    }
    files.removeIf(Directories::isHiddenDeleted);
    files.sort(null);
    return files;
  }
}

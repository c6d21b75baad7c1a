// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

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
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import io.varve.image.storage.internal.ForwardingStorage;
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

/// Creates, opens, freezes and deletes layer files. Every method is idempotent.
///
/// A frozen layer has no write permission and a frozen role in its header; [#openActive] refuses it
/// even for root. [#openFrozen] is only for merges and header updates.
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
  /// @param replaced passes on its owner and mode, so that the same VM can open the new layer, and
  ///   its file system attributes
  /// @param backing passes on the dirty bitmaps that backup tools keep in it
  public static void make(
      Fence fence,
      Path file,
      Qcow2CreateOptions options,
      @Nullable Path replaced,
      @Nullable Qcow2Layer backing)
      throws IOException {
    try (FileStorage storage = fence.createStaged(file, LockMode.NONE)) {
      if (replaced != null) {
        FileCopy.inheritAttributes(replaced, storage);
      }
      EmptyLayer.of(options).write(storage, null);
      if (backing != null && !backing.bitmaps().list().isEmpty()) {
        try (Qcow2Layer overlay =
            Qcow2Layer.open(ForwardingStorage.handleOn(storage), readWrite())) {
          overlay.bitmaps().inherit(List.of(backing));
        }
      }
      if (replaced != null) {
        PoolAccess.of(fence.poolDir()).successorOf(replaced).giveTo(storage.path());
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

  /// Reads the identity from the header, even while another process has the file open. Empty for an
  /// image that Varve did not create.
  ///
  /// @throws NoSuchFileException if there is no such file
  public static Optional<VarveIdentity> identity(Path file) throws IOException {
    try (Qcow2Layer layer = openToInspect(file)) {
      return layer.identity();
    }
  }

  /// True if the header of a storage snapshot records a hold. False if the file is missing or
  /// corrupt, so that such a snapshot can still be deleted.
  public static boolean isHeld(PoolDirectory poolDir, SnapshotRow snapshot) {
    if (!poolDir.virtual() || snapshot.kind() != SnapshotKind.STORAGE) {
      return false;
    }
    try {
      return identity(poolDir.file(PoolDirectory.fileName(snapshot.layer())))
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

  /// Returns true if the file exists and has this identity.
  public static boolean isLayer(Path file, UUID id) throws IOException {
    if (!Files.exists(file)) {
      return false;
    }
    return identity(file).map(own -> own.layerId().equals(id)).orElse(false);
  }

  /// Opens a file read-only, even while a VM writes to it, to inspect its header, tables and size.
  public static Qcow2Layer openToInspect(Path file) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE),
        Qcow2Options.readOnly());
  }

  /// Like [#openToInspect], but reports a truncated file instead of reading zeros.
  public static Qcow2Layer openWhole(Path file) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE),
        Qcow2Options.readOnly().withRequireWhole(true));
  }

  /// Refuses a file that another process writes to. Call this before reporting damaged metadata,
  /// because a VM keeps some of it only in memory.
  public static void requireUnwritten(Path file) throws IOException {
    FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER).close();
  }

  /// Checks all mapping tables.
  ///
  /// @throws io.varve.image.CorruptImageException if one refers to a cluster beyond the end of the
  ///   file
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

  /// Opens a disk's active layer for writing.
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

  /// Returns the identity of an open layer.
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

  /// Makes a frozen layer writable and opens it. The caller freezes it again.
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

  /// Opens a frozen layer for changes that are invisible to its readers, who may keep it open. Its
  /// mode is writable only while it is being opened.
  ///
  /// @throws io.varve.image.ImageInUseException if another process writes to it or merges into it
  public static Qcow2Layer openFilling(Path file) throws IOException {
    return Qcow2Layer.open(unfrozen(file, LockMode.FILLER), readWrite().withRequireWhole(true));
  }

  /// Repairs a layer that is not open in any process, after replaying its redo log. It is left
  /// unfrozen.
  public static void repair(Path file, RepairMode mode) throws IOException {
    try (FileStorage storage = claim(file)) {
      RedoLogs.local().replay(storage);
      Qcow2Check.repair(storage, mode, CheckProgress.NONE);
      storage.flush();
    }
  }

  /// Updates the identity in a layer's header, even while it has readers. Writes nothing if it is
  /// up to date.
  ///
  /// @throws DamagedException if the file is another layer
  /// @throws io.varve.image.ImageInUseException if another process writes to it or merges into it
  public static void relabel(Path file, UUID id, UnaryOperator<VarveIdentity> change)
      throws IOException {
    VarveIdentity next;
    try (Qcow2Layer layer = openToInspect(file)) {
      VarveIdentity own = requireLayer(layer, id);
      next = change.apply(own);
      if (next.equals(own)) {
        refreeze(file, own);
        return;
      }
    }
    try {
      CloseQuietly.by(
          openFilling(file),
          layer -> {
            layer.setIdentity(change.apply(requireLayer(layer, id)));
            return true;
          });
    } finally {
      refreeze(file, next);
    }
  }

  /// Seals a frozen layer again if another program has broken its seal.
  public static void reseal(Path file) throws IOException {
    try (Qcow2Layer layer = openToInspect(file)) {
      if (!layer.isWorkedWith()) {
        return;
      }
    }
    try (Qcow2Layer layer = openFilling(file)) {
      layer.reseal();
    }
  }

  /// A crash may have left the file writable.
  private static void refreeze(Path file, VarveIdentity own) throws IOException {
    if (own.role() != VarveIdentity.Role.ACTIVE) {
      protect(file);
    }
  }

  /// Like [#freeze], without a flush if the file is already read-only.
  public static void protect(Path file) throws IOException {
    if (Files.getPosixFilePermissions(file).contains(PosixFilePermission.OWNER_WRITE)) {
      freeze(file);
    }
  }

  /// Opens a file for writing even if it is read-only, and keeps its mode.
  public static FileStorage unfrozen(Path file, LockMode lock) throws IOException {
    // Root can open it without a change of mode.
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

  /// Opens a layer for writing. The caller checks its identity.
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

  /// The options for changes to a possibly frozen layer that do not alter the content of any disk.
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

  /// Removes all write permissions from a file.
  public static void freeze(Path file) throws IOException {
    Fence.setWritable(file, false);
  }

  /// Takes a writer's lock, which proves that the file is not in use. The image may be damaged.
  public static FileStorage claim(Path file) throws IOException {
    thaw(file);
    return Fence.openForWriting(file, LockMode.WRITER);
  }

  /// Makes a file writable if this user cannot write to it.
  public static void thaw(Path file) throws IOException {
    if (Files.exists(file) && !Files.isWritable(file)) {
      Fence.setWritable(file, true);
    }
  }

  /// Deletes a layer's file durably. Returns the bytes freed, or 0 if it was already missing. On a
  /// block device, only the header is wiped.
  ///
  /// @throws io.varve.image.ImageInUseException if a process has it open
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
      long bytes = Qcow2Space.allocatedBytes(claimed);
      fence.deleteClaimed(claimed);
      Directories.flush(folderOf(file));
      return bytes;
    }
  }

  /// Refuses a chain in which a backing file is not the expected layer, because a file was replaced
  /// or another program changed a header.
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
          base instanceof Qcow2Layer other
                  && other.identity().isPresent()
                  && parent != null
                  && base.name().endsWith(PoolDirectory.fileName(parent))
              ? "Restore the right file. To recover what does not depend on it: "
                  + rescan(layer)
                  + "."
              : "If another program has changed the chain of a libvirt VM, run 'varve vm take-in"
                  + " VM'. Otherwise restore the right file; 'varve doctor' lists the choices.");
    }
  }

  private static String rescan(Qcow2Layer layer) throws IOException {
    Path file = Path.of(layer.name());
    return "varve pool rescan "
        + (Files.exists(file) && !Files.isRegularFile(file) ? "DEVICE" : PoolFile.nameAround(file));
  }

  private static boolean isLayer(Qcow2Layer layer, UUID id) throws IOException {
    return layer.identity().map(own -> own.layerId().equals(id)).orElse(false);
  }

  /// A device cannot be deleted. Without its header it is no longer an image.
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
    List<Path> files = listUnsorted(folder);
    files.sort(null);
    return files;
  }

  static List<Path> listUnsorted(Path folder) throws IOException {
    List<Path> files = new ArrayList<>();
    try (DirectoryStream<Path> all = Files.newDirectoryStream(folder)) {
      all.forEach(files::add);
    }
    files.removeIf(Directories::isHiddenDeleted);

    return files;
  }
}

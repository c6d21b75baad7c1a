// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore.live;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskSession;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.recovery.Restores;
import io.varve.image.BackingReference;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// The files that the guest of a live restore writes to, in `restoring/` of the pool. Each is
/// backed by an NBD export of the replica, so that no program can take it for a complete image.
public record RestoreOverlays(PoolDirectory poolDir, String vm) {
  private static final int LONGEST_SOCKET = 107;
  private static final int PIECE = 1 << 20;

  /// Names the restore's lock and its files.
  public UUID id() {
    return UUID.nameUUIDFromBytes(("restore " + vm).getBytes(UTF_8));
  }

  public Path folder() {
    return poolDir
        .root()
        .resolve(PoolDirectory.RESTORING)
        .resolve(id().toString().substring(0, 13));
  }

  public Path socket() {
    return folder().resolve("nbd");
  }

  /// @param disk its position in the snapshot
  public Path file(int disk) {
    return folder().resolve(disk + ".qcow2");
  }

  /// The definition that a replaced VM had, for its error policies.
  public Path definition() {
    return folder().resolve("definition");
  }

  public boolean exist() {
    return Files.exists(file(0));
  }

  /// Refuses a new restore that would take over the overlays of an unknown one.
  public void requireAbsent() {
    if (exist()) {
      throw new AlreadyExistsException(
          ProblemCode.FILE_EXISTS,
          folder() + " has a guest's writes from a restore that the pool does not list",
          "Move that directory away, or restore under another name with --as NAME.");
    }
  }

  /// The path becomes part of a URI, which libvirt and QEMU would unescape differently.
  public void requireUsableSocket() {
    String path = socket().toString();
    if (path.length() > LONGEST_SOCKET || !path.matches("[\\w./-]+")) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "a live restore needs a socket at "
              + path
              + ", which is too long or has special characters",
          "Use a pool with a shorter and plainer path, or omit --live.");
    }
  }

  /// Creates those that are missing.
  public void create(Fence fence, List<Restores.Disk> disks) throws IOException {
    for (Path folder : List.of(LayerFiles.folderOf(folder()), folder())) {
      if (!Files.isDirectory(folder)) {
        Ownership.createFolder(folder, poolDir.folder());
        Directories.flush(LayerFiles.folderOf(folder));
      }
    }
    for (int i = 0; i < disks.size(); i++) {
      if (!Files.exists(file(i))) {
        String uri = "nbd+unix:///%s?socket=%s".formatted(disks.get(i).device(), socket());
        LayerFiles.make(
            fence,
            file(i),
            Overlays.shape(poolDir, disks.get(i).size())
                .withBacking(new BackingReference(uri, "raw")));
        Ownership.of(poolDir.folder()).giveOwnerTo(file(i));
      }
    }
    Directories.flush(folder());
  }

  /// Opens an overlay, and keeps its VM from starting until it is closed.
  public Qcow2Layer lock(int disk) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(file(disk), FileAccess.READ_ONLY, LockMode.SHARED_READER),
        Qcow2Options.readOnly().withRequireWhole(true));
  }

  /// Writes what the guest has changed into its disk.
  public static void copy(Qcow2Layer overlay, DiskSession disk, Progress progress)
      throws IOException {
    if (overlay.size() != disk.size()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "a disk was resized during its restore",
          "Give the overlay in the pool's folder restoring its former size again.");
    }
    ByteBuffer buffer = ByteBuffer.allocateDirect(PIECE);
    for (long at = 0; at < overlay.size(); ) {
      LayerExtent extent = overlay.lookup(GuestOffset.of(at), overlay.size() - at);
      long length = extent.length();
      if (extent.kind().readsAsZeroHere()) {
        disk.zero(at, length);
      } else if (extent.kind() != ExtentKind.NONE) {
        buffer.clear().limit((int) Math.min(length, PIECE));
        length = overlay.readHeld(GuestOffset.of(at), buffer);
        disk.write(at, buffer.flip());
      }
      at += length;
      progress.advance(at, overlay.size());
    }
    disk.flush();
  }

  public void delete(Fence fence) throws IOException {
    fence.deleteFolder(folder());
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// The private folder of one lock holder, `work/<lock>.<random>`. Only [Fence] uses it.
///
/// Nothing in it is needed after a crash, so it is never flushed.
///
/// @param reserve true if it is the borrowed `work/reserve`
record WorkFolder(Path path, boolean reserve) {
  /// An empty folder that a holder borrows if the file system is too full to create one.
  private static final String RESERVE = "reserve";

  /// The prefix of a revoked folder that NFS or FUSE keeps for a deleted file that is still open.
  private static final String REVOKED = "revoked";

  private static final int MOST_ATTEMPTS = 100;

  /// The log is locked often and replaced rarely. Its work folders have their own parent, which is
  /// normally absent, so that looking for them costs one system call.
  private static Path parent(PoolDirectory poolDir, LockScope scope) {
    Path work = poolDir.root().resolve(PoolDirectory.WORK);
    return scope.equals(LockScope.LOG) ? work.resolve(scope.name()) : work;
  }

  /// Creates `work` and its reserve if they are missing. Layers are built there, so it gets the
  /// owner, group and mode of `layers`.
  static void prepare(Path root) throws IOException {
    Path work = root.resolve(PoolDirectory.WORK);
    Path layers = root.resolve(PoolDirectory.LAYERS);
    ensure(work, Files.isDirectory(layers) ? layers : root);
    ensure(work.resolve(RESERVE), work);
  }

  private static void ensure(Path folder, Path like) throws IOException {
    try {
      Ownership.createFolder(folder, like);
    } catch (FileAlreadyExistsException _) {
      // Another process created it.
    }
  }

  static WorkFolder create(PoolDirectory poolDir, LockScope scope, UUID random) throws IOException {
    Path parent = parent(poolDir, scope);
    Path path = parent.resolve(scope.name() + "." + random);
    try {
      try {
        Ownership.createFolder(path, parent);
      } catch (NoSuchFileException _) {
        prepare(poolDir.root());
        ensure(parent, poolDir.root().resolve(PoolDirectory.WORK));
        Ownership.createFolder(path, parent);
      }
      return new WorkFolder(path, false);
    } catch (AccessDeniedException | NoSuchFileException e) {
      throw e;
    } catch (FileSystemException e) {
      return borrowReserve(path, e);
    }
  }

  private static WorkFolder borrowReserve(Path path, FileSystemException failure)
      throws IOException {
    try {
      Files.move(path.resolveSibling(RESERVE), path, StandardCopyOption.ATOMIC_MOVE);
      return new WorkFolder(path, true);
    } catch (IOException e) {
      failure.addSuppressed(e);
      String reason = String.valueOf(failure.getReason());
      if (reason.contains("No space") || reason.contains("quota")) {
        IOException full = new NoSpaceException(path.getParent() + ": create: " + reason);
        full.initCause(failure);
        throw full;
      }
      throw failure;
    }
  }

  /// Lists the folders whose holders cannot hold their lock together with this one.
  static List<Path> conflicting(PoolDirectory poolDir, LockScope scope) throws IOException {
    Path parent = parent(poolDir, scope);
    List<Path> found = new ArrayList<>();
    for (Path folder : list(parent)) {
      String lock = lockOf(folder);
      if (scope.excludes(lock) || lock.equals(REVOKED)) {
        found.add(folder);
      }
    }
    return found;
  }

  /// Lists the jobs that have a work folder.
  static List<UUID> jobs(PoolDirectory poolDir) throws IOException {
    return list(poolDir.root().resolve(PoolDirectory.WORK)).stream()
        .map(WorkFolder::lockOf)
        .filter(lock ->
            lock.matches(LockScope.JOB + "\\p{XDigit}{8}(-\\p{XDigit}{4}){4}\\p{XDigit}{8}"))
        .map(lock -> UUID.fromString(lock.substring(LockScope.JOB.length())))
        .toList();
  }

  private static String lockOf(Path folder) {
    String name = String.valueOf(folder.getFileName());
    return name.substring(0, Math.max(0, name.indexOf('.')));
  }

  private static List<Path> list(Path folder) throws IOException {
    try {
      return LayerFiles.list(folder);
    } catch (NoSuchFileException _) {
      return List.of();
    }
  }

  /// Empties and removes the folders of earlier holders.
  static void revoke(PoolDirectory poolDir, LockScope scope, List<Path> folders)
      throws IOException {
    if (!scope.exclusive() && !Files.isWritable(parent(poolDir, scope))) {
      // A user who cannot change the pool has nothing to protect.
      return;
    }
    for (Path folder : folders) {
      removeOrRetire(folder);
    }
    try {
      // A holder that crashed may have borrowed the reserve.
      prepare(poolDir.root());
    } catch (FileSystemException _) {
      // The file system is full. The next revocation, or `doctor --fix`, tries again.
    }
  }

  private static void removeOrRetire(Path folder) throws IOException {
    if (!remove(folder) && !lockOf(folder).equals(REVOKED)) {
      Path retired = folder.resolveSibling(REVOKED + "." + folder.getFileName());
      Files.move(folder, retired, StandardCopyOption.ATOMIC_MOVE);
    }
  }

  /// Deletes a tree without following links. Returns false if deleted files that are still open
  /// keep a folder of it.
  static boolean remove(Path folder) throws IOException {
    // Its holder may be running, and add an entry after the listing.
    for (int i = 0; i < MOST_ATTEMPTS; i++) {
      try {
        Files.deleteIfExists(folder);
        return true;
      } catch (DirectoryNotEmptyException _) {
        if (!empty(folder)) {
          return false;
        }
      }
    }
    throw new DirectoryNotEmptyException(folder.toString());
  }

  private static boolean empty(Path folder) throws IOException {
    boolean emptied = true;
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(folder)) {
      for (Path entry : entries) {
        emptied &= !Directories.isHiddenDeleted(entry) && remove(entry);
      }
    } catch (NoSuchFileException _) {
      // Its holder, or another reader that got the lock, has removed it.
    }
    return emptied;
  }

  /// Removes this folder, or returns it as the reserve.
  void release() {
    try {
      if (reserve) {
        empty(path);
        Files.move(path, path.resolveSibling(RESERVE), StandardCopyOption.ATOMIC_MOVE);
      } else {
        removeOrRetire(path);
      }
      if (lockOf(path).equals(LockScope.LOG.name())) {
        Files.deleteIfExists(LayerFiles.folderOf(path));
      }
    } catch (IOException _) {
      // This does not affect the operation's outcome. The next holder of the lock removes the
      // folder, or reports why it cannot.
    }
  }
}

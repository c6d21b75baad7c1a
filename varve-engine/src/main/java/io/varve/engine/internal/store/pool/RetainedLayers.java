// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.ffi.Fd;
import io.varve.ffi.FileStat;
import io.varve.ffi.FileSystemStat;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/// Keeps a name for each deleted or replaced layer that a host still reads.
///
/// An NFS server keeps a file without a name only until it restarts, and a client protects only its
/// own readers. On NFS, such a file is therefore linked into `retained/` before it loses its name,
/// and deleted once no host holds its image lock. A pool that has this folder uses it on every
/// mount, because the NFS server itself may be one of its hosts.
public final class RetainedLayers {
  public static final String FOLDER = "retained";

  interface CreateFolder {
    void run(Path folder) throws IOException;
  }

  /// Returns false if the file system refuses the link.
  interface Link {
    boolean run(Path file, Path name) throws IOException;
  }

  private RetainedLayers() {}

  /// Call before a file loses its name. The link is durable on return. Does nothing for a file that
  /// is not a layer, has another name or has no reader.
  static void retain(PoolDirectory poolDir, Path file, CreateFolder createFolder, Link addName)
      throws IOException {
    if (!poolDir.virtual()
        || !poolDir.folder().equals(file.getParent())
        || !Files.isRegularFile(file)
        || !isNeeded(poolDir)
        || names(poolDir, file) > 1
        || !ImageUse.of(file).read()) {
      return;
    }
    Path link = linkOf(poolDir, FileStat.of(file).inode());
    createFolder.run(folder(poolDir));
    if (!Files.exists(link) && !addName.run(file, link)) {
      throw new IOException(
          "cannot link %s into %s for its readers".formatted(file, folder(poolDir)));
    }
    Directories.flush(folder(poolDir));
  }

  private static boolean isNeeded(PoolDirectory poolDir) throws IOException {
    if (Files.isDirectory(folder(poolDir))) {
      return true;
    }
    try (Fd root = Fd.open(poolDir.root(), 0)) {
      return root.fileSystem().type() == FileSystemStat.NFS;
    }
  }

  /// The number of a file's names, without the one in `retained/`.
  public static int names(PoolDirectory poolDir, Path file) throws IOException {
    int links = (Integer) Files.getAttribute(file, "unix:nlink");
    return links > 0
            && poolDir.virtual()
            && Files.exists(linkOf(poolDir, FileStat.of(file).inode()))
        ? links - 1
        : links;
  }

  /// The retained files. After a crash, one may also still be a layer.
  public static List<Path> list(PoolDirectory poolDir) throws IOException {
    if (!poolDir.virtual() || !Files.isDirectory(folder(poolDir))) {
      return List.of();
    }
    try (Stream<Path> files = Files.list(folder(poolDir))) {
      return files.filter(file -> file.toString().endsWith(PoolDirectory.SUFFIX)).sorted().toList();
    }
  }

  /// False if a host holds the file's image lock, or has just deleted the file.
  public static boolean isUnread(Path file) throws IOException {
    try {
      return !ImageUse.of(file).read();
    } catch (NoSuchFileException _) {
      return false;
    }
  }

  private static Path folder(PoolDirectory poolDir) {
    return poolDir.root().resolve(FOLDER);
  }

  /// The inode number is unique while the link exists, whereas a merge reuses a layer's name.
  private static Path linkOf(PoolDirectory poolDir, long inode) {
    return folder(poolDir).resolve(Long.toUnsignedString(inode) + PoolDirectory.SUFFIX);
  }
}

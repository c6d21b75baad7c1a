// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.chain.side.SideStores;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// The files of a chain index, changed under a family's [Fence]. The index is a cache and may be
/// deleted at any time, but a stale writer could replace its pages with others that have valid
/// checksums.
record FencedIndexFiles(Fence fence, Path folder) implements SideStores {
  @Override
  public @Nullable Storage open(String name, boolean write) throws IOException {
    Path file = folder.resolve(name);
    try {
      return write
          ? Fence.openForWriting(file, LockMode.NONE)
          : FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE);
    } catch (NoSuchFileException _) {
      return null;
    }
  }

  /// A file under a temporary name stays in the work folder until it is renamed.
  @Override
  public Storage create(String name) throws IOException {
    Ownership.ensureSubfolder(folder);
    boolean temporary = name.endsWith(PoolDirectory.UNFINISHED);
    Path file = folder.resolve(temporary ? finalName(name) : name);
    fence.createStaged(file, LockMode.NONE).close();
    if (!temporary) {
      fence.publish(file);
    }
    return Fence.openForWriting(temporary ? fence.staged(file) : file, LockMode.NONE);
  }

  private static String finalName(String temporary) {
    return temporary.substring(0, temporary.length() - PoolDirectory.UNFINISHED.length());
  }

  @Override
  public void rename(String from, String to) throws IOException {
    if (!from.equals(to + PoolDirectory.UNFINISHED)) {
      throw new IllegalArgumentException(from + " is not the temporary name of " + to);
    }
    fence.publish(folder.resolve(to));
  }

  @Override
  public void delete(String name) throws IOException {
    fence.delete(folder.resolve(name));
  }

  @Override
  public void sweep(String family, String records, String pages) throws IOException {
    if (!Files.isDirectory(folder)) {
      return;
    }
    try (DirectoryStream<Path> files = Files.newDirectoryStream(folder, family + "*")) {
      for (Path file : files) {
        if (SideStores.isObsolete(String.valueOf(file.getFileName()), family, records, pages)) {
          fence.delete(file);
        }
      }
    }
  }
}

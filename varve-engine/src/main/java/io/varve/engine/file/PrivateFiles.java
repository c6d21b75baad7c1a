// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Objects;
import java.util.Set;

/// Creates files and directories that only their owner can access, under any umask.
public final class PrivateFiles {
  private PrivateFiles() {}

  /// Creates a directory durably, unless it exists. Missing parents follow the umask.
  public static void createFolder(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      Path parent = Objects.requireNonNull(folder.toAbsolutePath().getParent());
      AtomicFile.createFolder(parent);
      Files.createDirectories(
          folder,
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      Directories.flush(parent);
    }
  }

  /// Opens a file for reading and writing, and creates it if necessary.
  public static FileChannel open(Path file) throws IOException {
    return FileChannel.open(
        file,
        Set.of(StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE),
        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
  }
}

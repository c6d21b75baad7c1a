// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.ResticRepository;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/// The space of the file system that a directory repository is stored in.
public record RepositoryDrive(long freeBytes, long totalBytes) {
  /// Null for a bucket, and unless this very repository is at its location: an empty mount point
  /// and another drive there have other figures.
  public static @Nullable RepositoryDrive of(Repositories home, Repositories.Entry entry)
      throws IOException {
    if (entry.settings().s3() != null) {
      return null;
    }
    Path root = Path.of(entry.settings().location());
    Path config = root.resolve(ResticRepository.CONFIG);
    if (!Files.isRegularFile(config) || !Files.isReadable(config)) {
      return null;
    }
    byte[] known = home.inventory(entry).config();
    try (InputStream in = Files.newInputStream(config)) {
      if (known != null && !Arrays.equals(known, in.readNBytes(known.length + 1))) {
        return null;
      }
    } catch (NoSuchFileException _) {
      return null;
    }
    File folder = root.toFile();
    return new RepositoryDrive(folder.getUsableSpace(), folder.getTotalSpace());
  }
}

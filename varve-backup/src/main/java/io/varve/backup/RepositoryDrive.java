// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.ResticRepository;
import io.varve.engine.StoreException;
import io.varve.engine.file.HangGuard;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The space of the file system that a directory repository is stored in.
public record RepositoryDrive(long freeBytes, long totalBytes) {
  /// Null for a bucket, and unless this very repository is at its location: an empty mount point
  /// and another drive there have other figures. Also null if the file system hangs.
  public static @Nullable RepositoryDrive of(Repositories home, Repositories.Entry entry)
      throws IOException {
    if (entry.settings().s3() != null) {
      return null;
    }
    Path root = Path.of(entry.settings().location());
    byte[] known = home.inventory(entry).config();
    try {
      return HangGuard.of(root)
          .call(HangGuard.Deadline.PROBE, () -> Optional.ofNullable(measure(root, known)))
          .orElse(null);
    } catch (StoreException _) {
      // Its presence shows the hang.
      return null;
    }
  }

  private static @Nullable RepositoryDrive measure(Path root, byte @Nullable [] known)
      throws IOException {
    Path config = root.resolve(ResticRepository.CONFIG);
    if (!Files.isRegularFile(config) || !Files.isReadable(config)) {
      return null;
    }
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

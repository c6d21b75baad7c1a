// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.Names;
import io.varve.image.storage.Directories;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Names of renamed disks whose own files do not all say so yet: a VM that has its disk open owns
/// the header. One file for each disk in the folder `renamed` of a virtual pool, called by the
/// disk's id, with its name as text. It counts above the headers, and goes once they say the same.
public final class NewNames {
  public static final String FOLDER = "renamed";

  private static final int LONGEST = 256;

  private NewNames() {}

  /// Notes a name in place of an earlier one; durable on return.
  public static void note(Fence fence, UUID disk, String name) throws IOException {
    PoolSite site = fence.site();
    Path folder = site.root().resolve(FOLDER);
    if (!Files.isDirectory(folder)) {
      Ownership.share(site.root(), Files.createDirectories(folder));
      Directories.flush(site.root());
    }
    fence.write(folder.resolve(disk.toString()), (name + "\n").getBytes(StandardCharsets.UTF_8));
  }

  /// The name that is noted for a disk.
  public static Optional<String> of(PoolSite site, UUID disk) throws IOException {
    Path file = site.root().resolve(FOLDER).resolve(disk.toString());
    return site.virtual() && Files.exists(file) ? read(file) : Optional.empty();
  }

  private static Optional<String> read(Path file) throws IOException {
    if (Files.size(file) > LONGEST) {
      return Optional.empty();
    }
    return Optional.of(Files.readString(file).strip()).filter(Names::isValid);
  }

  /// All that are noted, by disk.
  public static Map<UUID, String> all(PoolSite site) throws IOException {
    Map<UUID, String> names = new HashMap<>();
    Path folder = site.root().resolve(FOLDER);
    if (!site.virtual() || !Files.isDirectory(folder)) {
      return names;
    }
    try (Stream<Path> files = Files.list(folder)) {
      for (Path file : files.toList()) {
        UUID disk = diskOf(file);
        if (disk != null) {
          read(file).ifPresent(name -> names.put(disk, name));
        }
      }
    }
    return names;
  }

  private static @Nullable UUID diskOf(Path file) {
    try {
      return UUID.fromString(String.valueOf(file.getFileName()));
    } catch (IllegalArgumentException _) {
      return null;
    }
  }

  /// The headers say it, or the disk is gone.
  public static void forget(Fence fence, UUID disk) throws IOException {
    Path folder = fence.site().root().resolve(FOLDER);
    if (fence.site().virtual() && fence.delete(folder.resolve(disk.toString()))) {
      Directories.flush(folder);
    }
  }
}

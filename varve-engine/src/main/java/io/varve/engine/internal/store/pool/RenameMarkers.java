// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.text.Names;
import io.varve.image.storage.internal.Directories;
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

/// The new names of disks whose headers cannot all be updated yet, because a VM has the disk open.
/// Each is a text file in the pool's folder `renamed`, named after the disk's id. It overrides the
/// headers, and is deleted once they agree.
public final class RenameMarkers {
  public static final String FOLDER = "renamed";

  private static final int LONGEST = 256;

  private RenameMarkers() {}

  /// Records a name durably, replacing an earlier one.
  public static void note(Fence fence, UUID disk, String name) throws IOException {
    PoolDirectory poolDir = fence.poolDir();
    Path folder = poolDir.root().resolve(FOLDER);
    if (!Files.isDirectory(folder)) {
      Ownership.ensureSubfolder(folder);
      Directories.flush(poolDir.root());
    }
    fence.write(folder.resolve(disk.toString()), (name + "\n").getBytes(StandardCharsets.UTF_8));
  }

  /// The recorded name of a disk.
  public static Optional<String> of(PoolDirectory poolDir, UUID disk) throws IOException {
    Path file = poolDir.root().resolve(FOLDER).resolve(disk.toString());
    return poolDir.virtual() && Files.exists(file) ? read(file) : Optional.empty();
  }

  private static Optional<String> read(Path file) throws IOException {
    if (Files.size(file) > LONGEST) {
      return Optional.empty();
    }
    return Optional.of(Files.readString(file).strip()).filter(Names::isValid);
  }

  /// All recorded names, by disk.
  public static Map<UUID, String> all(PoolDirectory poolDir) throws IOException {
    Map<UUID, String> names = new HashMap<>();
    Path folder = poolDir.root().resolve(FOLDER);
    if (!poolDir.virtual() || !Files.isDirectory(folder)) {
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

  /// Deletes the marker, once the headers have the name or the disk is deleted.
  public static void forget(Fence fence, UUID disk) throws IOException {
    Path folder = fence.poolDir().root().resolve(FOLDER);
    if (fence.poolDir().virtual() && fence.delete(folder.resolve(disk.toString()))) {
      Directories.flush(folder);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The layers that a rescan has refused or dropped. Nothing may use them until another rescan lists
/// them.
///
/// Each has a marker file in the pool's folder `refused`, named after its id. A row would not do:
/// the markers must survive the restore of an older metadata log, and libvirt's hook reads them.
public final class RefusedLayers {
  public static final String FOLDER = "refused";

  private static final int LONGEST = 256;
  private static final String ID = "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}";
  private static final Pattern DROPPED =
      Pattern.compile("dropped (%1$s) (%1$s|-) (-?\\d{1,18})\n".formatted(ID));

  private RefusedLayers() {}

  /// What was known about a layer when a rescan dropped it.
  ///
  /// @param parentFrozen the freeze time in the backing layer's header. It identifies the contents:
  ///   a layer that is restored as an active one and frozen again gets another
  public record Dropped(UUID disk, @Nullable UUID parent, long parentFrozen) {}

  private static Path marker(PoolDirectory poolDir, UUID layer) {
    return poolDir.root().resolve(FOLDER).resolve(layer.toString());
  }

  /// True if the layer is refused or was dropped.
  public static boolean has(PoolDirectory poolDir, UUID layer) {
    return poolDir.virtual() && Files.exists(marker(poolDir, layer));
  }

  /// The layers that are refused or were dropped.
  public static Set<UUID> all(PoolDirectory poolDir) throws IOException {
    Set<UUID> layers = new HashSet<>();
    Path folder = poolDir.root().resolve(FOLDER);
    if (poolDir.virtual() && Files.isDirectory(folder)) {
      for (Path file : LayerFiles.list(folder)) {
        PoolDirectory.layerOf(Path.of(file + PoolDirectory.SUFFIX)).ifPresent(layers::add);
      }
    }
    return layers;
  }

  /// Empty unless the layer was dropped.
  public static Optional<Dropped> dropped(PoolDirectory poolDir, UUID layer) throws IOException {
    Path file = marker(poolDir, layer);
    if (!has(poolDir, layer) || Files.size(file) > LONGEST) {
      return Optional.empty();
    }
    Matcher line = DROPPED.matcher(Files.readString(file, StandardCharsets.ISO_8859_1));
    return line.matches()
        ? Optional.of(
            new Dropped(
                UUID.fromString(line.group(1)),
                line.group(2).equals("-") ? null : UUID.fromString(line.group(2)),
                Long.parseLong(line.group(3))))
        : Optional.empty();
  }

  /// @throws DamagedException if the layer is refused or was dropped
  public static void requireNone(PoolDirectory poolDir, UUID layer) {
    if (has(poolDir, layer)) {
      throw new DamagedException(ProblemCode.MIXED_FILES, why(poolDir, layer), cure(poolDir));
    }
  }

  public static String why(PoolDirectory poolDir, UUID layer) {
    return "a rescan has refused %s, because the files of its disk may be of different ages"
        .formatted(poolDir.file(PoolDirectory.fileName(layer)));
  }

  public static String cure(PoolDirectory poolDir) {
    return "Check them again, and list the choices: varve pool rescan "
        + poolDir.row().name()
        + ".";
  }

  /// Marks a layer durably. A dropped one stays dropped.
  public static void refuse(Fence fence, UUID layer) throws IOException {
    if (!has(fence.poolDir(), layer)) {
      write(fence, layer, "refused\n");
    }
  }

  /// Marks a layer durably as dropped. The first record counts.
  public static void drop(Fence fence, UUID layer, Dropped it) throws IOException {
    if (dropped(fence.poolDir(), layer).isEmpty()) {
      write(
          fence,
          layer,
          "dropped "
              + it.disk
              + " "
              + (it.parent == null ? "-" : it.parent)
              + " "
              + it.parentFrozen
              + "\n");
    }
  }

  private static void write(Fence fence, UUID layer, String line) throws IOException {
    PoolDirectory poolDir = fence.poolDir();
    Path folder = poolDir.root().resolve(FOLDER);
    if (!Files.isDirectory(folder)) {
      Ownership.ensureSubfolder(folder);
      Directories.flush(poolDir.root());
    }
    fence.write(marker(poolDir, layer), line.getBytes(StandardCharsets.US_ASCII));
  }

  /// Deletes a layer's marker durably.
  public static void clear(Fence fence, UUID layer) throws IOException {
    if (fence.delete(marker(fence.poolDir(), layer))) {
      Directories.flush(fence.poolDir().root().resolve(FOLDER));
    }
  }
}

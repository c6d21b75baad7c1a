// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Family;
import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Checks that each layer file of a family's disks exists and has the expected ID.
///
/// A backing chain that several clones share is checked once. No frozen layer is opened if the
/// chain index is current.
///
/// Thread-safe.
public final class ChainHealth {
  private final PoolDirectory poolDir;
  private final Family family;
  private final LayerSpaces spaces;
  private final Map<UUID, Optional<String>> known = new ConcurrentHashMap<>();

  public ChainHealth(PoolDirectory poolDir, Family family, LayerSpaces spaces) {
    this.poolDir = poolDir;
    this.family = family;
    this.spaces = spaces;
  }

  /// Describes the first problem with a disk's files, or returns null.
  public @Nullable String problem(DiskRow disk) {
    LayerRow active = family.layer(disk.activeLayer());
    if (active == null) {
      return null;
    }
    String own = problem(active);
    UUID parent = active.parent();
    if (own != null || parent == null) {
      return own;
    }
    return known
        .computeIfAbsent(parent, id -> Optional.ofNullable(beneath(active.family(), id)))
        .orElse(null);
  }

  private @Nullable String beneath(UUID familyId, UUID parent) {
    List<LayerRow> chain = family.chain(parent);
    // The chain index is read whole, which costs more than a short chain if it has many clones.
    if ((chain.size() < ChainIndexes.LEAST_DEPTH && chain.stream().allMatch(this::isCached))
        || ChainIndexes.isUnchanged(poolDir, familyId, parent)) {
      return null;
    }
    for (LayerRow layer : chain) {
      String problem = problem(layer);
      if (problem != null) {
        return problem;
      }
    }
    return null;
  }

  private boolean isCached(LayerRow layer) {
    LayerSpaces.LayerSpace cached = spaces.cached(poolDir.file(layer));
    return cached != null && layer.id().equals(cached.id());
  }

  private @Nullable String problem(LayerRow layer) {
    Path file = poolDir.file(layer);
    if (!Files.exists(file)) {
      return "its layer " + file + " is missing";
    }
    try {
      return layer.id().equals(spaces.of(file).id())
          ? null
          : "another image has replaced its layer " + file;
    } catch (ImageInUseException _) {
      // A merge on a nearly full file system temporarily locks out readers.
      return null;
    } catch (IOException e) {
      return Problems.of(e).getMessage();
    }
  }
}

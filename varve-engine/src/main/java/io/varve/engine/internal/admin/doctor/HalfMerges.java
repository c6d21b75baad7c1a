// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.internal.disk.merge.MergeCommit;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Rolls back downward merges that were interrupted between the header update and the rename, and
/// whose journal is lost. The target then has the identity of the top layer but its own file name.
/// Rolling forward is unsafe, because a VM may since have written to the old top layer.
final class HalfMerges {
  private final PoolDirectory poolDir;
  private final Map<UUID, VarveIdentity> byFile = new HashMap<>();

  private HalfMerges(PoolDirectory poolDir) {
    this.poolDir = poolDir;
  }

  /// Returns the files that were rolled back. The caller holds the pool's lock.
  static List<Path> undo(PoolDirectory poolDir) throws IOException {
    return poolDir.virtual() && Files.isDirectory(poolDir.folder())
        ? new HalfMerges(poolDir).undoAll()
        : List.of();
  }

  private List<Path> undoAll() throws IOException {
    read();
    List<Path> undone = new ArrayList<>();
    for (Map.Entry<UUID, VarveIdentity> entry : byFile.entrySet()) {
      UUID top = entry.getValue().layerId();
      if (top.equals(entry.getKey())) {
        continue;
      }
      Path file = poolDir.file(PoolDirectory.fileName(entry.getKey()));
      if (Fence.isSameFile(file, poolDir.file(PoolDirectory.fileName(top)))) {
        // It has replaced the top layer, and still has its old name too.
        Fence.current(poolDir).delete(file);
      } else if (isBackedBy(top, entry.getKey())) {
        LayerFiles.relabel(file, top, own -> MergeCommit.beneath(own, entry.getKey()));
        undone.add(file);
      }
    }
    return undone;
  }

  private void read() throws IOException {
    try (Stream<Path> files = Files.list(poolDir.folder())) {
      for (Path file : files.sorted().toList()) {
        UUID id = idOf(file);
        if (id != null) {
          identity(file, id);
        }
      }
    }
  }

  private void identity(Path file, UUID id) {
    try {
      LayerFiles.identity(file).ifPresent(own -> byFile.put(id, own));
    } catch (IOException _) {
      // The scan reports damaged and unreadable files.
    }
  }

  private static @Nullable UUID idOf(Path file) {
    String name = String.valueOf(file.getFileName());
    try {
      return name.endsWith(PoolDirectory.SUFFIX)
          ? UUID.fromString(name.substring(0, name.length() - PoolDirectory.SUFFIX.length()))
          : null;
    } catch (IllegalArgumentException _) {
      return null;
    }
  }

  /// True if the file named after `top` has the file named after `beneath` in its backing chain.
  private boolean isBackedBy(UUID top, UUID beneath) {
    VarveIdentity at = byFile.get(top);
    for (int depth = 0; at != null && depth < byFile.size(); depth++) {
      UUID parent = at.parentId();
      if (parent == null || parent.equals(top)) {
        return false;
      }
      if (parent.equals(beneath)) {
        return true;
      }
      at = byFile.get(parent);
    }
    return false;
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.model.NodeRole;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Combines the checksum files of merged layers, and deletes those that nothing refers to. Neither
/// changes any checksum, so it may be interrupted or left out.
record ChecksumCleanup(Context context, PoolDirectory poolDir) {
  /// Used in place of a job id. Its holder may replace and delete checksum files.
  static final UUID LOCK = new UUID(0x6368_6563_6b73_756dL, 0);

  /// Does nothing if another process is at it.
  void run() throws IOException {
    if (!orphans(stored()).isEmpty() || !cutLoose().isEmpty()) {
      try (PoolLocks.Held held = context.locks().tryJob(poolDir, LOCK)) {
        if (held != null) {
          run(held.fence());
        }
      }
    }
  }

  void run(Fence fence) throws IOException {
    Set<UUID> orphans = orphans(stored());
    Map<UUID, ChecksumRow> checksummed = context.read(tx -> ChecksumRow.all(tx, poolDir));
    for (LayerRow layer : context.read(tx -> tx.layersOfPool(poolDir.row().id()))) {
      if (checksummed.containsKey(layer.id())
          || Files.exists(new ChecksumFiles(poolDir).file(layer.id()))) {
        combine(fence, layer, orphans);
      }
    }
    context.write(tx -> {
      for (UUID id : orphans) {
        ChecksumRow.ROWS.in(tx, poolDir.row().id()).delete(id);
        new FileStamps(context, poolDir).delete(tx, id);
      }
    });
    for (UUID id : orphans) {
      fence.delete(new ChecksumFiles(poolDir).file(id));
      fence.delete(new FreedRanges(context, poolDir).file(id));
    }
  }

  /// @param orphans loses those that the layer still needs
  private void combine(Fence fence, LayerRow layer, Set<UUID> orphans) throws IOException {
    ChecksumFiles files = new ChecksumFiles(poolDir);
    try {
      UUID base = files.header(layer.id()).base();
      if (base == null || base.equals(layer.parent())) {
        return;
      }
      List<UUID> merged = files.own(layer).stream().map(each -> each.header().layer()).toList();
      context.write(tx -> {
        // The result counts as verified when its oldest part was.
        Map<UUID, ChecksumRow> rows = ChecksumRow.all(tx, poolDir);
        long oldest =
            merged.stream()
                .mapToLong(id -> rows.containsKey(id) ? rows.get(id).verifiedMillis() : 0)
                .min()
                .orElse(0);
        ChecksumRow.change(tx, layer, row -> row.withVerified(oldest));
      });
      files.write(fence, files.combined(layer));
    } catch (ChecksumFiles.Invalid _) {
      // Verification reports it. Until then it is unknown which files the layer needs.
      orphans.clear();
    }
  }

  /// The layers that have a file or a row.
  private Set<UUID> stored() throws IOException {
    Set<UUID> ids = new HashSet<>(context.read(tx -> ChecksumRow.all(tx, poolDir)).keySet());
    if (Files.isDirectory(ChecksumFiles.folder(poolDir))) {
      for (Path file : LayerFiles.list(ChecksumFiles.folder(poolDir))) {
        String name = String.valueOf(file.getFileName()).replace(FreedRanges.SUFFIX, "");
        PoolDirectory.layerOf(file.resolveSibling(name + PoolDirectory.SUFFIX)).ifPresent(ids::add);
      }
    }
    return ids;
  }

  /// The metadata may be older than the files, so both must lack the layer.
  private Set<UUID> orphans(Set<UUID> stored) {
    Set<UUID> orphans = new HashSet<>(stored);
    context
        .read(tx -> tx.layersOfPool(poolDir.row().id()))
        .forEach(row -> orphans.remove(row.id()));
    orphans.removeIf(id -> Files.exists(poolDir.file(PoolDirectory.fileName(id))));
    return orphans;
  }

  /// Flattened layers that still refer to the checksums of their former parents.
  private List<UUID> cutLoose() throws IOException {
    List<UUID> layers = new ArrayList<>();
    ChecksumFiles files = new ChecksumFiles(poolDir);
    for (LayerRow row : context.read(tx -> tx.layersOfPool(poolDir.row().id()))) {
      try {
        if (row.parent() == null
            && row.role() != NodeRole.ACTIVE
            && files.header(row.id()).base() != null) {
          layers.add(row.id());
        }
      } catch (ChecksumFiles.Invalid _) {
        // It has no checksums yet, or verification reports them.
      }
    }
    return layers;
  }
}

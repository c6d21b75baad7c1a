// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.chain.side.ChainLook;
import io.varve.image.chain.side.FamilyMap;
import io.varve.image.chain.side.FamilyMapWriter;
import io.varve.image.chain.side.SideStores;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Keeps the chain indexes of a pool up to date (docs/format/side-file.md). They are only a cache,
/// so a failed update does not fail the operation: the next reader finds that a layer differs from
/// its record.
///
/// Methods that write need the family's exclusive lock, except [#catchUp].
public final class ChainIndexes {
  /// Shorter chains are opened layer by layer, which is cheap and takes QEMU's locks on all of
  /// them.
  public static final int LEAST_DEPTH = 32;

  /// The most pages that a snapshot writes, about 10 MiB; see [FamilyMapWriter#keep].
  private static final long MOST_PAGES = 2048;

  private final Context context;

  public ChainIndexes(Context context) {
    this.context = context;
  }

  private static Path folder(PoolDirectory poolDir) {
    return poolDir.root().resolve(PoolDirectory.INDEX);
  }

  /// The chain index of a family, for reading. It may be missing.
  public static FamilyMap of(PoolDirectory poolDir, UUID family) {
    return new FamilyMap(folder(poolDir), family, poolDir.folder());
  }

  /// Starts checking that all files of a chain of frozen layers exist, which is much faster than
  /// following the rows. Returns null if the chain is not indexed.
  public static @Nullable ChainLook look(PoolDirectory poolDir, UUID family, UUID newest) {
    return poolDir.virtual() ? of(poolDir, family).look(newest) : null;
  }

  /// Returns true if all files of a chain of frozen layers match their records in the index.
  public static boolean isUnchanged(PoolDirectory poolDir, UUID family, UUID newest) {
    return poolDir.virtual() && of(poolDir, family).isUnchanged(newest);
  }

  private interface Work {
    void on(FamilyMapWriter writer) throws IOException;
  }

  private void write(PoolDirectory poolDir, UUID family, Work work) {
    if (!poolDir.virtual()) {
      return;
    }
    SideStores files = new FencedIndexFiles(Fence.of(poolDir, family), folder(poolDir));
    FamilyMap map = new FamilyMap(files, family, poolDir.folder());
    try (FamilyMapWriter writer = FamilyMapWriter.open(map, context::newId)) {
      work.on(writer);
    } catch (IOException | RuntimeException _) {
      // An update is atomic, and readers detect a missing one.
    }
  }

  /// Adds a newly frozen layer if its backing chain is indexed; otherwise [#keep] must add the
  /// chain. Several threads of an operation may call this.
  public void frozen(PoolDirectory poolDir, UUID family, UUID layer, @Nullable UUID parent) {
    // Disks of one operation may be in one family, whose index has one writer at a time.
    synchronized (Fence.of(poolDir, family)) {
      write(poolDir, family, writer -> writer.add(layer, parent, MOST_PAGES));
    }
  }

  /// Indexes a whole chain of frozen layers, without a limit.
  void keep(PoolDirectory poolDir, UUID family, UUID newest) {
    write(poolDir, family, writer -> writer.keep(newest, Long.MAX_VALUE));
  }

  /// Like [#keep], for a caller without the family's lock. Does nothing if the lock is taken.
  public void catchUp(PoolDirectory poolDir, UUID family, UUID newest) {
    try (PoolLocks.Held held = context.locks().tryExclusive(poolDir, family)) {
      if (held != null) {
        keep(poolDir, family, newest);
      }
    } catch (IOException _) {
      // A read-only pool gets no index.
    }
  }

  /// Removes layers that are deleted, or whose state is unknown.
  public void lost(PoolDirectory poolDir, UUID family, List<UUID> layers) {
    write(
        poolDir,
        family,
        writer -> {
          for (UUID layer : layers) {
            writer.gone(layer);
          }
          tidy(writer);
        });
  }

  /// Compacts or deletes the index. Only operations that remove layers pay for this.
  private static void tidy(FamilyMapWriter writer) throws IOException {
    if (writer.obsolete()) {
      writer.drop();
    } else if (writer.worn()) {
      writer.collect();
    }
  }

  /// Begins a change to frozen layers that keeps their content. Checks their records first, because
  /// updating them afterwards would hide that they were already stale.
  public Change before(PoolDirectory poolDir, UUID family, List<UUID> layers) {
    Set<UUID> known = new HashSet<>();
    write(
        poolDir,
        family,
        writer -> {
          for (UUID layer : layers) {
            if (writer.knows(layer)) {
              known.add(layer);
            }
          }
        });
    return new Change(this, poolDir, family, known);
  }

  /// A change to frozen layers.
  ///
  /// @param known the layers whose records were valid when it began
  public record Change(ChainIndexes maps, PoolDirectory poolDir, UUID family, Set<UUID> known) {
    /// The header or the permissions of a layer were changed.
    public void touched(UUID layer) {
      touched(List.of(layer));
    }

    /// Like [#touched(UUID)], for several layers.
    public void touched(List<UUID> layers) {
      List<UUID> right = layers.stream().filter(known::contains).toList();
      if (!right.isEmpty()) {
        maps.write(
            poolDir,
            family,
            writer -> {
              for (UUID layer : right) {
                writer.changed(layer);
              }
            });
      }
    }

    /// Layers were merged into the top one.
    ///
    /// @param below the removed layers, newest first
    public void merged(List<UUID> below, UUID top) {
      maps.write(
          poolDir,
          family,
          writer -> {
            if (known.contains(top) && known.containsAll(below)) {
              writer.merged(below, top);
            } else {
              writer.gone(top);
              for (UUID layer : below) {
                writer.gone(layer);
              }
            }
            tidy(writer);
          });
    }
  }

  /// Deletes the indexes of all other families, since a rescan may change a family's id. The caller
  /// holds the pool's lock.
  public static void keepOnly(PoolDirectory poolDir, Set<UUID> families) {
    if (!poolDir.virtual() || !Files.isDirectory(folder(poolDir))) {
      return;
    }
    try {
      for (Path file : LayerFiles.list(folder(poolDir))) {
        if (!isOf(file, families)) {
          Fence.current(poolDir).delete(file);
        }
      }
    } catch (IOException _) {
      // Nothing reads a leftover, and `doctor` reports it.
    }
  }

  /// Returns true if the file belongs to the index of one of these families.
  public static boolean isOf(Path file, Set<UUID> families) {
    String name = String.valueOf(file.getFileName());
    return families.stream().anyMatch(family -> name.startsWith(family.toString()));
  }
}

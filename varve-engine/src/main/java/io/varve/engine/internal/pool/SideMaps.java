// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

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
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Keeps the side files of a pool true to what the verbs do (docs/format/side-file.md). They save
/// time and nothing else: no method here throws, and a verb that has done its work has done it,
/// whatever becomes of them. What could not be noted is noticed by the next reader, because a file
/// is not as its record says.
///
/// Everything but [#of] and [#catchUp] is called under the family's exclusive lock.
public final class SideMaps {
  /// Chains of fewer frozen layers are walked: that costs little, and holds QEMU's locks on all.
  public static final int LEAST_DEPTH = 32;

  /// A snapshot does not wait for more of the map than that, some 10 MiB; see
  /// [FamilyMapWriter#keep].
  private static final long MOST_PAGES = 2048;


  private final Context context;

  public SideMaps(Context context) {
    this.context = context;
  }

  private static Path folder(PoolSite site) {
    return site.root().resolve(PoolSite.INDEX);
  }

  /// The side file of a family; it may be missing.
  public static FamilyMap of(PoolSite site, UUID family) {
    return new FamilyMap(folder(site), family, site.folder());
  }

  /// Begins to look whether all files of a chain of frozen layers are there. That is much faster
  /// than to ask the books for one layer after the other. Null where the chain is not noted.
  public static @Nullable ChainLook look(PoolSite site, UUID family, UUID newest) {
    return site.virtual() ? of(site, family).look(newest) : null;
  }

  /// True if all files of a chain of frozen layers are as the side file has them.
  public static boolean isUnchanged(PoolSite site, UUID family, UUID newest) {
    return site.virtual() && of(site, family).isUnchanged(newest);
  }

  private interface Work {
    void on(FamilyMapWriter writer) throws IOException;
  }

  private void write(PoolSite site, UUID family, Work work) {
    if (!site.virtual()) {
      return;
    }
    SideStores files = new FencedIndexFiles(Fence.of(site, family), folder(site));
    FamilyMap map = new FamilyMap(files, family, site.folder());
    try (FamilyMapWriter writer = FamilyMapWriter.open(map, context::newId)) {
      work.on(writer);
    } catch (IOException | RuntimeException _) {
      // What is noted is noted in one piece or not at all.
    }
  }

  /// A layer was frozen. Notes it, if what lies beneath is noted; a longer chain that is not is
  /// left to [#keep]. Several threads of a verb may call this at once.
  public void frozen(PoolSite site, UUID family, UUID layer, @Nullable UUID parent) {
    // Disks of one operation may be in one family, whose index has one writer at a time.
 synchronized (Fence.of(site, family)) {
      write(site, family, writer -> writer.add(layer, parent, MOST_PAGES));
    }
  }

  /// Notes a whole chain of frozen layers, whatever it takes.
  void keep(PoolSite site, UUID family, UUID newest) {
    write(site, family, writer -> writer.keep(newest, Long.MAX_VALUE));
  }

  /// As [#keep], without the family's lock: takes it, if nobody has it.
  public void catchUp(PoolSite site, UUID family, UUID newest) {
    try (PoolLocks.Held held = context.locks().tryExclusive(site, family)) {
      if (held != null) {
        keep(site, family, newest);
      }
    } catch (IOException _) {
      // A pool that nobody may write to has none.
    }
  }

  /// Layers were removed, or it is not known what became of them.
  public void lost(PoolSite site, UUID family, List<UUID> layers) {
    write(
        site,
        family,
        writer -> {
          for (UUID layer : layers) {
            writer.gone(layer);
          }
          tidy(writer);
        });
  }

  /// Snapshots do not wait for this: only what makes layers go.
  private static void tidy(FamilyMapWriter writer) throws IOException {
    if (writer.obsolete()) {
      writer.drop();
    } else if (writer.worn()) {
      writer.collect();
    }
  }

  /// Begins a change of frozen layers that leaves what they hold as it is: looks whether what is
  /// kept of them is right now. Otherwise the end of the change would hide that it was not.
  public Change before(PoolSite site, UUID family, List<UUID> layers) {
    Set<UUID> known = new HashSet<>();
    write(
        site,
        family,
        writer -> {
          for (UUID layer : layers) {
            if (writer.knows(layer)) {
              known.add(layer);
            }
          }
        });
    return new Change(this, site, family, known);
  }

  /// A change of frozen layers.
  ///
  /// @param known those of which what is kept was right when it began
  public record Change(SideMaps maps, PoolSite site, UUID family, Set<UUID> known) {
    /// The header or the permissions of a layer were changed.
    public void touched(UUID layer) {
      touched(List.of(layer));
    }

    /// As [#touched(UUID)], for many.
    public void touched(List<UUID> layers) {
      List<UUID> right = layers.stream().filter(known::contains).toList();
      if (!right.isEmpty()) {
        maps.write(
            site,
            family,
            writer -> {
              for (UUID layer : right) {
                writer.changed(layer);
              }
            });
      }
    }

    /// Layers were merged into the uppermost of them.
    ///
    /// @param below those that are no more, the newest first
    public void merged(List<UUID> below, UUID top) {
      maps.write(
          site,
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

  /// Deletes the side files of all other families: a rescan may call a family otherwise than the
  /// catalog before did. Under the lock of the whole pool.
  public static void keepOnly(PoolSite site, Set<UUID> families) {
    if (!site.virtual() || !Files.isDirectory(folder(site))) {
      return;
    }
    try {
      for (Path file : LayerFiles.list(folder(site))) {
        if (!isOf(file, families)) {
          Fence.current(site).delete(file);
        }
      }
    } catch (IOException _) {
      // Nobody reads what is left; the doctor finds it.
    }
  }

  /// True if this is a side file of one of these families.
  public static boolean isOf(Path file, Set<UUID> families) {
    String name = String.valueOf(file.getFileName());
    return families.stream().anyMatch(family -> name.startsWith(family.toString()));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.space;

import io.varve.engine.internal.pool.ConcurrentReadRetry;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.tree.FileFacts;
import io.varve.engine.model.SpaceView;
import io.varve.ffi.FileStat;
import io.varve.ffi.SystemCallException;
import io.varve.image.Layer;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/// Reads what layers hold, and keeps it for as long as their files stay as they are: in memory, and
/// where a command had to read many of them also for the next one ([StoredLooks]).
///
/// **Threads.** Any.
public final class LayerSpaces {
  /// 64 MiB of runs.
  private static final long MAX_WEIGHT = 8L << 20;

  /// A file may change twice within one tick of its file system's clock, and only the first change
  /// shows. So what is younger is read again.
  private static final long SETTLED = 2000;

  private static final long MILLI = 1_000_000;

  /// A compute snapshot inside a layer.
  ///
  /// @param covers where it answers for itself
  /// @param space its data, its tables, and as allocated what only it holds
  record Inside(String name, long size, LayerRuns covers, SpaceView space) {}

  /// What one layer says.
  ///
  /// @param id of the layer, null for an image of another maker
  /// @param frozen its header has it as one that takes no writes
  /// @param written another program has opened it for writing since then
  public record LayerSpace(
      @Nullable UUID id,
      boolean frozen,
      boolean written,
      long size,
      LayerRuns runs,
      SpaceView space,
      List<Inside> inside) {
    /// True if something was written since the layer was laid on its base.
    boolean holdsAnything() {
      return runs.start(0) < size;
    }
  }

  /// What a merge of a layer into one that reads it would free.
  ///
  /// @param others states of the other files that it looked at
  record MergeLook(List<FileStat> others, long freed) {}

  /// @param merge null where none was asked for
  record Kept(FileStat state, LayerSpace space, @Nullable MergeLook merge) {}

  /// Reads of one folder's layers by this engine.
  private static final class Reads {
    private int missed;
    private int fresh;
  }

  /// After so many reads in one folder what is stored is read, and after so many it is written.
  private static final int FEW = 4;

  private static final int MANY = 16;

  private final LongSupplier clock;
  private final @Nullable StoredLooks stored;
  private final Map<Path, Kept> kept = new LinkedHashMap<>(16, 0.75f, true);
  private final Map<Path, Reads> folders = new HashMap<>();
  private long weight;

  /// @param clock milliseconds since 1970
  /// @param home of the user; null for one that keeps nothing
  public LayerSpaces(LongSupplier clock, @Nullable Path home) {
    this.clock = clock;
    this.stored = home == null ? null : new StoredLooks(home.resolve("looks"));
  }

  /// What the layer in this file holds.
  public LayerSpace of(Path file) throws IOException {
    FileStat state = state(file);
    if (state == null) {
      forget(file);
      return read(file);
    }
    Kept known = known(file, state);
    if (known != null) {
      return known.space;
    }
    LayerSpace space = read(file);
    if (state.equals(state(file))) {
      keep(file, new Kept(state, space, null));
    }
    return space;
  }

  /// Finds out what a merge frees; it opens the layers.
  interface Merge {
    long freed() throws IOException;
  }

  /// What the merge of a layer would free, by the files as [#of] has found them last.
  ///
  /// @param gone file of the layer that would go
  /// @param others that the answer depends on
  long freed(Path gone, List<Path> others, Merge merge) throws IOException {
    Kept known;
    List<FileStat> states = new ArrayList<>();
    synchronized (kept) {
      known = kept.get(gone);
      for (Path other : others) {
        Kept one = kept.get(other);
        if (one != null) {
          states.add(one.state);
        }
      }
    }
    if (known == null || states.size() < others.size()) {
      return merge.freed();
    }
    if (known.merge != null && known.merge.others.equals(states)) {
      return known.merge.freed;
    }
    long freed = merge.freed();
    keep(gone, new Kept(known.state, known.space, new MergeLook(states, freed)));
    return freed;
  }

  private void forget(Path file) {
    synchronized (kept) {
      Kept before = kept.remove(file);
      weight -= before == null ? 0 : before.space.runs.weight();
    }
  }

  private @Nullable Kept known(Path file, FileStat state) {
    synchronized (kept) {
      Kept known = kept.get(file);
      if (known == null && readsOf(file).missed++ == FEW) {
        load(LayerFiles.folderOf(file));
        known = kept.get(file);
      }
      return known != null && known.state.equals(state) ? known : null;
    }
  }

  private Reads readsOf(Path file) {
    return folders.computeIfAbsent(LayerFiles.folderOf(file), _ -> new Reads());
  }

  private void load(Path folder) {
    if (stored != null) {
      stored
          .load(folder)
          .forEach((file, look) -> {
            Kept known = kept.get(file);
            if (known == null || known.state.equals(look.state)) {
              put(file, look);
            }
          });
    }
  }

  /// Keeps for the next command what this one had to read, where that was much.
  public void close() {
    synchronized (kept) {
      folders.forEach((folder, reads) -> {
        if (stored != null && reads.fresh >= MANY) {
          stored.save(folder, lyingIn(folder));
        }
      });
    }
  }

  private Map<Path, Kept> lyingIn(Path folder) {
    Map<Path, Kept> looks = new HashMap<>();
    kept.forEach((file, look) -> {
      if (LayerFiles.folderOf(file).equals(folder)
          && look.space.inside.isEmpty()
          && Files.exists(file)) {
        looks.put(file, look);
      }
    });
    return looks;
  }

  /// The state of a file that tells whether it was changed since; null where it does not.
  private @Nullable FileStat state(Path file) {
    try {
      FileStat state = FileStat.of(file);
      boolean settled = state.changed() / MILLI + SETTLED < clock.getAsLong();
      return settled && state.isRegularFile() ? state : null;
    } catch (SystemCallException _) {
      return null;
    }
  }

  private void keep(Path file, Kept one) {
    synchronized (kept) {
      readsOf(file).fresh++;
      put(file, one);
    }
  }

  private void put(Path file, Kept one) {
    Kept before = kept.put(file, one);
    weight += one.space.runs.weight() - (before == null ? 0 : before.space.runs.weight());
    var oldest = kept.entrySet().iterator();
    while (weight > MAX_WEIGHT && oldest.hasNext()) {
      weight -= oldest.next().getValue().space.runs.weight();
      oldest.remove();
    }
  }

  private static LayerSpace read(Path file) throws IOException {
    return ConcurrentReadRetry.steady(() -> readOnce(file));
  }

  private static LayerSpace readOnce(Path file) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openWhole(file)) {
      List<Inside> inside = new ArrayList<>();
      List<InternalSnapshot> all = layer.snapshots().list();
      for (InternalSnapshot one : all) {
        Layer view = layer.snapshots().view(one);
        inside.add(
            new Inside(
                one.name(), view.size(), LayerRuns.covers(view), FileFacts.space(layer, one)));
      }
      return new LayerSpace(
          layer.identity().map(VarveIdentity::layerId).orElse(null),
          layer.identity().filter(own -> own.role() != VarveIdentity.Role.ACTIVE).isPresent(),
          layer.isWorkedWith(),
          layer.size(),
          LayerRuns.of(layer),
          FileFacts.space(layer),
          inside);
    }
  }
}

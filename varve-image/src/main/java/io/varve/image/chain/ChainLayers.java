// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.Layer;
import io.varve.image.WritableLayer;
import io.varve.image.chain.map.PageSource;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The layers of a disk, and how they change: one [ChainState] takes the place of another.
///
/// **Threads.** Any. A look at the state takes no lock; a change takes this object's.
final class ChainLayers {
  private static final int DEFAULT_UNIT_BITS = 16;

  /// What layers keep of their own indexes together is this part of the map's bound.
  private static final int LAYERS_SHARE = 4;

  private static final int LEAST_UNIT_BITS = 12;
  private static final int MOST_UNIT_BITS = 21;

  private final PathMap map;
  private final LayerOpening opening;

  /// Frozen layers that are not durable yet; one whose flush has failed stays, and no later flush
  /// of the disk can succeed.
  private final Set<WritableLayer> settling = ConcurrentHashMap.newKeySet();

  private volatile ChainState now;

  private ChainLayers(ChainState first, PathMap map, LayerOpening opening) {
    this.now = first;
    this.map = map;
    this.opening = opening;
  }

  /// @param unitBits of the map, see [#unitBitsFor]
  static ChainLayers of(
      Layer top,
      @Nullable Path topPath,
      List<LayerSlot> newestFirst,
      int unitBits,
      PageSource pages,
      LayerOpening opening) {
    ChainOptions options = opening.options();
    PathMap map = new PathMap(unitBits, options.mapFrom(), options.mapBytes(), pages);
    return new ChainLayers(
        new ChainState(top, topPath, FrozenPath.of(newestFirst), 0), map, opening);
  }

  /// Units of the map as `model` has clusters.
  static int unitBitsFor(Layer model) {
    int cluster = model.clusterSize();
    return cluster <= 512 || Integer.bitCount(cluster) != 1
        ? DEFAULT_UNIT_BITS
        : Math.clamp(Integer.numberOfTrailingZeros(cluster), LEAST_UNIT_BITS, MOST_UNIT_BITS);
  }

  ChainState now() {
    return now;
  }

  PathMap map() {
    return map;
  }

  LayerOpening opening() {
    return opening;
  }

  /// Bounds what each frozen layer keeps of its index: where the map is used they need little, and
  /// the more there are the less. After each change of the layers.
  void shareCaches() {
    FrozenPath path = now.frozen();
    long share = map.serves(path) ? map.bound() / LAYERS_SHARE / path.length() : Long.MAX_VALUE;
    // In steps, so that few snapshots have to lock every open layer.
    long before = opening.frozenCacheBytes();
    long bytes = opening.shareFrozenCaches(Long.highestOneBit(share));
    for (int place = 0; bytes != before && place < path.length(); place++) {
      path.slot(place).boundCache(bytes);
    }
  }

  /// The frozen layers from a place on down, as a disk of their own.
  ChainLayers from(int place) {
    FrozenPath path = now.frozen();
    FrozenPath part = path.from(Math.min(place, path.length()));
    return new ChainLayers(new ChainState(null, null, part, 0), map.alone(), opening);
  }

  /// Takes the active layer in, which is not written to: one look at the map then answers for it
  /// too. It is at depth 0 from now on.
  synchronized void mapActive(LayerSlot active) {
    now = now.with(now.frozen().with(active).at(0));
  }

  /// Says that pages of the map were made from a file that has changed since.
  synchronized void forget(FrozenPath failed) {
    if (now.frozen() == failed) {
      now = now.with(failed.forgotten());
    }
  }

  /// Puts a layer on top of the active one, which freezes. Returns the slot of that.
  ///
  /// @param path where it lies; null if it was handed in open, and the old layer then stays open
  ///   too
  synchronized LayerSlot putOnTop(Layer next, @Nullable Path path) throws IOException {
    FrozenPath frozen = now.frozen();
    if (now.whole()) {
      now = now.with(next, path, frozen.at(1));
      return frozen.slot(0);
    }
    Layer old = Objects.requireNonNull(now.top());
    LayerSlot slot =
        path == null
            ? LayerSlot.fixed(old, false, opening.pool())
            : opening.slot(old, null, Objects.requireNonNull(now.topPath()), path);
    if (old instanceof WritableLayer written && written.writable()) {
      // First: a flush that finds the next layer on top finds this one here.
      settling.add(written);
    }
    now = now.with(next, path, frozen.with(slot));
    return slot;
  }

  Set<WritableLayer> settling() {
    return settling;
  }

  /// How many neighbours from a place on are of this kind.
  private int runLength(int place, Predicate<LayerSlot> kind) {
    FrozenPath path = now.frozen();
    int end = place;
    while (end < path.length() && kind.test(path.slot(end))) {
      end++;
    }
    return end - place;
  }

  private static boolean isOneOf(LayerSlot slot, Collection<Path> files) {
    return files.stream().anyMatch(slot::isAt);
  }

  /// The newest frozen layers are gone: the active one holds what they held. Where that is not
  /// written to, a merge has filled its file or has put another in its place: it is opened anew.
  private List<Closeable> takeUp(int count) throws IOException {
    Layer top = Objects.requireNonNull(now.top());
    List<Closeable> gone = new ArrayList<>(now.frozen().slots().subList(0, count));
    if (!top.writable()) {
      gone.add(top);
      top = opening.open(Objects.requireNonNull(now.topPath()), top.format(), null).layer();
    }
    now = now.takenUp(top, now.frozen().spliced(0, count, null));
    return gone;
  }

  /// True for the active layer, where it is asked before those of the map.
  private boolean isAsked(Path file) {
    Path top = now.topPath();
    return !now.whole() && top != null && LayerSlot.isSame(file, top);
  }

  /// The layer in this file holds all that showed through it, and those beneath it are gone.
  /// Returns what the caller is to close.
  synchronized List<? extends Closeable> endAt(Path file) throws IOException {
    if (isAsked(file)) {
      return takeUp(now.frozen().length());
    }
    int place = runLength(0, slot -> !slot.isAt(file));
    return becomeOne(place, now.frozen().length() - place, file);
  }

  /// Layers that lie one on the other have become one. Nobody sees a state between: the merged file
  /// may hold nothing where the lowest of them showed zeros, and another of them holds data.
  /// Returns what the caller is to close.
  synchronized List<? extends Closeable> merge(Collection<Path> gone, Path into)
      throws IOException {
    if (isAsked(into)) {
      int newest = runLength(0, slot -> isOneOf(slot, gone));
      if (newest == 0) {
        throw noNeighbours(gone);
      }
      return takeUp(newest);
    }
    Predicate<LayerSlot> merged = slot -> slot.isAt(into) || isOneOf(slot, gone);
    int place = runLength(0, merged.negate());
    int count = runLength(place, merged);
    if (count < 2) {
      throw noNeighbours(gone);
    }
    List<LayerSlot> run = becomeOne(place, count, into);
    if (place > 0) {
      now.frozen().slot(place - 1).headerChanged();
    }
    return run;
  }

  /// Goes on in one slot, for the file of one of these neighbours, which is opened anew. Returns
  /// theirs.
  private List<LayerSlot> becomeOne(int place, int count, Path file) throws IOException {
    List<LayerSlot> run = now.frozen().slots().subList(place, place + count);
    LayerSlot kept =
        run.stream()
            .filter(slot -> slot.isAt(file))
            .findFirst()
            .orElseThrow(() -> noNeighbours(List.of(file)));
    LayerSlot slot = kept.renewed(run.getFirst());
    FrozenPath path = now.frozen().spliced(place, count, slot);
    now = now.whole() && place == 0 ? now.with(slot.pin(), file, path) : now.with(path);
    return run;
  }

  private static IllegalArgumentException noNeighbours(Collection<Path> gone) {
    return new IllegalArgumentException(
        gone + ": no layers of this chain that lie beside the other");
  }

  /// See [Chain#keepOpen].
  void keepOpen(Collection<Path> files) throws IOException {
    for (LayerSlot slot : slotsOf(files)) {
      slot.keep(true);
      try {
        slot.layer();
      } catch (LayerChangedException _) {
        // The merge has filled it. What the map says of it is right all the same, and is made anew
        // after. It is open now.

      }
    }
  }

  /// See [Chain#letClose].
  void letClose(Collection<Path> files) {
    List<LayerSlot> slots = slotsOf(files);
    slots.forEach(slot -> slot.keep(false));
    if (!slots.isEmpty()) {
      forget(now.frozen());
    }
  }

  private List<LayerSlot> slotsOf(Collection<Path> files) {
    return now.frozen().slots().stream().filter(slot -> isOneOf(slot, files)).toList();
  }
}

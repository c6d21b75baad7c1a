// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.map;

import static io.varve.image.chain.map.UnitRuns.OPEN;

import io.varve.image.CorruptImageException;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/// Builds one map page. Layers are applied newest first, and each fills only the ranges that are
/// still unfilled. An existing page may supply the rest.
///
/// ```java
/// PageBuilder builder = new PageBuilder(index, unitBits, 7);
/// builder.lay(newest, 7);
/// builder.lay(next, 6);
/// builder.layPage(known); // what slots 0 to 5 hold
/// MapPage page = builder.build();
/// ```
///
/// Each layer is queried once per extent, not once per unit.
///
/// **Threads.** One.
public final class PageBuilder {
  private final long index;
  private final int unitBits;
  private final int top;
  private final long start;
  private final long end;
  private final long[] units = new long[MapPage.UNITS];
  private @Nullable UnitRuns @Nullable [] mixed;
  private int firstOpen;
  private boolean lasting = true;

  /// @param top newest slot that the page will cover
  public PageBuilder(long index, int unitBits, int top) {
    this.index = index;
    this.unitBits = unitBits;
    this.top = top;
    this.start = index << (unitBits + MapPage.UNIT_COUNT_BITS);
    this.end = start + ((long) MapPage.UNITS << unitBits);
    Arrays.fill(units, OPEN);
  }

  /// Guest offset of the first byte.
  public long start() {
    return start;
  }

  public long end() {
    return end;
  }

  /// The first unfilled offset at or after `at`, or [#end()].
  public long nextOpen(long at) {
    int unit = Math.max(unitOf(at), firstOpen);
    for (; unit < MapPage.UNITS; unit++) {
      long unitStart = start + ((long) unit << unitBits);
      if (units[unit] == OPEN) {
        return Math.max(at, unitStart);
      }
      UnitRuns runs = runsOf(unit);
      int open = runs == null ? unitBytes() : runs.nextOpen((int) Math.max(0, at - unitStart));
      if (open < unitBytes()) {
        return unitStart + open;
      }
    }
    return end;
  }

  /// True if the page is completely filled, so that no deeper layer is visible.
  public boolean full() {
    while (firstOpen < MapPage.UNITS && units[firstOpen] != OPEN && !open(firstOpen)) {
      firstOpen++;
    }
    return firstOpen == MapPage.UNITS;
  }

  /// True if nothing at all was filled in a unit.
  public boolean untouched(int unit) {
    return units[unit] == OPEN;
  }

  private boolean open(int unit) {
    UnitRuns runs = runsOf(unit);
    return runs != null && runs.nextOpen(0) < unitBytes();
  }

  /// Applies a layer to the unfilled ranges. Ranges beyond its end become zeros, and those that it
  /// cannot map become ASK.
  ///
  /// @throws java.nio.channels.ClosedChannelException if the layer is closed
  public void lay(Layer layer, int slot) throws ClosedChannelException {
    lay(layer, slot, start, end);
  }

  /// Like [#lay(Layer, int)], for a range of the page.
  public void lay(Layer layer, int slot, long from, long to) throws ClosedChannelException {
    long size = layer.size();
    long held = Math.min(to, size);
    if (layer.format() == LayerFormat.RAW) {
      fill(from, held, MapEntry.of(MapEntry.ASK, slot));
    } else {
      layIndex(layer, slot, from, held);
    }
    fill(Math.max(from, size), to, MapEntry.of(MapEntry.ZERO, slot));
  }

  private void layIndex(Layer layer, int slot, long from, long to) throws ClosedChannelException {
    long at = nextOpen(from);
    while (at < to) {
      LayerExtent extent;
      try {
        extent = layer.peek(GuestOffset.of(at), to - at);
      } catch (CorruptImageException e) {
        extent = null;
      } catch (ClosedChannelException e) {
        throw e;
      } catch (IOException e) {
        lasting = false;
        fill(at, to, MapEntry.of(MapEntry.ASK, slot));
        return;
      }
      if (extent == null) {
        // Defer the error to the reads of this damaged cluster.
        long next = Math.min(to, (at / layer.clusterSize() + 1) * layer.clusterSize());
        fill(at, next, MapEntry.of(MapEntry.ASK, slot));
        at = nextOpen(next);
        continue;
      }
      if (extent.end() <= at) {
        throw new IllegalStateException(layer.name() + ": an extent without bytes at " + at);
      }
      put(layer, slot, extent);
      at = nextOpen(extent.end());
    }
  }

  private void put(Layer layer, int slot, LayerExtent extent) {
    long from = extent.start();
    long to = extent.end();
    switch (extent.kind()) {
      case NONE -> {}
      case ZERO -> fill(from, to, MapEntry.of(MapEntry.ZERO, slot));
      case COMPRESSED -> fill(from, to, MapEntry.of(MapEntry.COMPRESSED, slot));
      case ZERO_ALLOCATED ->
          fill(from, to, MapEntry.of(MapEntry.ZERO_ALLOCATED, slot, extent.hostOffset()));
      case DATA -> {
        boolean direct =
            layer.mappedStorage() != null && layer.mappedStorage(extent) == layer.mappedStorage();
        fill(
            from,
            to,
            direct
                ? MapEntry.of(MapEntry.DATA, slot, extent.hostOffset())
                : MapEntry.of(MapEntry.ASK, slot));
      }
    }
  }

  /// Overrides the stale entries of an existing page.
  @FunctionalInterface
  public interface Heir {
    /// Keeps every entry.
    Heir SAME = (builder, from, to, entry) -> false;

    /// Fills `[from, to)` and returns true, or returns false to have the unfilled parts use
    /// `entry`.
    boolean fill(PageBuilder builder, long from, long to, long entry) throws IOException;
  }

  /// Fills the remaining ranges from `known`, which has the same index and unit size.
  public void layPage(MapPage known) {
    try {
      layPage(known, Heir.SAME);
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  /// Like [#layPage(MapPage)], for a page with stale entries. Any part of an overridden range that
  /// `heir` leaves unfilled becomes unallocated.
  public void layPage(MapPage known, Heir heir) throws IOException {
    lasting &= known.lasting();
    for (long at = nextOpen(start); at < end; ) {
      int unit = unitOf(at);
      long unitStart = start + ((long) unit << unitBits);
      long entry = known.entry(unit);
      long runStart = unitStart;
      long runEnd = unitStart + unitBytes();
      if (MapEntry.kind(entry) == MapEntry.MIXED) {
        int pair = known.runAt(entry, at - unitStart);
        runEnd = unitStart + known.runEnd(entry, pair, unitBytes());
        runStart = unitStart + known.runWord(pair);
        entry = known.runWord(pair + 1);
      }
      entry = MapEntry.advance(entry, at - runStart);
      fill(at, runEnd, heir.fill(this, at, runEnd, entry) ? 0 : entry);
      at = nextOpen(runEnd);
    }
  }

  /// Fills the unfilled parts of a range.
  ///
  /// @param entry of the range's first byte; its host offset advances along the range
  public void fill(long from, long to, long entry) {
    long at = Math.max(from, start);
    long until = Math.min(to, end);
    long bytes = unitBytes();
    while (at < until) {
      int unit = unitOf(at);
      long unitStart = start + ((long) unit << unitBits);
      long next = Math.min(until, unitStart + bytes);
      if (units[unit] == OPEN && next - at == bytes) {
        units[unit] = MapEntry.advance(entry, at - from);
      } else if (units[unit] == OPEN || runsOf(unit) != null) {
        long here = MapEntry.advance(entry, at - from);
        mix(unit).fill((int) (at - unitStart), (int) (next - unitStart), here);
      }
      at = next;
    }
  }

  private UnitRuns mix(int unit) {
    UnitRuns runs = runsOf(unit);
    if (runs == null) {
      runs = new UnitRuns(unitBytes(), OPEN);
      if (mixed == null) {
        mixed = new @Nullable UnitRuns[MapPage.UNITS];
      }
      mixed[unit] = runs;
      units[unit] = MapEntry.mixed(0);
    }
    return runs;
  }

  private @Nullable UnitRuns runsOf(int unit) {
    return mixed == null ? null : mixed[unit];
  }

  /// Builds the page. Unfilled ranges become unallocated.
  public MapPage build() {
    return build(0);
  }

  /// Like [#build()], for a state of the chain ([MapPage#epoch()]).
  public MapPage build(int epoch) {
    long[] entries = new long[MapPage.UNITS];
    LongList lists = new LongList();
    for (int unit = 0; unit < MapPage.UNITS; unit++) {
      UnitRuns runs = runsOf(unit);
      long entry = units[unit];
      entries[unit] = runs != null ? store(runs, lists) : entry == OPEN ? 0 : entry;
    }
    return new MapPage(index, top, entries, lists.toArray(), lasting, epoch);
  }

  private long store(UnitRuns runs, LongList lists) {
    if (runs.count() == 1) {
      return held(runs.entry(0));
    }
    if (runs.count() > MapPage.MAX_RUNS) {
      // Search from the top. The highest slot in the runs need not be the newest layer, because
      // merges assign new slots.
      return MapEntry.of(MapEntry.ASK, top);
    }
    long entry = MapEntry.mixed(lists.size());
    lists.add(runs.count());
    for (int i = 0; i < runs.count(); i++) {
      lists.add(runs.start(i));
      lists.add(held(runs.entry(i)));
    }
    return entry;
  }

  private static long held(long entry) {
    return entry == OPEN ? 0 : entry;
  }

  private int unitOf(long at) {
    return (int) ((Math.max(at, start) - start) >>> unitBits);
  }

  private int unitBytes() {
    return 1 << unitBits;
  }
}

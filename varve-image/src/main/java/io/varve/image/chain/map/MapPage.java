// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.map;

import org.jspecify.annotations.Nullable;

/// 512 units of the map. Immutable, so that any thread reads it without a lock.
///
/// Most pages consist of a few uniform extents, so a cached page stores only one entry and starting
/// unit for each ([#compact]).
///
/// A MIXED entry points into `runs`: one word with the number of runs n, then n pairs of (offset of
/// the run in its unit in bytes, its entry); the first offset is 0, offsets rise, a run ends where
/// the next begins, and the last ends with the unit. No run is MIXED. Host offsets of runs are
/// those of the run's own first byte.
public final class MapPage {
  /// log2 of the units of a page.
  public static final int UNIT_COUNT_BITS = 9;

  /// Units of a page.
  public static final int UNITS = 1 << UNIT_COUNT_BITS;

  /// The maximum number of runs in a unit; a unit with more becomes ASK.
  public static final int MAX_RUNS = 64;

  private static final long[] NO_RUNS = {};
  private static final int OBJECTS = 96;

  private final long index;
  private final int top;
  private final long[] entries;
  private final short @Nullable [] firsts;
  private final int unitBits;
  private final long[] runs;
  private final boolean lasting;
  private final int epoch;
  private boolean used;
  private int asks;

  /// Takes ownership of the arrays.
  ///
  /// @param index number of the page: its guest offset / (512 units)
  /// @param top newest slot that the page covers; layers above it are not in it yet
  public MapPage(long index, int top, long[] entries, long[] runs) {
    this(index, top, entries, runs, true, 0);
  }

  MapPage(long index, int top, long[] entries, long[] runs, boolean lasting, int epoch) {
    if (entries.length != UNITS) {
      throw new IllegalArgumentException("a page has " + UNITS + " entries");
    }
    this.index = index;
    this.top = top;
    this.entries = entries;
    this.firsts = null;
    this.unitBits = 0;
    this.runs = runs.length == 0 ? NO_RUNS : runs;
    this.lasting = lasting;
    this.epoch = epoch;
  }

  private MapPage(MapPage from, long[] entries, short @Nullable [] firsts, int unitBits) {
    this(from, entries, firsts, unitBits, from.top, from.epoch);
  }

  private MapPage(
      MapPage from, long[] entries, short @Nullable [] firsts, int unitBits, int top, int epoch) {
    this.index = from.index;
    this.top = top;
    this.entries = entries;
    this.firsts = firsts;
    this.unitBits = unitBits;
    this.runs = from.runs;
    this.lasting = from.lasting;
    this.epoch = epoch;
  }

  /// Returns a run-length encoded copy, if that saves enough memory.
  public MapPage compact(int bits) {
    if (firsts != null) {
      return this;
    }
    int count = 0;
    for (int unit = 0; unit < UNITS; unit++) {
      count += begins(unit, bits) ? 1 : 0;
    }
    if (count > UNITS / 4) {
      return this;
    }
    long[] few = new long[count];
    short[] starts = new short[count];
    int at = 0;
    for (int unit = 0; unit < UNITS; unit++) {
      if (begins(unit, bits)) {
        few[at] = entries[unit];
        starts[at++] = (short) unit;
      }
    }
    return new MapPage(this, few, starts, bits);
  }

  private boolean begins(int unit, int bits) {
    return unit == 0 || entries[unit] != MapEntry.advance(entries[unit - 1], 1L << bits);
  }

  public long index() {
    return index;
  }

  public int top() {
    return top;
  }

  public long entry(int unit) {
    short[] starts = firsts;
    if (starts == null) {
      return entries[unit];
    }
    int low = 0;
    int high = starts.length - 1;
    while (low < high) {
      int middle = (low + high + 1) >>> 1;
      if (starts[middle] <= unit) {
        low = middle;
      } else {
        high = middle - 1;
      }
    }
    return MapEntry.advance(entries[low], (long) (unit - starts[low]) << unitBits);
  }

  /// The length of the run array; 0 if every unit is uniform.
  public int runWords() {
    return runs.length;
  }

  /// An element of the run array.
  public long runWord(int at) {
    return runs[at];
  }

  /// False if the page must not be cached, because it is partial or a layer could not be read.
  public boolean lasting() {
    return lasting;
  }

  /// Returns a copy that must not be cached.
  public MapPage passing() {
    return new MapPage(index, top, entries, runs, false, epoch);
  }

  /// The epoch of the chain state for which the page is valid; 0 if it has not been validated yet.
  public int epoch() {
    return epoch;
  }

  /// The same page for a state of the chain, of which `newTop` is the newest slot.
  public MapPage at(int newEpoch, int newTop) {
    return new MapPage(this, entries, firsts, unitBits, newTop, newEpoch);
  }

  /// Its memory use in bytes.
  public int bytes() {
    int starts = firsts == null ? 0 : 16 + firsts.length * Short.BYTES;
    return OBJECTS + starts + (entries.length + runs.length) * Long.BYTES;
  }

  /// Sets the referenced bit. The data race is harmless.
  public void touch() {
    if (!used) {
      used = true;
    }
  }

  /// Tests and clears the referenced bit.
  public boolean takeUsed() {
    boolean was = used;
    used = false;
    return was;
  }

  /// Counts a read that met an ASK entry, up to `most`; true for the read that reaches it.
  /// Unsynchronized, so two reads may get true.
  public boolean countAsk(int most) {
    return asks < most && ++asks >= most;
  }

  /// True until [#countAsk] has reached `most`.
  public boolean isCounting(int most) {
    return asks < most;
  }

  /// From now on [#countAsk] returns false.
  public void stopCounting() {
    asks = Integer.MAX_VALUE;
  }

  /// Returns the index in the run array of the run that contains this offset of a MIXED unit.
  public int runAt(long entry, long inUnit) {
    int at = MapEntry.runs(entry);
    int last = at + 1 + 2 * ((int) runs[at] - 1);
    int pair = at + 1;
    while (pair < last && runs[pair + 2] <= inUnit) {
      pair += 2;
    }
    return pair;
  }

  /// The end offset, within its unit, of the run at `pair`.
  public long runEnd(long entry, int pair, long unitBytes) {
    int at = MapEntry.runs(entry);
    int last = at + 1 + 2 * ((int) runs[at] - 1);
    return pair < last ? runs[pair + 2] : unitBytes;
  }
}
